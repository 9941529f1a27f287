import java.io.IOException;
import java.util.Map;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecord;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroDeserializationSchema;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroSerializationSchema;

/** Writes and reads Avro with the serializers of Apache Flink, which contain Confluent's client for Java. */
final class FlinkSerializers {
    private FlinkSerializers() {}

    static byte[] write(Request r) throws IOException {
        Schema schema = schema(r);
        GenericRecord record = new GenericDatumReader<GenericRecord>(schema)
            .read(null, DecoderFactory.get().jsonDecoder(schema, r.record().toString()));
        return ConfluentRegistryAvroSerializationSchema.forGeneric(r.subject(), schema, r.registry(), r.settings())
            .serialize(record);
    }

    static Map<String, ?> read(Request r) throws IOException {
        GenericRecord record = ConfluentRegistryAvroDeserializationSchema
            .forGeneric(schema(r), r.registry(), r.settings()).deserialize(r.data());
        return Serializers.found(record.getSchema().getFullName(), record.toString());
    }

    private static Schema schema(Request r) {
        Schema.Parser parser = new Schema.Parser();
        r.references().forEach(reference -> parser.parse(reference.schema()));
        return parser.parse(r.schema());
    }
}
