// The verbs `transact` and `copy` of lib/cases/transactions.py, for every version of the Java client.
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

final class Transactions {
  private static KafkaProducer<String, String> producer(String bootstrap, String id, String timeoutMs) {
    var config = Client.settings(bootstrap);
    config.putAll(Map.of("transactional.id", id, "transaction.timeout.ms", timeoutMs));
    return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  private static KafkaConsumer<String, String> consumer(String bootstrap, String group) {
    var config = Client.settings(bootstrap);
    config.putAll(Map.of("group.id", group, "isolation.level", "read_committed",
        "enable.auto.commit", "false", "auto.offset.reset", "earliest", "session.timeout.ms", "6000", "heartbeat.interval.ms", "1000"));
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }

  static void transact(String bootstrap, String name) {
    try (var producer = producer(bootstrap, name, "60000"); var consumer = consumer(bootstrap, name)) {
      producer.initTransactions();
      for (int n = 0; n < 6; n++) {
        producer.beginTransaction();
        for (int p = 0; p < 3; p++) producer.send(new ProducerRecord<>(name, p, null, "" + n));
        var offsets = Map.of(new TopicPartition(name + "-source", 0), new OffsetAndMetadata((n + 3) / 2));
        producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
        producer.flush();
        if (n % 2 == 0) producer.commitTransaction();
        else producer.abortTransaction();
      }
      consumer.assign(List.of(new TopicPartition(name, 0), new TopicPartition(name, 1), new TopicPartition(name, 2)));
      for (int read = 0; read < 9; ) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          System.out.println(record.partition() + " " + record.value());
          read++;
        }
      }
    }
  }

  static void copy(String bootstrap, String id, String from, String to, String timeoutMs) {
    while (true) {
      try (var producer = producer(bootstrap, id, timeoutMs); var consumer = consumer(bootstrap, to)) {
        producer.initTransactions();
        consumer.subscribe(List.of(from));
        while (true) copySome(consumer, producer, to);
      } catch (KafkaException error) {
        System.out.println("error " + error + " " + error.getCause());
      }
    }
  }

  private static void copySome(KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer, String to) {
    var records = consumer.poll(Duration.ofMillis(100));
    for (boolean committed = records.isEmpty(); !committed; ) {
      String tag = UUID.randomUUID().toString();
      Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
      producer.beginTransaction();
      for (var record : records) {
        for (int p = 0; p < 3; p++) producer.send(new ProducerRecord<>(to, p, tag, record.value()));
        offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
      }
      producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
      producer.flush();
      committed = ThreadLocalRandom.current().nextInt(5) > 0;
      if (committed) {
        System.out.println("committing " + tag);
        producer.commitTransaction();
      } else {
        producer.abortTransaction();
      }
      System.out.println((committed ? "committed " : "aborted ") + tag);
    }
  }
}
