// Runs Kafka's tools in one JVM, which thus stays warm. Each line of standard input is a class of
// org.apache.kafka.tools and its arguments, separated by tabs. Each runs in a thread of its own.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;

public class Tools {
    private static void run(String[] words) {
        try {
            Class.forName("org.apache.kafka.tools." + words[0])
                .getMethod("main", String[].class)
                .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
        } catch (ReflectiveOperationException error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.out.println("The tool has ended.");
    }

    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in))
            .lines()
            .forEach(line -> new Thread(() -> run(line.split("\t"))).start());
    }
}
