// kafka-topics: org.apache.kafka.tools.TopicCommand of Kafka 4.3.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "cli/commands.h"
#include "cli/kafka_tools.h"
#include "client/admin.h"
#include "client/config_admin.h"

namespace taffrail::cli {
namespace {

constexpr std::array<KafkaOption, 26> kTopicsOptions{{
    {"alter", KafkaOption::kNothing, "Alter the number of partitions."},
    {"at-min-isr-partitions", KafkaOption::kNothing,
     "With --describe: only partitions with no more replicas in sync than have to be."},
    {"bootstrap-server", KafkaOption::kValue, "REQUIRED: The server(s) to connect to."},
    {"command-config", KafkaOption::kValue, "Accepted; nothing in it is needed here."},
    {"config", KafkaOption::kValue, "name=value of the topic being created, any number of times."},
    {"create", KafkaOption::kNothing, "Create a new topic."},
    {"delete", KafkaOption::kNothing, "Delete a topic."},
    {"describe", KafkaOption::kNothing, "List details for the given topics."},
    {"exclude-internal", KafkaOption::kNothing, "Leave internal topics out."},
    {"help", KafkaOption::kNothing, "Print usage information."},
    {"if-exists", KafkaOption::kNothing, "Act only if the topic exists."},
    {"if-not-exists", KafkaOption::kNothing, "Create the topic only if it does not exist."},
    {"list", KafkaOption::kNothing, "List all available topics."},
    {"partitions", KafkaOption::kValue, "The number of partitions."},
    {"replication-factor", KafkaOption::kValue, "Of each partition of the topic being created."},
    {"topic", KafkaOption::kValue, "The topic, or, but for --create, a regular expression."},
    {"topic-id", KafkaOption::kValue, "With --describe: the topic with that id."},
    {"topics-with-overrides", KafkaOption::kNothing,
     "With --describe: only topics that have configs of their own."},
    {"unavailable-partitions", KafkaOption::kNothing,
     "With --describe: only partitions whose leader is not available."},
    {"under-min-isr-partitions", KafkaOption::kNothing,
     "With --describe: only partitions with fewer replicas in sync than have to be."},
    {"under-replicated-partitions", KafkaOption::kNothing,
     "With --describe: only partitions with replicas that are not in sync."},
    {"version", KafkaOption::kNothing, "Display the version."},
    // Options that older versions had, and scripts still have.
    {"zookeeper", KafkaOption::kValue, "Gone since Kafka 3: use --bootstrap-server."},
    {"force", KafkaOption::kNothing, "Accepted: nothing is asked."},
    {"disable-rack-aware", KafkaOption::kNothing, "Accepted."},
    {"replica-assignment", KafkaOption::kValue,
     "Not served: `taffrail topic move` moves replicas."},
}};

using protocol::ConfigSource;

Result<> check_topics(const KafkaArguments& given) {
  size_t actions = 0;
  for (const char* action : {"list", "describe", "create", "alter", "delete"})
    if (given.has(action)) ++actions;
  if (actions != 1)
    return fail(Errc::kInvalid,
                "Command must include exactly one action: --list, --describe, --create, --alter or "
                "--delete");
  for (const char* gone : {"zookeeper", "replica-assignment"})
    if (given.has(gone)) return fail(Errc::kInvalid, fmt::format("--{} is not served here", gone));
  const bool needs_topic = given.has("create") || given.has("alter") || given.has("delete");
  if (needs_topic && !given.has("topic"))
    return fail(Errc::kInvalid, "Missing required argument \"[topic]\"");
  if (given.has("alter") && !given.has("partitions"))
    return fail(Errc::kInvalid, "Missing required argument \"[partitions]\"");
  return {};
}

std::string list_of_brokers(const std::vector<BrokerId>& ids) {
  std::string text;
  for (const BrokerId id : ids) text += fmt::format("{}{}", text.empty() ? "" : ",", id.value);
  return text;
}

Result<std::vector<client::TopicView>> topics_for(Task& task, client::Cluster& cluster,
                                                  const KafkaArguments& given, Instant deadline) {
  std::vector<client::TopicView> found;
  const std::string wanted = given.get("topic");
  for (client::TopicView& topic : TRY(cluster.list_topics(task, deadline))) {
    if (given.has("exclude-internal") && topic.internal) continue;
    if (given.has("topic-id") && topic.id.text() != given.get("topic-id")) continue;
    if (!given.has("topic") || topic_matches(wanted, topic.name)) found.push_back(std::move(topic));
  }
  if (found.empty() && !wanted.empty() && !given.has("list") && !given.has("if-exists"))
    return fail(Errc::kNotFound, fmt::format("Topic '{}' does not exist as expected", wanted));
  return found;
}

Result<> create_for_kafka(Task& task, Session& session, client::Cluster& cluster,
                          const KafkaArguments& given, Instant deadline) {
  client::NewTopic topic{
      .name = given.get("topic"),
      .partitions = static_cast<int32_t>(TRY(given.number("partitions", -1))),
      .replication_factor = static_cast<int16_t>(TRY(given.number("replication-factor", -1)))};
  topic.configs = TRY(given.pairs({"config"}));
  if (topic.name.find_first_of("._") != std::string::npos)
    TRY(session.out.raw(
        task,
        "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore "
        "('_') could collide. To avoid issues it is best to use either, but not both.\n"));
  const auto made = client::Admin(cluster).create_topic(task, topic, deadline);
  if (!made && made.error().code == Errc::kExists && given.has("if-not-exists")) return {};
  if (!made) return std::unexpected(made.error());
  return session.out.raw(task, fmt::format("Created topic {}.\n", topic.name));
}

/// Which partitions --describe was asked for.
bool is_wanted(const client::PartitionView& p, const KafkaArguments& given, size_t min_in_sync,
               const client::Cluster& cluster) {
  if (given.has("under-replicated-partitions")) return p.in_sync.size() < p.replicas.size();
  if (given.has("unavailable-partitions"))
    return p.leader == kNoBroker || !cluster.brokers().contains(p.leader);
  if (given.has("under-min-isr-partitions")) return p.in_sync.size() < min_in_sync;
  if (given.has("at-min-isr-partitions")) return p.in_sync.size() == min_in_sync;
  return !given.has("topics-with-overrides");
}

Result<> describe_for_kafka(Task& task, Session& session, client::Cluster& cluster,
                            const KafkaArguments& given, Instant deadline) {
  const bool only_some =
      given.has("under-replicated-partitions") || given.has("unavailable-partitions") ||
      given.has("under-min-isr-partitions") || given.has("at-min-isr-partitions");
  std::string text;
  for (const client::TopicView& topic : TRY(topics_for(task, cluster, given, deadline))) {
    std::string configs;
    size_t min_in_sync = 1;
    bool own = false;
    for (const auto& config :
         TRY(client::Admin(cluster).describe_topic(task, topic.name, deadline))) {
      const std::string value = config.value.value_or("");
      if (config.name == "min.insync.replicas")
        min_in_sync = std::strtoul(value.c_str(), nullptr, 10);
      own = own || config.is_set();
      if (config.source == ConfigSource::kDefaultConfig) continue;
      configs += fmt::format("{}{}={}", configs.empty() ? "" : ",", config.name, value);
    }
    if (given.has("topics-with-overrides") && !own) continue;
    const size_t replicas = topic.partitions.empty() ? 0 : topic.partitions.front().replicas.size();
    if (!only_some)
      text += fmt::format(
          "Topic: {}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}\n",
          topic.name, topic.id.text(), topic.partitions.size(), replicas, configs);
    for (const client::PartitionView& p : topic.partitions)
      if (is_wanted(p, given, min_in_sync, cluster))
        text += fmt::format(
            "\tTopic: {}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}\tElr: "
            "\tLastKnownElr: \n",
            topic.name, p.index, p.leader == kNoBroker ? "none" : std::to_string(p.leader.value),
            list_of_brokers(p.replicas), list_of_brokers(p.in_sync));
  }
  return session.out.raw(task, text);
}

Result<> act_on_topics(Task& task, Session& session, client::Cluster& cluster,
                       const KafkaArguments& given, Instant deadline) {
  if (given.has("create")) return create_for_kafka(task, session, cluster, given, deadline);
  if (given.has("describe")) return describe_for_kafka(task, session, cluster, given, deadline);
  const auto topics = TRY(topics_for(task, cluster, given, deadline));
  if (given.has("list")) {
    std::string names;
    for (const client::TopicView& topic : topics) names += topic.name + "\n";
    return session.out.raw(task, names.empty() ? "\n" : names);
  }
  client::Admin admin(cluster);
  const auto partitions = static_cast<int32_t>(TRY(given.number("partitions", 0)));
  for (const client::TopicView& topic : topics)
    TRY(given.has("delete") ? admin.delete_topic(task, topic.name, deadline)
                            : admin.grow_topic(task, topic.name, partitions, deadline));
  return {};
}

Result<ExitCode> run_topics(Task& task, Session& session, const KafkaArguments& given) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const Result<> done = act_on_topics(task, session, cluster, given, deadline);
        if (done) return ExitCode::kOk;
        if (done.error().code == Errc::kCancelled) return std::unexpected(done.error());
        TRY(session.out.raw(task, fmt::format("Error while executing topic command : {}\n",
                                              said_by_broker(done.error()))));
        return ExitCode::kFailed;
      });
}

}  // namespace

const KafkaTool& kafka_topics_tool() {
  static const KafkaTool tool{"kafka-topics",
                              "This tool helps to create, delete, describe, or change a topic.",
                              kTopicsOptions, &check_topics, &run_topics};
  return tool;
}

}  // namespace taffrail::cli
