import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.constant.ClassDesc;
import java.lang.invoke.MethodHandles;
import java.lang.reflect.InvocationTargetException;
import java.text.ParseException;
import java.text.SimpleDateFormat;
import java.time.Duration;
import java.util.Map;
import net.sourceforge.argparse4j.internal.HelpScreenException;
import org.apache.kafka.common.utils.Exit;
import org.apache.kafka.common.utils.Utils;

/**
 * Runs Kafka's command line tools one after another in this process, because the start of a JVM takes most of their time.
 * For each tool it reads a line of JSON, {"class":..,"args":[..],"stdin":..}, and writes one, {"exit":..,"stdout":..,"stderr":..,"out":..}.
 * "out" has both streams in the order of writing.
 */
public class Tools {
    /** Thrown instead of exiting the process. */
    static final class Ended extends Error {
        Ended() {
            super(null, null, false, false);
        }
    }

    static Integer ended;

    /** Scala's Console keeps the first System.out, so the stream stays the same and only its target changes. */
    static final class Switch extends OutputStream {
        ByteArrayOutputStream own, both;

        @Override public void write(int b) { write(new byte[] {(byte) b}, 0, 1); }

        @Override public synchronized void write(byte[] b, int from, int n) {
            if (own != null) {
                own.write(b, from, n);
                both.write(b, from, n);
            }
        }

        synchronized void to(ByteArrayOutputStream own, ByteArrayOutputStream both) {
            this.own = own;
            this.both = both;
        }
    }

    /** The same for System.in. */
    static final class Input extends InputStream {
        ByteArrayInputStream text;

        @Override public int read() { return text.read(); }
        @Override public int read(byte[] b, int from, int n) { return text.read(b, from, n); }
    }

    static final Switch out = new Switch(), err = new Switch();

    /** A tool may catch the exception and exit again. Only the first exit counts, and later output is ignored. */
    static void end(int code) {
        if (ended == null) {
            ended = code;
            out.to(null, null);
            err.to(null, null);
        }
        throw new Ended();
    }

    /** argparse4j calls System.exit. This defines its parser with Kafka's Exit in its place, before a tool loads the original. */
    static void redirectExitsOfArgparse() throws Exception {
        byte[] original;
        try (InputStream file = HelpScreenException.class.getResourceAsStream("ArgumentParserImpl.class")) {
            original = file.readAllBytes();
        }
        ClassTransform redirect = ClassTransform.transformingMethodBodies((code, element) -> {
            if (element instanceof InvokeInstruction call && call.owner().asInternalName().equals("java/lang/System") && call.name().equalsString("exit")) {
                code.invokestatic(ClassDesc.of(Exit.class.getName()), "exit", call.typeSymbol());
            } else {
                code.with(element);
            }
        });
        ClassFile files = ClassFile.of();
        MethodHandles.privateLookupIn(HelpScreenException.class, MethodHandles.lookup()).defineClass(files.transformClass(files.parse(original), redirect));
    }

    /** Prints for each argument what Kafka's tools make of it, or "refused". The first argument names the parser. */
    public static final class Times {
        public static void main(String[] args) {
            for (int i = 1; i < args.length; i++) {
                try {
                    System.out.println(switch (args[0]) {
                        case "datetime" -> Utils.getDateTime(args[i]);
                        case "duration" -> Duration.parse(args[i]).toMillis();
                        default -> new SimpleDateFormat(args[i]).format(Long.parseLong(args[0]));
                    });
                } catch (ParseException | RuntimeException e) {
                    System.out.println("refused");
                }
            }
        }
    }

    public static void main(String[] none) throws Exception {
        PrintStream answers = System.out;
        System.setOut(new PrintStream(out, true));
        System.setErr(new PrintStream(err, true));
        Exit.setExitProcedure((code, message) -> end(code));
        Exit.setHaltProcedure((code, message) -> end(code));
        redirectExitsOfArgparse();
        ObjectMapper json = new ObjectMapper();
        BufferedReader steps = new BufferedReader(new InputStreamReader(System.in));
        Input in = new Input();
        System.setIn(in);
        for (String line; (line = steps.readLine()) != null; ) {
            JsonNode step = json.readTree(line);
            ByteArrayOutputStream stdout = new ByteArrayOutputStream(), stderr = new ByteArrayOutputStream(), both = new ByteArrayOutputStream();
            out.to(stdout, both);
            err.to(stderr, both);
            in.text = new ByteArrayInputStream(step.get("stdin").asText().getBytes());
            int code = run(step.get("class").asText(), json.convertValue(step.get("args"), String[].class));
            ended = code;
            out.to(null, null);
            err.to(null, null);
            answers.println(json.writeValueAsString(Map.of("exit", code, "stdout", stdout.toString(), "stderr", stderr.toString(), "out", both.toString())));
            answers.flush();
        }
        ended = 0;
        Runtime.getRuntime().halt(0);
    }

    static int run(String name, String[] args) throws Exception {
        ended = null;
        try {
            Class.forName(name).getMethod("main", String[].class).invoke(null, (Object) args);
            return ended == null ? 0 : ended;
        } catch (InvocationTargetException e) {
            if (ended != null) return ended;
            System.err.println(e.getCause());
            return 1;
        }
    }
}
