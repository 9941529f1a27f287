import java.io.*;
import java.nio.ByteBuffer;
import java.util.zip.CRC32;
import java.util.zip.CheckedOutputStream;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.Record;
import org.apache.kafka.common.record.RecordBatch;
import org.apache.kafka.common.utils.BufferSupplier;
import org.apache.kafka.common.utils.CloseableIterator;

/**
 * Reads record batches with the classes of Kafka's consumer.
 * In:  length, batch.
 * Out: a line for each batch, with a checksum of its records or with the exception.
 */
public class BatchCheck {
    public static void main(String[] args) throws IOException {
        DataInputStream in = new DataInputStream(new BufferedInputStream(System.in, 1 << 20));
        PrintStream out = new PrintStream(new BufferedOutputStream(System.out, 1 << 20));
        BufferSupplier buffers = BufferSupplier.create();
        for (int size = in.readInt(); size > 0; size = in.readInt()) {
            byte[] batch = new byte[size];
            in.readFully(batch);
            try {
                out.println(checksum(batch, buffers));
            } catch (RuntimeException | Error e) {
                out.println((e + ", " + e.getCause()).replaceAll("[^ -~]", "?"));
            }
        }
        out.flush();
    }

    static long checksum(byte[] bytes, BufferSupplier buffers) throws IOException {
        CRC32 sum = new CRC32();
        DataOutputStream fields = new DataOutputStream(new CheckedOutputStream(OutputStream.nullOutputStream(), sum));
        for (RecordBatch batch : MemoryRecords.readableRecords(ByteBuffer.wrap(bytes)).batches()) {
            batch.ensureValid();
            try (CloseableIterator<Record> records = batch.streamingIterator(buffers)) {
                while (records.hasNext()) {
                    Record r = records.next();
                    fields.writeLong(r.offset());
                    fields.writeLong(r.timestamp());
                    write(fields, r.key());
                    write(fields, r.value());
                    for (Header h : r.headers()) {
                        write(fields, h.value() == null ? null : ByteBuffer.wrap(h.value()));
                    }
                }
            }
        }
        return sum.getValue();
    }

    static void write(DataOutputStream out, ByteBuffer field) throws IOException {
        out.writeInt(field == null ? -1 : field.remaining());
        while (field != null && field.hasRemaining()) {
            out.write(field.get());
        }
    }
}
