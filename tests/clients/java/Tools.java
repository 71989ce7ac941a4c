import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs command-line tools one after the other in one JVM, whose start costs more than what they do. A line is a
 * class and its arguments, with tabs between them; behind it a file that the tool reads, or nothing. The answer is
 * what it printed, and a last line "exit N".
 */
public final class Tools {
    private static final PrintStream NOWHERE = new PrintStream(PrintStream.nullOutputStream());
    private static final List<Runnable> hooks = new ArrayList<>(); // what the tool does at its end
    private static Integer ended; // with this status; null while the tool runs

    /** What a tool does that catches everything, also this, would not have happened. */
    private static void end(int code, String message) {
        if (ended == null) ended = code;
        System.setOut(NOWHERE);
        System.setErr(NOWHERE);
        throw new Error("the tool has exited");
    }

    public static void main(String[] args) throws Exception {
        PrintStream out = System.out;
        Exit.setExitProcedure(Tools::end);
        Exit.setHaltProcedure(Tools::end);
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        BufferedReader calls = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = calls.readLine()) != null;) {
            String[] words = line.split("\t", -1);
            String file = words[words.length - 1];
            System.setIn(new ByteArrayInputStream(file.isEmpty() ? new byte[0] : Files.readAllBytes(Path.of(file))));
            ByteArrayOutputStream printed = new ByteArrayOutputStream();
            PrintStream to = new PrintStream(printed, true);
            System.setOut(to);
            System.setErr(to);
            ended = null;
            call(words[0], Arrays.copyOfRange(words, 1, words.length - 1));
            hooks.forEach(Runnable::run);
            hooks.clear();
            to.flush();
            out.println(printed.toString().stripTrailing());
            out.println("exit " + ended);
        }
    }

    private static void call(String name, String[] args) throws ReflectiveOperationException {
        try {
            Class.forName(name).getMethod("main", String[].class).invoke(null, (Object) args);
            if (ended == null) ended = 0;
        } catch (InvocationTargetException e) {
            if (ended == null) e.getCause().printStackTrace();
            if (ended == null) ended = 1;
        }
    }
}
