// kafka-topics: org.apache.kafka.tools.TopicCommand of Kafka 4.4.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "admin/words.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "client/admin/admin.h"
#include "protocol/messages/list_partition_reassignments.h"

namespace taffrail::cli {
namespace {

constexpr auto kTopicsOptions = std::to_array<KafkaOption>({
    {"alter", KafkaOption::kNothing, "Alter the number of partitions."},
    {"at-min-isr-partitions", KafkaOption::kNothing,
     "With --describe: only partitions whose in-sync replicas are exactly at the minimum."},
    kBootstrapOption,
    kCommandConfigOption,
    {"config", KafkaOption::kValues, "A config of the new topic, as name=value. May be repeated."},
    {"create", KafkaOption::kNothing, "Create a new topic."},
    {"delete", KafkaOption::kNothing, "Delete a topic."},
    {"delete-config", KafkaOption::kValues, "Use kafka-configs --alter --delete-config.",
     Treatment::kRefused},
    {"describe", KafkaOption::kNothing, "List details for the given topics."},
    {"exclude-internal", KafkaOption::kNothing, "Leave internal topics out."},
    kHelpOption,
    {"if-exists", KafkaOption::kNothing, "Act only if the topic exists."},
    {"if-not-exists", KafkaOption::kNothing, "Create the topic only if it does not exist."},
    {"list", KafkaOption::kNothing, "List all available topics."},
    {"partition-size-limit-per-response", KafkaOption::kInt,
     "All partitions are returned in one response.", Treatment::kHarmless},
    {"partitions", KafkaOption::kInt, "The number of partitions."},
    {"replica-assignment", KafkaOption::kValue,
     "The brokers of each partition: '1:2,2:3' for two partitions with two replicas."},
    {"replication-factor", KafkaOption::kInt, "The number of replicas of each partition."},
    {"topic", KafkaOption::kValue,
     "The topic name. Except with --create, it may be a regular expression."},
    {"topic-id", KafkaOption::kValue, "The id of the topic."},
    {"topics-with-overrides", KafkaOption::kNothing,
     "With --describe: only topics with a config that is not the default."},
    {"unavailable-partitions", KafkaOption::kNothing,
     "With --describe: only partitions whose leader is not available."},
    {"under-min-isr-partitions", KafkaOption::kNothing,
     "With --describe: only partitions that have fewer in-sync replicas than the minimum."},
    {"under-replicated-partitions", KafkaOption::kNothing,
     "With --describe: only partitions with replicas that are not in sync."},
    kVersionOption,
    // Options that older versions had, and scripts still have.
    kZooKeeperOption,
    {"force", KafkaOption::kNothing, "This tool never asks for confirmation.",
     Treatment::kHarmless},
    {"disable-rack-aware", KafkaOption::kNothing,
     "Replicas are always spread over racks if brokers have a rack.", Treatment::kHarmless},
});

constexpr std::array kPartitionReports{"under-replicated-partitions", "under-min-isr-partitions",
                                       "at-min-isr-partitions", "unavailable-partitions"};

Result<bool> check_topics(KafkaArguments& given) {
  if (given.count({"list", "describe", "create", "alter", "delete"}) != 1)
    return fail(Errc::kInvalid,
                "Command must include exactly one action: --list, --describe, --create, --alter or "
                "--delete");
  const bool changes = given.count({"create", "alter", "delete"}) > 0;
  if (changes) TRY(given.require("topic"));
  if (given.has("alter") && given.has("config"))
    return fail(Errc::kInvalid,
                "Option \"[config]\" can't be used with option \"[alter]\" (To alter topic "
                "configurations, the kafka-configs tool can be used.)");
  if (given.has("alter")) TRY(given.require("partitions"));
  for (const char* name : {"config", "partitions", "replica-assignment"})
    given.exclude(name, {"describe", "list", "delete"});
  for (const char* name : {"replication-factor", "if-not-exists"})
    given.exclude(name, {"alter", "describe", "list", "delete"});
  if (given.has("create"))
    given.exclude("replica-assignment", {"partitions", "replication-factor"});
  for (const char* name : kPartitionReports)
    given.exclude(name, {"alter", "create", "list", "delete", "topics-with-overrides"});
  given.exclude("topics-with-overrides", {"alter", "create", "list", "delete"});
  given.exclude("if-exists", {"create", "list"});
  given.exclude("create", {"exclude-internal", "topic-id"});
  return changes;
}

std::string list_of_brokers(const std::vector<BrokerId>& ids) {
  return joined(ids, ",", &BrokerId::value);
}

Result<client::ReplicaLists> replicas_by_hand(const KafkaArguments& given) {
  client::ReplicaLists lists;
  if (given.get("replica-assignment").empty()) return lists;
  for (const std::string& partition : pieces_of(given.get("replica-assignment"), ",")) {
    std::vector<BrokerId> brokers;
    for (const std::string& piece : pieces_of(partition, ":")) {
      const auto id = parse_java_number<int32_t>(trimmed(piece));
      if (!id) return fail(Errc::kInvalid, fmt::format("For input string: \"{}\"", trimmed(piece)));
      if (std::ranges::count(brokers, BrokerId(*id)) > 0)
        return fail(
            Errc::kInvalid,
            fmt::format("Partition replica lists may not contain duplicate entries: {}", *id));
      brokers.emplace_back(*id);
    }
    if (!lists.empty() && brokers.size() != lists.front().size())
      return fail(Errc::kInvalid, fmt::format("Partition {} has different replication factor: [{}]",
                                              lists.size(), list_of_brokers(brokers)));
    lists.push_back(std::move(brokers));
  }
  return lists;
}

Result<std::vector<client::TopicView>> topics_for(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  const std::string id = given.get("topic-id");
  const bool by_id = given.has("topic-id") && id != TopicId().text();
  // In a description the id wins over the name.
  const bool by_name = given.has("topic") && !(by_id && given.has("describe"));
  const std::string name = by_name ? given.get("topic") : "";
  const TopicFilter filter = TRY(TopicFilter::of(name));
  std::vector<client::TopicView> found;
  for (client::TopicView& topic : TRY(run.cluster.list_topics(task, run.deadline()))) {
    if (given.has("exclude-internal") && topic.internal) continue;
    if (by_id && topic.id.text() != id) continue;
    if (!by_name || filter.matches(topic.name)) found.push_back(std::move(topic));
  }
  if (!found.empty() || given.has("list") || given.has("if-exists")) return found;
  if (by_id)
    return fail(Errc::kNotFound, fmt::format("TopicId '{}' does not exist as expected", id));
  if (name.empty()) return found;
  return fail(Errc::kNotFound, fmt::format("Topic '{}' does not exist as expected", name));
}

Result<> create_for_kafka(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  client::NewTopic topic{.name = given.get("topic"), .replicas = TRY(replicas_by_hand(given))};
  for (const std::string_view pair : given.all("config")) {
    const size_t equals = pair.find('=');
    if (equals == std::string_view::npos)
      return fail(Errc::kInvalid,
                  "requirement failed: Invalid topic config: all configs to be added must be in "
                  "the format \"key=val\".");
    topic.configs[std::string(trimmed(pair.substr(0, equals)))] = trimmed(pair.substr(equals + 1));
  }
  if (topic.name.find_first_of("._") != std::string::npos)
    TRY(run.print(
        task,
        "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore "
        "('_') could collide. To avoid issues it is best to use either, but not both.\n"));
  // -1 stands for the cluster's default.
  const int64_t factor = given.number("replication-factor", -1);
  if (factor > INT16_MAX || factor == 0 || factor < -1)
    return fail(Errc::kInvalid, "The replication factor must be between 1 and 32767 inclusive");
  topic.replication_factor = static_cast<int16_t>(factor);
  topic.partitions = static_cast<int32_t>(given.number("partitions", -1));
  if (topic.partitions == 0 || topic.partitions < -1)
    return fail(Errc::kInvalid, "The partitions must be greater than 0");
  const auto made = client::Admin(run.cluster).create_topic(task, topic, run.deadline());
  if (!made && made.error().code == Errc::kExists && given.has("if-not-exists")) return {};
  if (!made) return std::unexpected(made.error());
  if (made->replication_factor == 2)
    TRY(run.warn(task, "WARNING: " + admin::few_replicas_text(2, topic.name) + "."));
  return run.print(task, fmt::format("Created topic {}.\n", topic.name));
}

using PartitionMove = protocol::ListPartitionReassignmentsResponse::Partition;
using PartitionMoves = std::map<client::TopicPartition, PartitionMove>;

Result<PartitionMoves> moves_under_way(Task& task, const ToolRun& run) {
  const auto connection = TRY(run.cluster.connect_any(task, run.deadline()));
  const auto answer =
      TRY(connection->call(task, protocol::ListPartitionReassignmentsRequest(), run.deadline()));
  // People describe topics while the metadata has no leader, and then need the rest all the more.
  if (answer.error_code != protocol::ErrorCode::kNone)
    TRY(run.warn(
        task,
        client::kafka_error(answer.error_code, "partition reassignments cannot be shown").message));
  PartitionMoves moves;
  for (const auto& topic : answer.topics)
    for (const auto& p : topic.partitions) moves[{topic.name, p.partition_index}] = p;
  return moves;
}

/// Replicas that are still being added do not count.
size_t settled_replicas(const client::PartitionView& p, const PartitionMove* move) {
  return move == nullptr ? p.replicas.size() : move->replicas.size() - move->adding_replicas.size();
}

bool is_reported(const ToolRun& run, const client::PartitionView& p, const PartitionMove* move,
                 size_t min_in_sync) {
  const KafkaArguments& given = run.given;
  const bool led = run.cluster.brokers().contains(p.leader);
  const size_t in_sync = p.in_sync.size();
  return (given.has("under-replicated-partitions") && in_sync < settled_replicas(p, move)) ||
         (given.has("unavailable-partitions") && !led) ||
         (given.has("under-min-isr-partitions") && (!led || in_sync < min_in_sync)) ||
         (given.has("at-min-isr-partitions") && in_sync == min_in_sync);
}

Result<> describe_for_kafka(Task& task, const ToolRun& run, const client::TopicView& topic,
                            const PartitionMoves& moves) {
  const bool only_some =
      std::ranges::any_of(kPartitionReports, [&](auto name) { return run.given.has(name); });
  const bool only_configs = run.given.has("topics-with-overrides");
  const auto move_of = [&](const client::PartitionView& p) {
    const auto found = moves.find({topic.name, p.index});
    return found == moves.end() ? nullptr : &found->second;
  };
  std::vector<std::string> configs;
  size_t min_in_sync = 1;
  for (const auto& config :
       TRY(client::Admin(run.cluster).describe_topic(task, topic.name, run.deadline()))) {
    const std::string value = config.value.value_or("null");
    if (config.name == "min.insync.replicas")
      min_in_sync = static_cast<size_t>(parse_java_number<int32_t>(value).value_or(1));
    if (config.source != protocol::ConfigSource::kDefaultConfig)
      configs.push_back(printable(config.name + "=" + value));
  }
  if (topic.partitions.empty() || (only_configs && configs.empty())) return {};
  std::string text;
  if (!only_some)
    text = fmt::format(
        "Topic: {}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}\n",
        topic.name, topic.id.text(), topic.partitions.size(),
        settled_replicas(topic.partitions[0], move_of(topic.partitions[0])), joined(configs, ","));
  for (const client::PartitionView& p : topic.partitions) {
    const PartitionMove* move = move_of(p);
    if (only_some ? !is_reported(run, p, move, min_in_sync) : only_configs) continue;
    text += fmt::format("\tTopic: {}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}", topic.name,
                        p.index, p.leader == kNoBroker ? "none" : std::to_string(p.leader.value),
                        list_of_brokers(p.replicas), list_of_brokers(p.in_sync));
    if (move != nullptr)
      text += fmt::format("\tAdding Replicas: {}\tRemoving Replicas: {}",
                          list_of_brokers(move->adding_replicas),
                          list_of_brokers(move->removing_replicas));
    // Kafka's tool learns of eligible leaders only for topics that it asks for by name.
    text += fmt::format("\tElr: {0}\tLastKnownElr: {0}\n", run.given.has("topic-id") ? "N/A" : "");
  }
  return run.print(task, text);
}

Result<> grow_for_kafka(Task& task, const ToolRun& run, const client::TopicView& topic) {
  // The assignment lists all partitions, and only the new ones are sent.
  std::optional<client::ReplicaLists> added;
  if (const client::ReplicaLists all = TRY(replicas_by_hand(run.given)); !all.empty()) {
    const auto old = static_cast<ptrdiff_t>(std::min(all.size(), topic.partitions.size()));
    added.emplace(all.begin() + old, all.end());
  }
  const auto count = static_cast<int32_t>(run.given.number("partitions", 0));
  return client::Admin(run.cluster).grow_topic(task, topic.name, count, run.deadline(), added);
}

Result<> act_on_topics(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  if (given.has("create")) return create_for_kafka(task, run);
  const auto topics = TRY(topics_for(task, run));
  if (given.has("list"))
    return run.print(task, joined(topics, "\n", &client::TopicView::name) + "\n");
  if (given.has("describe")) {
    const PartitionMoves moves = TRY(moves_under_way(task, run));
    for (const client::TopicView& topic : topics) TRY(describe_for_kafka(task, run, topic, moves));
    return {};
  }
  // Kafka sends one request for all, so a topic that is refused does not hold back the others.
  Result<> first_failure;
  for (const client::TopicView& topic : topics) {
    const Result<> done =
        given.has("delete")
            ? client::Admin(run.cluster).delete_topic(task, topic.name, run.deadline())
            : grow_for_kafka(task, run, topic);
    if (!done && done.error().code != Errc::kInvalid) return done;
    if (first_failure) first_failure = done;
  }
  return first_failure;
}

Result<ExitCode> run_topics(Task& task, const ToolRun& run) {
  const Result<> done = act_on_topics(task, run);
  if (done) return ExitCode::kOk;
  if (done.error().code == Errc::kCancelled) return std::unexpected(done.error());
  TRY(run.print(task, fmt::format("Error while executing topic command : {}\n",
                                  said_by_broker(done.error()))));
  return ExitCode::kFailed;
}

}  // namespace

const KafkaTool& kafka_topics_tool() {
  static const KafkaTool tool{"kafka-topics",
                              "This tool helps to create, delete, describe, or change a topic.",
                              kTopicsOptions, &check_topics, &run_topics};
  return tool;
}

}  // namespace taffrail::cli
