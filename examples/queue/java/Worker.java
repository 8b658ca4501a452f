// A worker that takes jobs from a queue: Worker BOOTSTRAP GROUP TOPIC
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

public final class Worker {
  public static void main(String[] args) {
    var config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("group.id", args[1]);
    config.put("share.acknowledgement.mode", "explicit");
    config.put("share.acquire.mode", "record_limit");
    config.put("max.poll.records", "1");  // The lock of every fetched job begins at the fetch.
    var text = new StringDeserializer();
    var closed = new CompletableFuture<Void>();
    try (var consumer = new KafkaShareConsumer<>(config, text, text)) {
      // At SIGTERM or Ctrl-C, the worker finishes its job and leaves the group.
      Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        consumer.wakeup();
        closed.join();
      }));
      consumer.subscribe(List.of(args[2]));
      while (true) {
        for (var job : consumer.poll(Duration.ofSeconds(1))) {
          var outcome = work(job.value(), job.deliveryCount().orElseThrow());
          System.out.println(outcome + " " + job.value());
          consumer.acknowledge(job, outcome);
        }
        // A job whose acknowledgement fails may be delivered again.
        consumer.commitSync().forEach((partition, error) ->
            error.ifPresent(e -> System.err.println(partition + ": " + e)));
      }
    } catch (WakeupException e) {
      // Closing the consumer has sent the last acknowledgement.
    } finally {
      closed.complete(null);
    }
  }

  // Replace this with your work. RELEASE asks for another attempt, and REJECT gives the job up.
  static AcknowledgeType work(String job, int attempt) {
    if ("broken".equals(job)) return AcknowledgeType.REJECT;
    if ("flaky".equals(job) && attempt < 3) return AcknowledgeType.RELEASE;
    return AcknowledgeType.ACCEPT;
  }
}
