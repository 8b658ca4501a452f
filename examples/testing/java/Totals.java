// A correct application of Kafka Streams: it adds up each customer's orders, exactly once.
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.UncheckedIOException;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;

public final class Totals {
  private static final ObjectMapper JSON = new ObjectMapper();

  private static KeyValue<String, Long> customerAndTotal(String key, String value) {
    try {
      var order = JSON.readTree(value);
      return KeyValue.pair(order.get("customer").asText(), order.get("total").asLong());
    } catch (JsonProcessingException error) {
      throw new UncheckedIOException(error);
    }
  }

  public static void main(String[] args) throws InterruptedException {
    var builder = new StreamsBuilder();
    builder.<String, String>stream("orders")
        .map(Totals::customerAndTotal)
        .groupByKey(Grouped.with(Serdes.String(), Serdes.Long()))
        .reduce(Long::sum)
        .toStream()
        .mapValues(total -> total.toString())
        .to("totals");

    var config = new Properties();
    config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
    config.put("application.id", "totals");
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("state.dir", "state");
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);

    var streams = new KafkaStreams(builder.build(), config);
    var failed = new CountDownLatch(1);
    streams.setStateListener((state, before) -> {
      if (state == KafkaStreams.State.ERROR) failed.countDown();
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
    failed.await();
    System.exit(1); // The service manager starts the application again.
  }
}
