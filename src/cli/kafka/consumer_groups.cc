// kafka-consumer-groups: org.apache.kafka.tools.consumer.group.ConsumerGroupCommand of Kafka 4.4.
// Its options, and listing and deleting.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/groups.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"

namespace taffrail::cli {
namespace {

constexpr auto kGroupsOptions = std::to_array<KafkaOption>({
    {"all-groups", KafkaOption::kNothing, "Apply to all consumer groups."},
    {"all-topics", KafkaOption::kNothing, "With --reset-offsets: all topics of a group."},
    kBootstrapOption,
    {"by-duration", KafkaOption::kValue,
     "Reset to the offsets of this long ago. Format: 'PnDTnHnMnS'."},
    kCommandConfigOption,
    {"delete", KafkaOption::kNothing, "Delete groups, with --group or --all-groups."},
    {"delete-offsets", KafkaOption::kNothing, "Delete offsets of one group, with --topic."},
    {"describe", KafkaOption::kNothing, "Describe groups and their lag."},
    {"dry-run", KafkaOption::kNothing, "Only show what --reset-offsets would do."},
    {"execute", KafkaOption::kNothing, "Carry out --reset-offsets."},
    {"export", KafkaOption::kNothing, "Print the result of --reset-offsets as CSV."},
    {"from-file", KafkaOption::kValue, "Reset to the offsets in a file that --export wrote."},
    {"group", KafkaOption::kValues, "The consumer group. May be repeated."},
    kHelpOption,
    {"list", KafkaOption::kNothing, "List all consumer groups."},
    {"members", KafkaOption::kNothing, "With --describe: show the members."},
    {"offsets", KafkaOption::kNothing, "With --describe: show the offsets. This is the default."},
    {"reset-offsets", KafkaOption::kNothing,
     "Reset the offsets of a group that has no active members."},
    {"shift-by", KafkaOption::kLong, "Shift the offsets by this number, which may be negative."},
    {"state", KafkaOption::kPerhapsValue,
     "With --describe: show the group's state. With --list: show states, or only the groups in the "
     "given states."},
    {"timeout", KafkaOption::kLong, "How long each request may take, in milliseconds."},
    {"to-current", KafkaOption::kNothing, "Reset to the group's current offsets."},
    {"to-datetime", KafkaOption::kValue, "Reset to a time. Format: 'YYYY-MM-DDThh:mm:ss.sss'."},
    {"to-earliest", KafkaOption::kNothing, "Reset to the earliest offset."},
    {"to-latest", KafkaOption::kNothing, "Reset to the latest offset."},
    {"to-offset", KafkaOption::kLong, "Reset to this offset."},
    {"topic", KafkaOption::kValues, "TOPIC or TOPIC:PARTITION,PARTITION. May be repeated."},
    {"type", KafkaOption::kPerhapsValue,
     "With --list: show types, or only the groups of the given types."},
    {"validate-regex", KafkaOption::kValue, "Check whether a regular expression is valid in RE2."},
    {"verbose", KafkaOption::kNothing, "With --describe: show more detail."},
    kVersionOption,
    kZooKeeperOption,
});

constexpr std::array kGroupsPropertyOptions{PropertyOption{"timeout", "default.api.timeout.ms"}};

Result<> check_reset(KafkaArguments& given) {
  if (given.has("dry-run") && given.has("execute"))
    return fail(Errc::kInvalid,
                "Option [reset-offsets] only accepts one of [execute] and [dry-run]");
  if (given.count({"topic", "all-topics", "from-file"}) == 0)
    return fail(Errc::kInvalid,
                "One of the reset scopes should be defined: --all-topics, --topic.");
  if (given.count({"to-earliest", "to-latest", "to-current", "to-offset", "to-datetime",
                   "by-duration", "shift-by", "from-file"}) != 1)
    return fail(Errc::kInvalid,
                "Exactly one of --to-earliest, --to-latest, --to-current, --to-offset, "
                "--to-datetime, --by-duration, --shift-by and --from-file is required");
  return {};
}

/// The names between the commas of --state or --type, in small letters; none stands for all.
Result<std::set<std::string>> chosen_among(const KafkaArguments& given, std::string_view option,
                                           std::string_view valid) {
  std::set<std::string> chosen;
  if (given.get(option).empty()) return chosen;
  const std::vector<std::string> names = pieces_of(lower_case(valid), ", ");
  for (const std::string& piece : pieces_of(lower_case(given.get(option)), ",")) {
    if (std::ranges::count(names, trimmed(piece)) == 0)
      return fail(Errc::kInvalid, fmt::format("Invalid {0} list '{1}'. Valid {0}s are: {2}", option,
                                              given.get(option), valid));
    chosen.emplace(trimmed(piece));
  }
  return chosen;
}

constexpr std::string_view kGroupStates =
    "Stable, Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling, Dead";
constexpr std::string_view kGroupTypes = "Classic, Consumer";

Result<bool> check_groups(KafkaArguments& given) {
  if (given.count(
          {"list", "describe", "delete", "reset-offsets", "delete-offsets", "validate-regex"}) != 1)
    return fail(Errc::kInvalid,
                "Command must include exactly one action: --list, --describe, --delete, "
                "--reset-offsets, --delete-offsets, --validate-regex");
  for (const char* action : {"describe", "delete", "reset-offsets"})
    if (given.has(action) && given.count({"group", "all-groups"}) == 0)
      return fail(
          Errc::kInvalid,
          fmt::format("Option [{}] takes one of these options: [group], [all-groups]", action));
  if (given.has("delete-offsets") && (given.all("group").size() != 1 || !given.has("topic")))
    return fail(Errc::kInvalid,
                "Option [delete-offsets] takes the following options: [group], [topic]");
  if (given.has("delete") && given.has("topic"))
    return fail(Errc::kInvalid,
                "The consumer does not support topic-specific offset deletion from a consumer "
                "group.");
  if (given.has("reset-offsets")) TRY(check_reset(given));
  if (given.has("list")) {
    TRY(chosen_among(given, "state", kGroupStates));
    TRY(chosen_among(given, "type", kGroupTypes));
  }
  for (const char* name : {"members", "offsets", "verbose"}) given.only_with(name, {"describe"});
  given.only_with("state", {"describe", "list"});
  given.only_with("type", {"list"});
  if (given.has("describe") && given.count({"members", "offsets", "state"}) > 1)
    given.object(
        "Option [describe] takes at most one of these options: [members], [offsets], [state]");
  if (given.has("describe") && !given.get("state").empty())
    given.object("Option [describe] does not take a value for [state]");
  given.exclude("group", {"all-groups", "list"});
  given.exclude("topic", {"list", "describe"});
  // Kafka passes over these, and so deletes in spite of --dry-run.
  for (const char* name : {"dry-run", "export", "to-earliest", "to-latest", "to-current",
                           "to-offset", "to-datetime", "by-duration", "shift-by", "from-file"})
    given.only_with(name, {"reset-offsets"});
  return given.count({"delete", "delete-offsets"}) > 0 ||
         (given.has("reset-offsets") && given.has("execute"));
}

/// Groups of other protocols, such as those of Connect's workers, are no consumer groups.
Result<std::vector<client::GroupListing>> consumer_groups(Task& task, const ToolRun& run) {
  auto groups = TRY(client::GroupAdmin(run.cluster).list(task, run.deadline()));
  std::erase_if(groups, [](const client::GroupListing& each) {
    return !each.protocol_type.empty() && each.protocol_type != "consumer";
  });
  return groups;
}

Result<> list_groups(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  const auto states = TRY(chosen_among(given, "state", kGroupStates));
  const auto types = TRY(chosen_among(given, "type", kGroupTypes));
  std::vector<client::GroupListing> groups = TRY(consumer_groups(task, run));
  std::erase_if(groups, [&](const client::GroupListing& g) {
    return (!states.empty() && !states.contains(lower_case(g.state))) ||
           (!types.empty() && !types.contains(lower_case(g.type)));
  });
  std::string names;
  size_t longest = 15;
  for (const auto& g : groups) {
    names += printable(g.group) + "\n";
    longest = std::max(longest, printable(g.group).size());
  }
  if (!given.has("state") && !given.has("type")) return run.print(task, names);
  std::vector<Columns::Column> heading{{"GROUP", longest + 10}};
  if (given.has("type")) heading.push_back({"TYPE", 20});
  if (given.has("state")) heading.push_back({"STATE", 20});
  Columns columns(heading);
  for (const auto& g : groups) {
    std::vector<std::string> row{g.group};
    if (given.has("type")) row.push_back(capitalized(g.type));
    if (given.has("state")) row.push_back(capitalized(g.state));
    columns.add(std::move(row));
  }
  return run.print(task, columns.text());
}

/// A refusal as Java prints its exception.
std::string as_java_exception(const Error& error) {
  constexpr std::string_view kPackage = "org.apache.kafka.common.errors.";
  const char* known =
      client::kafka_code(error) == protocol::ErrorCode::kGroupSubscribedToTopic
          ? "GroupSubscribedToTopicException: Deleting offsets of a topic is forbidden while the "
            "consumer group is actively subscribed to it."
      : error.cause == Cause::kUnknownGroup
          ? "GroupIdNotFoundException: The group id does not exist."
      : error.code == Errc::kNotFound
          ? "UnknownTopicOrPartitionException: This server does not host this topic-partition."
      : error.code == Errc::kBusy ? "GroupNotEmptyException: The group is not empty."
                                  : nullptr;
  return known == nullptr ? error.message : fmt::format("{}{}", kPackage, known);
}

Result<> delete_offsets(Task& task, const ToolRun& run) {
  std::set<client::TopicPartition> wanted;
  for (const std::string& topic : run.given.all("topic"))
    for (auto& at : TRY(partitions_for(task, run, topic))) wanted.insert(std::move(at));
  const std::string name = run.given.get("group");
  const auto outcomes =
      TRY(client::GroupAdmin(run.cluster)
              .forget_offsets(task, name, {wanted.begin(), wanted.end()}, run.deadline()));
  Columns columns({{"TOPIC", 15}, {"PARTITION", 10}, {"STATUS         ", 0}});
  bool all_well = true;
  for (const auto& [at, error] : outcomes) {
    all_well = all_well && !error;
    columns.add({at.topic, std::to_string(at.partition),
                 error ? "Error: " + as_java_exception(*error) : "Successful     "});
  }
  TRY(all_well
          ? run.print(task, fmt::format("Request succeeded for deleting offsets from group {}.\n",
                                        printable(name)))
          : print_group_error(
                task, run, "Encountered some partition-level error, see the follow-up details."));
  return run.print(task, "\n" + columns.text());
}

Result<> delete_groups(Task& task, const ToolRun& run) {
  std::vector<std::string> removed;
  std::string failed;
  for (const std::string& name : TRY(groups_for(task, run))) {
    const Result<> done = client::GroupAdmin(run.cluster).remove(task, name, run.deadline());
    if (!done && done.error().code == Errc::kCancelled) return done;
    if (done)
      removed.push_back(fmt::format("'{}'", printable(name)));
    else
      failed += fmt::format("* Group '{}' could not be deleted due to: {}\n", printable(name),
                            printable(as_java_exception(done.error())));
  }
  if (failed.empty())
    return run.print(task,
                     fmt::format("Deletion of requested consumer groups ({}) was successful.\n",
                                 joined(removed, ", ")));
  TRY(print_group_error(task, run, "Deletion of some consumer groups failed:"));
  if (!removed.empty())
    failed += fmt::format("\nThese consumer groups were deleted successfully: {}\n",
                          joined(removed, ", "));
  return run.print(task, failed);
}

Result<ExitCode> run_consumer_groups(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  if (given.has("validate-regex")) {
    const auto fault = fault_of_regex(given.get("validate-regex"));
    TRY(run.print(task, fmt::format("The regular expression `{}` is {}.\n",
                                    printable(given.get("validate-regex")),
                                    fault ? "invalid: " + *fault : "valid")));
    return ExitCode::kOk;
  }
  TRY(run.cluster.refresh(task, {}, run.deadline()));
  const Result<> done = given.has("list")            ? list_groups(task, run)
                        : given.has("describe")      ? describe_groups(task, run)
                        : given.has("delete")        ? delete_groups(task, run)
                        : given.has("reset-offsets") ? reset_offsets(task, run)
                                                     : delete_offsets(task, run);
  if (done) return ExitCode::kOk;
  if (done.error().code == Errc::kCancelled) return std::unexpected(done.error());
  TRY(print_group_error(
      task, run, "Executing consumer group command failed due to " + said_by_broker(done.error())));
  return ExitCode::kFailed;
}

}  // namespace

Columns::Columns(std::vector<Column> columns) : columns_(std::move(columns)), rows_(1) {
  for (const Column& column : columns_) rows_[0].emplace_back(column.title);
}

void Columns::add(std::vector<std::string> row) {
  for (size_t i = 0; i < row.size(); ++i) {
    row[i] = printable(row[i]);
    if (columns_[i].width > 0) columns_[i].width = std::max(columns_[i].width, row[i].size());
  }
  rows_.push_back(std::move(row));
}

std::string Columns::text() const {
  std::string out;
  for (const auto& row : rows_) {
    for (size_t i = 0; i < columns_.size(); ++i)
      out += fmt::format("{}{:<{}}", i == 0 ? "" : " ", row[i], columns_[i].width);
    out += "\n";
  }
  return out;
}

std::string capitalized(std::string text) {
  if (!text.empty()) text[0] = upper_case(text[0]);
  return text;
}

Result<> print_group_error(Task& task, const ToolRun& run, std::string_view message) {
  return run.print(task, fmt::format("\nError: {}\n", printable(message)));
}

Result<std::vector<std::string>> groups_for(Task& task, const ToolRun& run) {
  std::set<std::string> names;
  if (run.given.has("all-groups"))
    for (const auto& g : TRY(consumer_groups(task, run))) names.insert(g.group);
  else
    for (const std::string& name : run.given.all("group")) names.insert(name);
  return std::vector(names.begin(), names.end());
}

Result<std::vector<client::TopicPartition>> partitions_for(Task& task, const ToolRun& run,
                                                           const std::string& text) {
  const size_t colon = std::min(text.find(':'), text.size());
  const std::string name = text.substr(0, colon);
  std::vector<client::TopicPartition> out;
  if (colon == text.size()) {
    const client::TopicView topic = TRY(run.cluster.topic(task, name, run.deadline()));
    for (const auto& p : topic.partitions) out.push_back({name, p.index});
    return out;
  }
  for (const std::string& piece : pieces_of(text.substr(colon + 1), ",")) {
    const auto partition = parse_java_number<int32_t>(piece);
    if (!partition)
      return fail(Errc::kInvalid,
                  fmt::format("Invalid partition '{}' specified in topic arg '{}'", piece, text));
    out.push_back({name, *partition});
  }
  return out;
}

const KafkaTool& kafka_consumer_groups_tool() {
  static const KafkaTool tool{
      .name = "kafka-consumer-groups",
      .what =
          "This tool helps to list all consumer groups, describe a consumer group, delete "
          "consumer group info, or reset consumer group offsets.",
      .options = kGroupsOptions,
      .check = &check_groups,
      .run = &run_consumer_groups,
      .property_options = kGroupsPropertyOptions};
  return tool;
}

}  // namespace taffrail::cli
