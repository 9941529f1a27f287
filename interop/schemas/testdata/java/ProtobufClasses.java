import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import com.squareup.wire.schema.Field;
import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.EnumElement;
import com.squareup.wire.schema.internal.parser.FieldElement;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.OptionElement;
import com.squareup.wire.schema.internal.parser.ProtoFileElement;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import com.squareup.wire.schema.internal.parser.TypeElement;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.RestService;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaString;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;

/**
 * Stands in for Confluent's KafkaProtobufSerializer and its deserializer, which Maven Central lacks. protoc's classes,
 * Confluent's client of the registry, and its parser, Square's Wire, are real. This class imitates which text is sent,
 * and how messages are counted. Unlike Confluent's, it takes that text from the source and not from the descriptor, so
 * options are spelled as their author has written them.
 */
final class ProtobufClasses {
    private static final Location NOWHERE = Location.get("schema.proto");

    private ProtobufClasses() {}

    static ProtoFileElement parse(String text) {
        return ProtoParser.Companion.parse(NOWHERE, text);
    }

    static byte[] write(Request r) throws IOException, RestClientException, ReflectiveOperationException {
        Message.Builder message = builder(r, r.message());
        JsonFormat.parser().merge(r.record().toString(), message);
        Descriptor type = message.getDescriptorForType();
        RestService rest = r.rest();
        String text = text(type.getFile());
        List<SchemaReference> references = references(r, rest, type.getFile());
        int id = r.lookUp()
            ? rest.lookUpSubjectVersion(text, "PROTOBUF", references, r.subject(), r.normalize(), false).getId()
            : rest.registerSchema(text, "PROTOBUF", references, r.subject(), r.normalize()).getId();

        ByteArrayOutputStream data = new ByteArrayOutputStream();
        data.write(ByteBuffer.allocate(5).putInt(1, id).array());
        CodedOutputStream out = CodedOutputStream.newInstance(data);
        List<Integer> indexes = indexes(type, !r.normalize());
        if (indexes.equals(List.of(0))) {
            indexes = List.of();
        }
        out.writeSInt32NoTag(indexes.size());
        for (int index : indexes) {
            out.writeSInt32NoTag(index);
        }
        message.build().writeTo(out);
        out.flush();
        return data.toByteArray();
    }

    /** Finds a record's class by counting the messages that are written in the registry's text. */
    static Map<String, ?> read(Request r) throws IOException, RestClientException, ReflectiveOperationException {
        RestService rest = r.rest();
        SchemaString served = rest.getId(ByteBuffer.wrap(r.data()).getInt(1), r.subject());
        parseAll(rest, served.getReferences());
        ProtoFileElement file = parse(served.getSchemaString());

        CodedInputStream in = CodedInputStream.newInstance(r.data(), 5, r.data().length - 5);
        String name = file.getPackageName();
        List<TypeElement> types = file.getTypes();
        int depth = in.readSInt32();
        for (int level = 0; level < Math.max(depth, 1); level++) {
            TypeElement type = messages(types).toList().get(depth == 0 ? 0 : in.readSInt32());
            name += "." + type.getName();
            types = type.getNestedTypes();
        }
        Message message = builder(r, name).mergeFrom(in).build();
        return Serializers.found(name, JsonFormat.printer().preservingProtoFieldNames().print(message));
    }

    private static void parseAll(RestService rest, List<SchemaReference> references)
            throws IOException, RestClientException {
        for (SchemaReference reference : references == null ? List.<SchemaReference>of() : references) {
            var version = rest.getVersion(reference.getSubject(), reference.getVersion(), true);
            parse(version.getSchema());
            parseAll(rest, version.getReferences());
        }
    }

    /** Returns a builder of a generated class. The files have java_multiple_files, and packages of one word. */
    private static Message.Builder builder(Request r, String name) throws IOException, ReflectiveOperationException {
        Class<?> generated = Serializers.classes(r).loadClass(name.replace('.', '$').replaceFirst("[$]", "."));
        return (Message.Builder) generated.getMethod("newBuilder").invoke(null);
    }

    private static List<Integer> indexes(Descriptor type, boolean countEntries) {
        Descriptor parent = type.getContainingType();
        if (parent == null) {
            return List.of(type.getIndex());
        }
        List<Integer> indexes = new ArrayList<>(indexes(parent, countEntries));
        indexes.add(parent.getNestedTypes().stream()
            .filter(sibling -> countEntries || !sibling.getOptions().getMapEntry()).toList().indexOf(type));
        return indexes;
    }

    /** Registers or looks up the imports of a file, each under its path. */
    private static List<SchemaReference> references(Request r, RestService rest, FileDescriptor file)
            throws IOException, RestClientException {
        List<SchemaReference> references = new ArrayList<>();
        for (FileDescriptor imported : file.getDependencies()) {
            String name = imported.getName();
            if (name.startsWith("google/") || name.startsWith("confluent/")) {
                continue;
            }
            String text = text(imported);
            List<SchemaReference> own = references(r, rest, imported);
            if (!r.lookUp()) {
                rest.registerSchema(text, "PROTOBUF", own, name, r.normalize());
            }
            int version = rest.lookUpSubjectVersion(text, "PROTOBUF", own, name, r.normalize(), false).getVersion();
            references.add(new SchemaReference(name, name, version));
        }
        return references;
    }

    /** Returns a file as Wire prints it, with the entries of maps as messages at their places in the descriptor. */
    private static String text(FileDescriptor descriptor) throws IOException {
        ProtoFileElement f = parse(Files.readString(Path.of("testdata/protobuf", descriptor.getName())));
        return new ProtoFileElement(NOWHERE, f.getPackageName(), f.getSyntax(), f.getImports(), f.getPublicImports(),
            f.getWeakImports(), withEntries(f.getTypes(), descriptor.getMessageTypes()), f.getServices(),
            f.getExtendDeclarations(), f.getOptions()).toSchema();
    }

    private static List<TypeElement> withEntries(List<TypeElement> written, List<Descriptor> descriptors) {
        List<TypeElement> types = new ArrayList<>();
        for (Descriptor type : descriptors) {
            types.add(messages(written).filter(m -> m.getName().equals(type.getName())).findAny()
                .map(m -> withEntries(m, type)).orElseGet(() -> entry(type)));
        }
        written.stream().filter(EnumElement.class::isInstance).forEach(types::add);
        return types;
    }

    private static MessageElement withEntries(MessageElement m, Descriptor type) {
        List<FieldElement> fields = m.getFields().stream().map(written -> {
            FieldDescriptor field = type.findFieldByNumber(written.getTag());
            return field.isMapField() ? field(field, Field.Label.REPEATED, written.getLocation()) : written;
        }).toList();
        return new MessageElement(NOWHERE, m.getName(), "", withEntries(m.getNestedTypes(), type.getNestedTypes()),
            m.getOptions(), m.getReserveds(), fields, m.getOneOfs(), m.getExtensions(), m.getGroups(),
            m.getExtendDeclarations());
    }

    private static MessageElement entry(Descriptor type) {
        OptionElement mapEntry = new OptionElement("map_entry", OptionElement.Kind.BOOLEAN, "true", false);
        List<FieldElement> fields = type.getFields().stream().map(field -> field(field, null, NOWHERE)).toList();
        return new MessageElement(NOWHERE, type.getName(), "", List.of(), List.of(mapEntry), List.of(), fields,
            List.of(), List.of(), List.of(), List.of());
    }

    /** Wire prints fields in the order of their locations. */
    private static FieldElement field(FieldDescriptor field, Field.Label label, Location location) {
        String type = switch (field.getType()) {
            case MESSAGE -> "." + field.getMessageType().getFullName();
            case ENUM -> "." + field.getEnumType().getFullName();
            default -> field.getType().name().toLowerCase(Locale.ROOT);
        };
        return new FieldElement(location, label, type, field.getName(), null, null, field.getNumber(), "", List.of());
    }

    private static Stream<MessageElement> messages(List<TypeElement> types) {
        return types.stream().filter(MessageElement.class::isInstance).map(MessageElement.class::cast);
    }
}
