// A job of Flink that copies a topic exactly once: `BOOTSTRAP NAME DIRECTORY TIMEOUT_MS [CHECKPOINT]`. It copies NAME-in to NAME-out until it is killed,
// and keeps its checkpoints in DIRECTORY. After the record `halt`, the process ends when the next checkpoint is complete and not yet committed.
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.HashMap;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public final class Client {
  private static final int HALTED = 3;
  private static volatile boolean halting;

  // The sink has no hook before its commit, but it logs a line there.
  private static void watchCommits() {
    System.setProperty("org.slf4j.simpleLogger.log.org.apache.flink.connector.kafka.sink.internal.KafkaCommitter", "debug");
    System.setErr(new PrintStream(System.err, true) {
      @Override
      public void println(String line) {
        super.println(line);
        if (halting && line.contains("Committing Kafka transaction")) Runtime.getRuntime().halt(HALTED);
      }
    });
  }

  private static String note(String value) {
    if (value.equals("halt")) halting = true;
    return value;
  }

  public static void main(String[] args) throws Exception {
    watchCommits();
    var config = new HashMap<String, String>();
    config.put("parallelism.default", "1");
    config.put("execution.checkpointing.interval", "500 ms");
    config.put("execution.checkpointing.dir", Path.of(args[2], "checkpoints").toUri().toString());
    config.put("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
    if (args.length > 4) config.put("execution.state-recovery.path", Path.of(args[4]).toUri().toString());
    config.put("io.tmp.dirs", args[2]);
    // A failure of the job ends the process, with its cause in the log.
    config.put("restart-strategy.type", "none");
    for (String key : new String[] {"rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host"}) config.put(key, "127.0.0.1");

    var source = KafkaSource.<String>builder()
        .setBootstrapServers(args[0])
        .setTopics(args[1] + "-in")
        .setGroupId(args[1])
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .setProperty("enable.metrics.push", "false")
        .build();
    var sink = KafkaSink.<String>builder()
        .setBootstrapServers(args[0])
        .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic(args[1] + "-out").setValueSerializationSchema(new SimpleStringSchema()).build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix(args[1])
        .setProperty("transaction.timeout.ms", args[3])
        .setProperty("enable.metrics.push", "false")
        .build();
    var job = StreamExecutionEnvironment.getExecutionEnvironment(Configuration.fromMap(config));
    job.fromSource(source, WatermarkStrategy.noWatermarks(), "in").uid("in").map(Client::note).uid("note").sinkTo(sink).uid("out");
    job.execute(args[1]);
  }
}
