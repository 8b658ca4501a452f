// kafka-get-offsets: org.apache.kafka.tools.GetOffsetShell of Kafka 4.4.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/numbers.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "client/admin/admin.h"

namespace taffrail::cli {
namespace {

constexpr auto kGetOffsetsOptions = std::to_array<KafkaOption>({
    kBootstrapOption,
    kCommandConfigOption,
    {"exclude-internal-topics", KafkaOption::kNothing, "Leave internal topics out."},
    kHelpOption,
    {"partitions", KafkaOption::kValue, "Only these partitions: '0,2'."},
    {"time", KafkaOption::kValue,
     "Milliseconds since 1970, latest (-1, the default), earliest (-2), max-timestamp (-3), "
     "earliest-local (-4), latest-tiered (-5) or earliest-pending-upload (-6)."},
    {"topic", KafkaOption::kValue, "The topic, or a regular expression. Default: all topics."},
    {"topic-partitions", KafkaOption::kValue,
     "Topics with partitions or half-open ranges of them: 'a:1,b:0-3,c,d:5-,e:-3'."},
    kVersionOption,
    {"broker-list", KafkaOption::kValue, "Deprecated: use --bootstrap-server."},
});

/// The partitions from `begin` up to, not including, `end` of the topics that match.
struct PartitionRule {
  TopicFilter topics;
  int64_t begin = 0;
  int64_t end = INT32_MAX;
};

Result<PartitionRule> partition_rule(const std::string& text) {
  const size_t colon = std::min(text.find(':'), text.size());
  const TopicFilter topics = TRY(TopicFilter::of(colon == 0 ? ".*" : text.substr(0, colon)));
  const std::string range = text.substr(std::min(colon + 1, text.size()));
  if (range.empty()) return PartitionRule{topics};
  const size_t dash = range.find('-');
  const auto begin = dash == 0 ? 0 : parse_java_number<int32_t>(range.substr(0, dash));
  if (begin && dash == std::string::npos) return PartitionRule{topics, *begin, int64_t{*begin} + 1};
  const auto end =
      range.ends_with('-') ? INT32_MAX : parse_java_number<int32_t>(range.substr(dash + 1));
  if (!begin || !end) return fail(Errc::kInvalid, "Invalid rule specification: " + text);
  return PartitionRule{topics, *begin, *end};
}

Result<std::vector<PartitionRule>> partition_rules(const KafkaArguments& given) {
  std::vector<PartitionRule> rules;
  if (given.has("topic-partitions")) {
    if (given.count({"topic", "partitions"}) > 0)
      return fail(Errc::kInvalid, "--topic-partitions cannot be used with --topic or --partitions");
    for (const std::string& text : pieces_of(given.get("topic-partitions"), ","))
      rules.push_back(TRY(partition_rule(text)));
    return rules;
  }
  const TopicFilter topics = TRY(TopicFilter::of(given.get("topic", ".*")));
  const std::string partitions = given.get("partitions");
  if (partitions.empty()) return std::vector{PartitionRule{topics}};
  for (const std::string& text : pieces_of(partitions, ",")) {
    const auto index = parse_java_number<int32_t>(text);
    if (!index)
      return fail(Errc::kInvalid,
                  "--partitions expects a comma separated list of numeric partition ids, but "
                  "received: " +
                      partitions);
    rules.push_back({topics, *index, int64_t{*index} + 1});
  }
  return rules;
}

Result<int64_t> asked_time(const std::string& text) {
  // These stand for -1, -2 and so on.
  constexpr std::array kNames{"latest",         "earliest",      "max-timestamp",
                              "earliest-local", "latest-tiered", "earliest-pending-upload"};
  const auto named = std::find(kNames.begin(), kNames.end(), text);
  if (named != kNames.end()) return -1 - (named - kNames.begin());
  if (const auto number = parse_java_number(text)) return *number;
  return fail(Errc::kInvalid,
              fmt::format("Malformed time argument {}. Please use -1 or latest / -2 or earliest / "
                          "-3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered / -6 "
                          "or earliest-pending-upload, or a specified long format timestamp",
                          text));
}

Result<> print_asked_offsets(Task& task, const ToolRun& run) {
  const std::vector<PartitionRule> rules = TRY(partition_rules(run.given));
  const int64_t time = TRY(asked_time(run.given.get("time", "latest")));
  // Kafka orders the lines by "topic-partition" as text.
  std::map<std::string, client::TopicPartition> wanted;
  for (const client::TopicView& topic : TRY(run.cluster.list_topics(task, run.deadline()))) {
    if (topic.internal && run.given.has("exclude-internal-topics")) continue;
    for (const PartitionRule& rule : rules) {
      if (!rule.topics.matches(topic.name)) continue;
      for (const client::PartitionView& p : topic.partitions)
        if (const client::TopicPartition at{topic.name, p.index};
            p.index >= rule.begin && p.index < rule.end)
          wanted[at.text()] = at;
    }
  }
  if (wanted.empty())
    return fail(Errc::kNotFound, "Could not match any topic-partitions with the specified filters");
  // Partitions without a leader share one long wait.
  const Instant shared = run.deadline();
  for (const auto& [name, at] : wanted) {
    const Instant deadline = std::max(shared, run.session.runtime.now() + 1_s);
    const auto found = client::Admin(run.cluster).find_offset(task, at, time, deadline);
    if (!found && found.error().code == Errc::kCancelled) return std::unexpected(found.error());
    if (!found)
      TRY(run.session.out.note(
          task, fmt::format("Skip getting offsets for topic-partition {} due to error: {}", name,
                            printable(found.error().message))));
    else if (*found != kNoOffset)
      TRY(run.print(task, fmt::format("{}:{}:{}\n", at.topic, at.partition, found->value)));
  }
  return {};
}

Result<ExitCode> run_get_offsets(Task& task, const ToolRun& run) {
  return reported_on_error(task, run, "Error occurred: ", print_asked_offsets(task, run));
}

}  // namespace

const KafkaTool& kafka_get_offsets_tool() {
  static const KafkaTool tool{
      "kafka-get-offsets", "This tool prints offsets of partitions.", kGetOffsetsOptions,
      [](KafkaArguments&) -> Result<bool> { return false; }, &run_get_offsets};
  return tool;
}

}  // namespace taffrail::cli
