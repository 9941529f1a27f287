import static java.nio.charset.StandardCharsets.UTF_8;

/** Runs keytool with the arguments on each line of the input. */
public class Keytool {
    public static void main(String[] args) throws Exception {
        for (String line : new String(System.in.readAllBytes(), UTF_8).split("\n")) {
            Class.forName("sun.security.tools.keytool.Main").getMethod("main", String[].class).invoke(null, (Object) line.split(" "));
        }
    }
}
