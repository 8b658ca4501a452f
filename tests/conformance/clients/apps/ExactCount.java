// A word count of Kafka Streams, exactly once: `BOOTSTRAP NAME DIRECTORY [PROPERTIES]`. It counts the words of NAME-in until it is killed. NAME-out gets every
// count of every word as text, because there is no cache.
import java.io.FileInputStream;
import java.io.IOException;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

public final class ExactCount {
  public static void main(String[] args) throws IOException {
    var builder = new StreamsBuilder();
    builder.<String, String>stream(args[1] + "-in")
        .flatMapValues(line -> List.of(line.split(" ")))
        .groupBy((key, word) -> word)
        .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts")).withCachingDisabled())
        .toStream()
        .mapValues(count -> count.toString())
        .to(args[1] + "-out");
    Properties config = new Properties();
    if (args.length > 3) {
      try (var in = new FileInputStream(args[3])) {
        config.load(in);
      }
    }
    config.put("bootstrap.servers", args[0]);
    config.put("application.id", args[1]);
    config.put("state.dir", args[2]);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("commit.interval.ms", "500");
    if (!"streams".equals(config.get("group.protocol"))) {
      config.put("replication.factor", "3");
      // A successor need not wait for the session of the process that was killed. Streams refuses this with its own protocol.
      config.put("group.instance.id", "only");
    }
    new KafkaStreams(builder.build(), config).start();
  }
}
