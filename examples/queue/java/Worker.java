// A worker that takes jobs from a queue: Worker BOOTSTRAP GROUP TOPIC
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public final class Worker {
  private static volatile boolean stopping;

  public static void main(String[] args) throws Exception {
    var config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("group.id", args[1]);
    config.put("share.acknowledgement.mode", "explicit");
    config.put("share.acquire.mode", "record_limit");
    config.put("max.poll.records", "1");  // The lock of every fetched job begins at the fetch.
    var text = new StringDeserializer();
    var closed = new CompletableFuture<Void>();
    var thread = Executors.newSingleThreadExecutor();
    try (var consumer = new KafkaShareConsumer<>(config, text, text)) {
      // At SIGTERM or Ctrl-C, the worker finishes its job and leaves the group.
      Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        stopping = true;
        closed.join();
      }));
      consumer.subscribe(List.of(args[2]));
      Future<AcknowledgeType> renewed = null;  // The next poll returns its job again.
      while (!stopping || renewed != null) {
        for (var job : consumer.poll(Duration.ofSeconds(1))) {
          var running = renewed != null ? renewed
              : thread.submit(() -> work(job.value(), job.deliveryCount().orElseThrow()));
          int lockMs = consumer.acquisitionLockTimeoutMs().orElseThrow();
          try {
            var outcome = running.get(lockMs / 3, TimeUnit.MILLISECONDS);
            System.out.println(outcome + " " + job.value());
            consumer.acknowledge(job, outcome);
            renewed = null;
          } catch (TimeoutException e) {
            consumer.acknowledge(job, AcknowledgeType.RENEW);
            renewed = running;
          }
        }
        // Without this call, each poll after a renewal would fetch and lock a further job.
        for (var error : consumer.commitSync().values()) {
          if (error.isEmpty()) continue;
          System.err.println(error.get());  // The job may be delivered again.
          if (renewed != null) renewed.cancel(true);
          renewed = null;
        }
      }
    } finally {
      thread.shutdownNow();
      closed.complete(null);
    }
  }

  // Replace this with your work. RELEASE asks for another attempt, and REJECT gives the job up.
  static AcknowledgeType work(String job, int attempt) throws InterruptedException {
    if (job != null && job.startsWith("sleep ")) {
      Thread.sleep((long) (1000 * Double.parseDouble(job.split(" ")[1])));
    }
    if ("broken".equals(job)) return AcknowledgeType.REJECT;
    if ("flaky".equals(job) && attempt < 3) return AcknowledgeType.RELEASE;
    return AcknowledgeType.ACCEPT;
  }
}
