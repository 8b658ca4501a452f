// Share consumers and the admin client of Apache Kafka. lib/cases/queue_drivers.py describes the
// commands.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public final class Client {
  private final Properties config = new Properties();
  private final ExecutorService thread = Executors.newSingleThreadExecutor();
  private final List<ConsumerRecord<String, String>> held = new ArrayList<>();
  private KafkaShareConsumer<String, String> consumer;

  public static void main(String[] args) throws Exception {
    Map<String, Client> members = new HashMap<>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      List<String> words = List.of(line.split(" "));
      Client member = members.computeIfAbsent(words.get(0), name -> new Client(args[0]));
      member.thread.execute(() -> System.out.println(words.get(0) + " " + member.answer(words)));
    }
    Runtime.getRuntime().halt(0);
  }

  private Client(String bootstrap) {
    config.put("bootstrap.servers", bootstrap);
  }

  private String answer(List<String> words) {
    try {
      return "ok " + obey(words.get(1), words.subList(2, words.size()));
    } catch (Exception error) {
      Throwable cause = error instanceof ExecutionException ? error.getCause() : error;
      return "error " + cause.toString().replace('\n', ' ');
    }
  }

  private String obey(String verb, List<String> args) throws Exception {
    switch (verb) {
      case "open" -> open(args.get(0), args.get(1), args.get(2), args.get(3));
      case "poll" -> {
        poll(Long.parseLong(args.get(0)));
        return held.stream()
            .map(r -> r.partition() + ":" + r.offset() + ":" + r.deliveryCount().get() + ":" + r.value())
            .collect(Collectors.joining(" "));
      }
      case "commit" -> commit(args);
      case "close" -> consumer.close();
      default -> {
        try (Admin admin = Admin.create(config)) {
          return administer(admin, verb, args.get(0), args).sorted().collect(Collectors.joining(" "));
        }
      }
    }
    return "";
  }

  private void open(String group, String topic, String mode, String limit) {
    config.put("group.id", group);
    config.put("share.acknowledgement.mode", mode);
    if (!limit.equals("0")) {
      config.put("share.acquire.mode", "record_limit");
      config.put("max.poll.records", limit);
    }
    consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
  }

  private void poll(long millis) {
    held.clear();
    consumer.poll(Duration.ofMillis(millis)).forEach(held::add);
  }

  private void commit(List<String> types) {
    for (int i = 0; i < types.size(); i++) {
      consumer.acknowledge(held.get(i), AcknowledgeType.valueOf(types.get(i).toUpperCase(Locale.ROOT)));
    }
    for (var error : consumer.commitSync().values()) {
      if (error.isPresent()) throw error.get();
    }
    // The next poll returns the renewed records, and only then can they be acknowledged again.
    if (types.contains("renew")) poll(5000);
  }

  private static Stream<String> administer(Admin admin, String verb, String group, List<String> args)
      throws Exception {
    switch (verb) {
      case "list" -> {
        return admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().stream()
            .filter(each -> each.groupId().equals(group))
            .map(each -> each.type().get() + ":" + each.groupState().get());
      }
      case "describe" -> {
        var found = admin.describeShareGroups(List.of(group)).all().get().get(group);
        var partitions = found.members().stream().flatMap(m -> m.assignment().topicPartitions().stream());
        return Stream.concat(Stream.of(found.groupState().toString()), partitions.map(p -> "" + p.partition()));
      }
      case "offsets" -> {
        var found = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec()));
        return found.partitionsToOffsetInfo(group).get().entrySet().stream()
            .filter(each -> each.getValue() != null)
            .map(e -> e.getKey().partition() + ":" + e.getValue().startOffset() + ":" + e.getValue().lag().orElse(-1L));
      }
      case "alter" -> {
        var start = Map.of(new TopicPartition(args.get(1), 0), Long.parseLong(args.get(2)));
        admin.alterShareGroupOffsets(group, start).all().get();
      }
      case "forget" -> admin.deleteShareGroupOffsets(group, Set.of(args.get(1))).all().get();
      case "delete" -> admin.deleteShareGroups(List.of(group)).all().get();
      default -> throw new IllegalArgumentException(verb);
    }
    return Stream.empty();
  }
}
