import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.compiler.specific.SpecificCompiler;
import org.apache.avro.idl.IdlReader;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.avro.specific.SpecificData;
import org.apache.avro.specific.SpecificDatumReader;
import org.apache.avro.specific.SpecificDatumWriter;
import org.apache.avro.specific.SpecificRecord;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.RestService;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaString;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;

/**
 * Writes and reads the classes that Avro generates. The generators, the classes, the encoding and the client of the
 * registry are real. The few calls that connect them stand in for Confluent's KafkaAvroSerializer and its
 * deserializer, which Maven Central lacks.
 */
final class AvroClasses {
    private AvroClasses() {}

    /** Generates classes from a schema and its references, or classes and a schema for each type from an IDL file. */
    static void generate(Request r) throws IOException {
        Path target = Files.createDirectories(r.sources());
        if (!r.file().endsWith(".avdl")) {
            Schema.Parser parser = new Schema.Parser();
            r.references().forEach(reference -> parser.parse(reference.schema()));
            new SpecificCompiler(parser.parse(r.schema())).compileToDestination(null, target.toFile());
            return;
        }
        for (Schema type : new IdlReader().parse(Path.of("testdata/avro", r.file())).getNamedSchemas().values()) {
            new SpecificCompiler(type).compileToDestination(null, target.toFile());
            Files.writeString(target.resolve(type.getFullName() + ".avsc"), type.toString());
        }
    }

    static byte[] write(Request r) throws IOException, RestClientException, ReflectiveOperationException {
        SpecificData model = new SpecificData(Serializers.classes(r));
        Schema schema = model.getSchema(model.getClassLoader().loadClass(r.message()));
        SpecificRecord record = new SpecificDatumReader<SpecificRecord>(schema, schema, model)
            .read(null, DecoderFactory.get().jsonDecoder(schema, r.record().toString()));
        int id;
        if (r.useLatest()) {
            var latest = r.rest().getLatestVersion(r.subject());
            id = latest.getId();
            schema = parse(r.rest(), new Schema.Parser(), latest.getSchema(), latest.getReferences());
        } else {
            // A class carries its whole schema, without references.
            AvroSchema whole = new AvroSchema(schema.toString());
            CachedSchemaRegistryClient client = new CachedSchemaRegistryClient(r.registry(), 10, r.settings());
            id = r.lookUp() ? client.getId(r.subject(), whole, r.normalize())
                : client.register(r.subject(), whole, r.normalize());
        }
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(ByteBuffer.allocate(5).putInt(1, id).array());
        new SpecificDatumWriter<>(schema, model).write(record, EncoderFactory.get().directBinaryEncoder(out, null));
        return out.toByteArray();
    }

    static Map<String, ?> read(Request r) throws IOException, RestClientException {
        RestService rest = r.rest();
        SchemaString served = rest.getId(ByteBuffer.wrap(r.data()).getInt(1), r.subject());
        Schema schema = parse(rest, new Schema.Parser(), served.getSchemaString(), served.getReferences());
        SpecificData model = new SpecificData(Serializers.classes(r));
        SpecificRecord record = new SpecificDatumReader<SpecificRecord>(schema, schema, model)
            .read(null, DecoderFactory.get().binaryDecoder(r.data(), 5, r.data().length - 5, null));
        return Serializers.found(record.getClass().getName(), record.toString());
    }

    /** Parses with the latest Avro, because that inside Flink's jar refuses a second definition of a record. */
    private static Schema parse(RestService rest, Schema.Parser parser, String text, List<SchemaReference> references)
            throws IOException, RestClientException {
        for (SchemaReference reference : references == null ? List.<SchemaReference>of() : references) {
            var version = rest.getVersion(reference.getSubject(), reference.getVersion(), true);
            parse(rest, parser, version.getSchema(), version.getReferences());
        }
        return parser.parse(text);
    }
}
