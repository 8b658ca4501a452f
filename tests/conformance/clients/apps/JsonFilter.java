// A filter of Kafka Streams, exactly once: `BOOTSTRAP GROUP IN OUT LIMIT DIRECTORY`. It copies the records whose JSON value has a "total" below LIMIT,
// until it is killed. bench/pipe compares `taffrail pipe` with it.
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

public final class JsonFilter {
  private static final ObjectMapper JSON = new ObjectMapper();

  private static long total(byte[] value) {
    try {
      return JSON.readTree(value).path("total").asLong();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public static void main(String[] args) {
    long limit = Long.parseLong(args[4]);
    var builder = new StreamsBuilder();
    builder.<byte[], byte[]>stream(args[2]).filter((key, value) -> total(value) < limit).to(args[3]);
    Properties config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("application.id", args[1]);
    config.put("state.dir", args[5]);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("default.key.serde", Serdes.ByteArraySerde.class);
    config.put("default.value.serde", Serdes.ByteArraySerde.class);
    // The commit interval is 100 ms by default, as that of the pipe. The batches get the pipe's size.
    config.put("producer.batch.size", 256 * 1024);
    new KafkaStreams(builder.build(), config).start();
  }
}
