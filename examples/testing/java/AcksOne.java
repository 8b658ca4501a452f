// Uploads the lines of a file. Bug: with acks=1, an acknowledged record may exist only on the leader.
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public final class AcksOne {
  public static void main(String[] args) throws Exception {
    var config = new Properties();
    config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
    config.put("acks", "1");
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      for (String line : Files.readAllLines(Path.of(args[0]))) {
        producer.send(new ProducerRecord<>("orders", line)).get();
      }
    }
  }
}
