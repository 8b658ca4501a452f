// Runs the main classes of Kafka's tools one after the other in one JVM, because each start of a
// JVM costs seconds.
//
// A line of standard input is a directory, a class and its arguments, each in Base64. The tool
// reads the file "in" of the directory, and writes "out" and "error" there. The answer is a line
// with its exit status. The class ToolRunner itself lists the options or properties of another.
import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.utils.internals.Exit;

public final class ToolRunner {
  public static void main(String[] arguments) throws Exception {
    if (arguments.length > 0) {
      ConfigDef known = (ConfigDef) Class.forName(arguments[0]).getMethod("configDef").invoke(null);
      known.names().forEach(System.out::println);
      return;
    }
    PrintStream answers = System.out;
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = requests.readLine()) != null; ) {
      String[] words = line.split(" ", -1);
      for (int i = 0; i < words.length; i++) {
        words[i] = new String(Base64.getDecoder().decode(words[i]), StandardCharsets.UTF_8);
      }
      answers.println(run(words[0], words[1], Arrays.copyOfRange(words, 2, words.length)));
    }
    Runtime.getRuntime().halt(0);
  }

  private static int run(String directory, String name, String[] arguments) throws Exception {
    CompletableFuture<Integer> status = new CompletableFuture<>();
    List<Runnable> hooks = new CopyOnWriteArrayList<>();
    Exit.setShutdownHookAdder((ignored, hook) -> hooks.add(hook));
    // A thread that exits must run no further, and the tools catch whatever could be thrown.
    Exit.setExitProcedure(
        (code, message) -> {
          status.complete(code);
          while (true) LockSupport.park();
        });
    Thread tool =
        new Thread(
            () -> {
              try {
                Class<?> main = name.equals("ToolRunner") ? ToolRunner.class : Class.forName(name);
                main.getMethod("main", String[].class).invoke(null, (Object) arguments);
                status.complete(0);
              } catch (InvocationTargetException thrown) {
                thrown.getCause().printStackTrace();
                status.complete(1);
              } catch (ReflectiveOperationException missing) {
                status.completeExceptionally(missing);
              }
            });
    tool.setDaemon(true);
    try (FileInputStream in = new FileInputStream(directory + "/in");
        PrintStream out = new PrintStream(directory + "/out", StandardCharsets.UTF_8);
        PrintStream error = new PrintStream(directory + "/error", StandardCharsets.UTF_8)) {
      System.setIn(in);
      System.setOut(out);
      System.setErr(error);
      tool.start();
      int code = status.get();
      hooks.forEach(Runnable::run);
      return code;
    }
  }
}
