// Runs a file of Flink SQL in this process: `RunSql CONFIG_DIRECTORY FILE`. On a cluster of Flink,
// `sql-client.sh -f FILE` does this. Each statement must end with a semicolon at the end of a line.
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.apache.flink.configuration.GlobalConfiguration;
import org.apache.flink.core.fs.FileSystem;
import org.apache.flink.table.api.TableEnvironment;

public final class RunSql {
  private static final Pattern SET = Pattern.compile("SET\\s+'(.+)'\\s*=\\s*'(.*)'");

  public static void main(String[] args) {
    try {
      run(args[0], Files.readString(Path.of(args[1])));
    } catch (Exception failure) {
      failure.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }

  private static void run(String configDirectory, String script) throws Exception {
    var config = GlobalConfiguration.loadConfiguration(configDirectory);
    FileSystem.initialize(config, null);
    var tables = TableEnvironment.create(config);
    for (String text : script.replaceAll("(?m)^\\s*--.*$", "").split("(?m);\\s*$")) {
      String statement = text.strip();
      var set = SET.matcher(statement);
      if (set.matches()) {
        tables.getConfig().set(set.group(1), set.group(2));
      } else if (statement.regionMatches(true, 0, "SELECT", 0, 6)) {
        tables.executeSql(statement).collect().forEachRemaining(System.out::println);
      } else if (!statement.isEmpty()) {
        tables.executeSql(statement).await();
      }
    }
  }
}
