"""Compiles each .proto file of a folder with protoc, to a set of descriptors in another. Arguments: both folders."""

import subprocess
import sys
from pathlib import Path

from confluent_kafka.schema_registry.confluent import meta_pb2
from google.protobuf import descriptor_pb2, timestamp_pb2


def main(sources: Path, target: Path) -> None:
    # The package has confluent/meta.proto only as generated code.
    known = descriptor_pb2.FileDescriptorSet()
    for module in (descriptor_pb2, timestamp_pb2, meta_pb2):
        known.file.add().ParseFromString(module.DESCRIPTOR.serialized_pb)
    (target / "known").write_bytes(known.SerializeToString())
    for source in sources.glob("*.proto"):
        flags = [f"-I{sources}", f"--descriptor_set_in={target / 'known'}", "--include_imports", f"-o{target / source.stem}"]
        subprocess.run([sys.executable, "-m", "grpc_tools.protoc", *flags, source.name], check=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
