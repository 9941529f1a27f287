#!/usr/bin/env bash
# setup.sh [clients] installs the software for the interop tests with the usual package clients, into a cache that later
# runs use again, and prints the environment variables for the tests. It needs root if a Debian package is missing, the
# Python of .python-version, Go, Java 25, Maven 3.10, Node.js 26 and micromamba. With "clients" it installs only what
# .ci/run needs, without micromamba.
set -euo pipefail
cd "$(dirname "$0")"
case ${1:-} in
  '' | clients) ;;
  *) echo "usage: setup.sh [clients]" >&2 && exit 2 ;;
esac
source ./jars.sh
mkdir -p "$cache"

debian() { # FILE:PACKAGE...: installs the packages whose command or file is missing
  local pair missing=()
  for pair; do
    command -v "${pair%:*}" >/dev/null || compgen -G "${pair%:*}" >/dev/null || missing+=("${pair#*:}")
  done
  if [ ${#missing[@]} -gt 0 ]; then
    apt-get update -qq >&2
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >&2
  fi
}

provide() { # VARIABLE COMMAND...: prints the variable with the folder that the command prints
  local folder
  folder=$("${@:2}")
  echo "export $1=$folder"
}

# kafka-python needs lz4, which has no wheel for Python 3.15.
python=python$(<../.python-version)
require Python "${python#python}" "$python" --version
require Node.js 26 node --version
require Java 25 javac --version

debian kcat:kcat ip:iproute2 chromium:chromium mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs mkfs.btrfs:btrfs-progs

venv=$cache/interop-$python
if [ ! -f "$venv/ok-1" ]; then
  "$python" -m venv --clear "$venv" >&2
  "$venv/bin/pip" install -q --disable-pip-version-check --only-binary :all: \
    'confluent-kafka[avro,json,protobuf]==2.16.2' kafka-python==3.0.13 aiokafka==0.15.0 \
    cramjam==2.16.0 lz4==4.4.5 python-snappy==0.7.3 zstandard==0.26.0 \
    fastavro==1.16.0 protobuf==7.37.1 \
    jsonschema==4.26.0 hypothesis==6.179.0 hypothesis-jsonschema==0.23.3 pydantic==2.14.4 \
    ruff==0.17.8 mypy==2.5.0 types-jsonschema==4.26.0.20261224 types-protobuf==7.37.0.20261227 >&2
  touch "$venv/ok-1"
fi
echo "export INTEROP_PYTHON=$venv/bin/python"

npm=$cache/interop-npm
if [ ! -f "$npm/ok-4" ]; then
  rm -rf "$npm"
  mkdir "$npm"
  echo '{"name":"interop","version":"1.0.0","private":true}' >"$npm/package.json"
  (cd "$npm" && npm install --silent --no-audit --no-fund --save-exact kafkajs@2.2.4 @platformatic/kafka@2.20.0 playwright-core@1.66.1 axe-core@4.14.2) >&2
  touch "$npm/ok-4"
fi
echo "export INTEROP_NODE_MODULES=$npm"

npm=$cache/interop-schemas-npm
if [ ! -f "$npm/ok-3" ]; then
  rm -rf "$npm"
  mkdir "$npm"
  echo '{"name":"interop","version":"1.0.0","private":true}' >"$npm/package.json"
  (cd "$npm" && npm install --silent --no-audit --no-fund --save-exact @confluentinc/schemaregistry@1.10.1 @bufbuild/protobuf@2.17.0 \
    @bufbuild/protoc-gen-es@2.17.0 @biomejs/biome@2.6.13 typescript@7.1.2 @types/node@26.6.13) >&2
  touch "$npm/ok-3"
fi
echo "export INTEROP_SCHEMAS_NPM=$npm"

provide KAFKA_JARS_3_9_1 jars 3.9.1
provide KAFKA_JARS_4_4_0 jars 4.4.0
provide KAFKA_STREAMS_JARS fetch kafka-streams-4.4.0 "$(dep org.apache.kafka kafka-streams 4.4.0)"
provide AVRO_JARS fetch avro-1.12.2 "$(dep org.apache.avro avro 1.12.2)"
# Maven Central lacks Confluent's serializers for Java, but this jar of Flink contains their client of the registry.
# flink-core must be of the same release.
provide FLINK_AVRO_JARS fetch flink-avro-2.3.0 \
  "$(dep org.apache.flink flink-sql-avro-confluent-registry 2.3.0)$(dep org.apache.flink flink-core 2.3.0)"
protobuf=4.37.1 # Java's runtime refuses the code of a later protoc, and so does Python's
provide GENERATOR_JARS fetch "generators-1.12.2-$protobuf-7.2.2" \
  "$(dep org.apache.avro avro-compiler 1.12.2)$(dep org.apache.avro avro-idl 1.12.2)
  $(dep com.google.protobuf protobuf-java-util $protobuf)$(dep com.squareup.wire wire-schema-jvm 7.2.2)"

protoc=$cache/interop-protoc-$protobuf
if [ ! -f "$protoc/ok-1" ]; then
  machine=$(uname -m)
  program="<dependency><groupId>com.google.protobuf</groupId><artifactId>protoc</artifactId><version>$protobuf</version>
    <type>exe</type><classifier>linux-${machine/aarch64/aarch_64}</classifier></dependency>"
  files=$(fetch "protoc-$protobuf" "$program$(dep com.google.protobuf protobuf-java $protobuf)")
  install -D "$files"/protoc-*.exe "$protoc/bin/protoc"
  # Of Confluent's clients, only that for Go comes with the source of its options.
  module=github.com/confluentinc/confluent-kafka-go/v2
  go -C schemas/testdata/confluentgo mod download $module
  confluent=$(go -C schemas/testdata/confluentgo list -m -f '{{.Dir}}' $module)
  install -D -m 644 "$confluent/schemaregistry/confluent/meta.proto" "$protoc/include/confluent/meta.proto"
  (cd "$protoc/include" && jar xf "$files/protobuf-java-$protobuf.jar" google/protobuf)
  touch "$protoc/ok-1"
fi
echo "export INTEROP_PROTOC=$protoc"

[ "${1:-}" != clients ] || exit 0

debian jq:jq /usr/sbin/krb5kdc:krb5-kdc /usr/sbin/kadmin.local:krb5-admin-server kinit:krb5-user \
  '/usr/lib/*/sasl2/libgssapiv2.so:libsasl2-modules-gssapi-mit'

kubernetes=$cache/interop-kubernetes
if [ ! -f "$kubernetes/ok-1" ]; then
  rm -rf "$kubernetes"
  # The programs are static, and the dependencies would only add the kubelet and kubectl.
  micromamba create -y -q -p "$kubernetes" --override-channels -c conda-forge --no-deps kubernetes-helm=4.2.0 kubernetes-server=1.34.3 etcd=3.4.16 >&2
  touch "$kubernetes/ok-1"
fi
echo "export INTEROP_KUBERNETES=$kubernetes/bin"

seaweedfs=$cache/interop-seaweedfs
if [ ! -f "$seaweedfs/ok-1" ]; then
  rm -rf "$seaweedfs"
  micromamba create -y -q -p "$seaweedfs" --override-channels -c conda-forge seaweedfs=4.18 >&2
  touch "$seaweedfs/ok-1"
fi
echo "export INTEROP_SEAWEEDFS=$seaweedfs/bin"

minio=$cache/interop-minio
if [ ! -f "$minio/ok-1" ]; then
  rm -rf "$minio"
  micromamba create -y -q -p "$minio" --override-channels -c conda-forge minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41 >&2
  touch "$minio/ok-1"
fi
echo "export INTEROP_MINIO=$minio/bin"

databases=$cache/interop-databases # Debian's packages would start their servers
if [ ! -f "$databases/ok-1" ]; then
  rm -rf "$databases"
  micromamba create -y -q -p "$databases" --override-channels -c conda-forge postgresql=18.6 mysql-server=9.6.0 mysql-client=9.6.0 >&2
  touch "$databases/ok-1"
fi
echo "export INTEROP_DATABASES=$databases/bin"

prometheus=$cache/interop-prometheus
if [ ! -f "$prometheus/ok-1" ]; then
  mkdir -p "$prometheus"
  apt-get update -qq >&2
  packages=(prometheus)
  if apt-cache show promtool 2>/dev/null | grep '^Version:' >/dev/null; then packages+=(promtool); fi
  # Installing the package would start a server.
  (cd "$prometheus" && apt-get download -qq "${packages[@]}" && for deb in *.deb; do dpkg-deb -x "$deb" .; done) >&2
  touch "$prometheus/ok-1"
fi
echo "export INTEROP_PROMETHEUS=$prometheus/usr/bin"

keycloak=$cache/interop-keycloak-26.7.3
if [ ! -f "$keycloak/ok-1" ]; then
  files=$(fetch "keycloak-${keycloak##*-}" "<dependency><groupId>org.keycloak</groupId><artifactId>keycloak-quarkus-dist</artifactId>
    <version>${keycloak##*-}</version><type>tar.gz</type>
    <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions></dependency>")
  mkdir -p "$keycloak"
  tar -xf "$files"/*.tar.gz -C "$keycloak" --strip-components 1
  "$keycloak/bin/kc.sh" build --db dev-file >&2 # or each start would do it
  touch "$keycloak/ok-1"
fi
echo "export INTEROP_KEYCLOAK=$keycloak"

classes() { # VERSION: keeps the classes that a broker and its ZooKeeper load, so that their JVMs start in half the time (testcluster.JavaOptions)
  local dir=$cache/kafka-$1 jvm
  jvm=$(java --version) # a JVM ignores the archive of another one
  if [ "$(cat "$dir/classes.jvm" 2>/dev/null)" != "$jvm" ]; then
    java -XX:TieredStopAtLevel=1 -XX:ArchiveClassesAtExit="$dir/classes.part" -cp "$dir/lib/*" testdata/Archive.java >"$dir/classes.log" 2>&1 ||
      { tail -n 20 "$dir/classes.log" >&2; return 1; }
    mv "$dir/classes.part" "$dir/classes.jsa"
    echo "$jvm" >"$dir/classes.jvm"
  fi
}

clients() { # VERSION: the Java client alone
  fetch "kafka-clients-$1" "$(dep org.apache.kafka kafka-clients "$1")"
}

for release in 2.4.1 2.8.2 3.4.1 4.1.0; do
  provide "KAFKA_JARS_${release//./_}" jars $release
done
for release in 2.4.1 2.8.2 3.4.1 3.9.1; do
  classes $release
done
provide KAFKA_CLIENTS_0_10 clients 0.10.2.2
provide KAFKA_CLIENTS_1_1 clients 1.1.1
provide KAFKA_CLIENTS_2_4 clients 2.4.1
provide MIRRORMAKER_JARS fetch kafka-4.3.2-mirror "$(dep org.apache.kafka connect-mirror 4.3.2)"
connector() { # DATABASE: Debezium's connector, without the jars that a worker of Kafka Connect has
  echo "<dependency><groupId>io.debezium</groupId><artifactId>debezium-connector-$1</artifactId><version>3.7.1.Final</version>
    <exclusions><exclusion><groupId>org.apache.kafka</groupId><artifactId>*</artifactId></exclusion></exclusions></dependency>"
}
provide DEBEZIUM_JARS fetch debezium-3.7.1 "$(connector postgres)$(connector mysql)"
for release in 3.9.5 3.10.0; do
  provide "ZOOKEEPER_JARS_${release//./_}" fetch "zookeeper-$release-server" \
    "$(dep org.apache.zookeeper zookeeper $release)$(dep io.dropwizard.metrics metrics-core 4.2.40)$(dep org.xerial.snappy snappy-java 1.1.10.13)"
done
