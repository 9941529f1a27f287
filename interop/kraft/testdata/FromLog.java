import java.io.File;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.image.*;
import org.apache.kafka.image.writer.*;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.server.common.ApiMessageAndVersion;

// FromLog replays a snapshot and the segments after it with Kafka 4.4, and prints the records of the resulting image.
public class FromLog {
    public static void main(String[] files) throws Exception {
        var image = MetadataImage.EMPTY;
        long next = 0;
        for (String name : files) {
            var delta = new MetadataDelta.Builder().setImage(image).build();
            for (var batch : FileRecords.open(new File(name), false).batches()) {
                for (var r : batch) {
                    if (!batch.isControlBatch() && r.offset() >= next) {
                        var m = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(r.value()), r.valueSize()).message();
                        if (!(m instanceof BeginTransactionRecord || m instanceof EndTransactionRecord)) {
                            delta.replay(m);
                        }
                    }
                }
            }
            image = delta.apply(MetadataProvenance.EMPTY);
            if (name.endsWith(".checkpoint")) {
                next = Long.parseLong(new File(name).getName().substring(0, 20));
            }
        }
        var writer = new RecordListWriter();
        image.write(writer, new ImageWriterOptions.Builder(image).build());
        Print.records(writer.records());
    }
}
