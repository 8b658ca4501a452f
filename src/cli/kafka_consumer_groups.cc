// kafka-consumer-groups: org.apache.kafka.tools.consumer.group.ConsumerGroupCommand of Kafka 4.3.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "cli/commands.h"
#include "cli/kafka_tools.h"
#include "cli/place.h"
#include "cli/words.h"
#include "client/group_admin.h"

namespace taffrail::cli {
namespace {

constexpr std::array<KafkaOption, 29> kGroupsOptions{{
    {"all-groups", KafkaOption::kNothing, "Apply to all consumer groups."},
    {"all-topics", KafkaOption::kNothing, "With --reset-offsets: all topics of a group."},
    {"bootstrap-server", KafkaOption::kValue, "REQUIRED: The server(s) to connect to."},
    {"by-duration", KafkaOption::kValue, "Reset to so long ago. Format: 'PnDTnHnMnS'."},
    {"command-config", KafkaOption::kValue, "Accepted; nothing in it is needed here."},
    {"delete", KafkaOption::kNothing, "Delete groups, with --group or --all-groups."},
    {"delete-offsets", KafkaOption::kNothing, "Delete offsets of one group, with --topic."},
    {"describe", KafkaOption::kNothing, "Describe groups and how far they are behind."},
    {"dry-run", KafkaOption::kNothing, "Only show what --reset-offsets would do."},
    {"execute", KafkaOption::kNothing, "Do it."},
    {"export", KafkaOption::kNothing, "Print what --reset-offsets finds as CSV."},
    {"group", KafkaOption::kValue, "The consumer group, any number of times."},
    {"help", KafkaOption::kNothing, "Print usage information."},
    {"list", KafkaOption::kNothing, "List all consumer groups."},
    {"members", KafkaOption::kNothing, "With --describe: the members."},
    {"offsets", KafkaOption::kNothing, "With --describe: the offsets; this is the default."},
    {"reset-offsets", KafkaOption::kNothing, "Set offsets of a group without members."},
    {"shift-by", KafkaOption::kValue, "Reset by so many, forward or backward."},
    {"state", KafkaOption::kPerhapsValue, "With --describe or --list: the state, or groups in it."},
    {"timeout", KafkaOption::kValue, "Accepted."},
    {"to-current", KafkaOption::kNothing, "Reset to where the group is."},
    {"to-datetime", KafkaOption::kValue, "Reset to a time. Format: 'YYYY-MM-DDThh:mm:ss.sss'."},
    {"to-earliest", KafkaOption::kNothing, "Reset to the earliest offset."},
    {"to-latest", KafkaOption::kNothing, "Reset to the latest offset."},
    {"to-offset", KafkaOption::kValue, "Reset to this offset."},
    {"topic", KafkaOption::kValue, "TOPIC or TOPIC:PARTITION,PARTITION, any number of times."},
    {"type", KafkaOption::kPerhapsValue, "With --list: the type, or groups of it."},
    {"verbose", KafkaOption::kNothing, "With --describe: more of it."},
    {"version", KafkaOption::kNothing, "Display the version."},
}};

constexpr std::array<const char*, 7> kResets{"to-earliest", "to-latest",   "to-current",
                                             "to-offset",   "to-datetime", "by-duration",
                                             "shift-by"};

Result<> check_groups(const KafkaArguments& given) {
  size_t actions = 0;
  for (const char* action : {"list", "describe", "delete", "reset-offsets", "delete-offsets"})
    if (given.has(action)) ++actions;
  if (actions != 1)
    return fail(Errc::kInvalid,
                "Command must include exactly one action: --list, --describe, --delete, "
                "--reset-offsets, --delete-offsets");
  const bool some_groups = given.has("group") || given.has("all-groups");
  for (const char* action : {"describe", "delete", "reset-offsets"})
    if (given.has(action) && !some_groups)
      return fail(
          Errc::kInvalid,
          fmt::format("Option [{}] takes one of these options: [group], [all-groups]", action));
  if (given.has("delete-offsets") && !(given.has("group") && given.has("topic")))
    return fail(Errc::kInvalid,
                "Option [delete-offsets] takes the following options: [group], [topic]");
  if (!given.has("reset-offsets")) return {};
  if (!given.has("topic") && !given.has("all-topics"))
    return fail(Errc::kInvalid,
                "One of the reset scopes should be defined: --all-topics, --topic.");
  const auto scenarios = std::count_if(kResets.begin(), kResets.end(),
                                       [&](const char* name) { return given.has(name); });
  if (scenarios != 1)
    return fail(Errc::kInvalid,
                "Exactly one of --to-earliest, --to-latest, --to-current, --to-offset, "
                "--to-datetime, --by-duration and --shift-by says where to");
  return {};
}

/// Rows under a heading, each column as wide as Kafka's tool has it: `least`, or its longest text.
class Columns {
 public:
  explicit Columns(std::vector<std::pair<std::string, size_t>> columns)
      : columns_(std::move(columns)) {}
  void add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
  std::string text() const {
    std::vector<size_t> width;
    for (size_t i = 0; i < columns_.size(); ++i) {
      width.push_back(columns_[i].second);
      if (width[i] > 0)
        for (const auto& row : rows_) width[i] = std::max(width[i], row[i].size());
    }
    std::string out;
    const auto line = [&](const auto& cell) {
      for (size_t i = 0; i < columns_.size(); ++i)
        out += fmt::format("{}{:<{}}", i == 0 ? "" : " ", cell(i), width[i]);
      out += "\n";
    };
    line([&](size_t i) { return columns_[i].first; });
    for (const auto& row : rows_) line([&](size_t i) { return row[i]; });
    return out;
  }

 private:
  std::vector<std::pair<std::string, size_t>> columns_;  ///< Width 0: the last, as long as it is.
  std::vector<std::vector<std::string>> rows_;
};

/// "Empty" for "empty": states and types as Kafka's tool shows them.
std::string capitalized(std::string text) {
  if (!text.empty() && text[0] >= 'a' && text[0] <= 'z')
    text[0] = static_cast<char>(text[0] - 'a' + 'A');
  return text;
}

/// Whether `value` is among those between commas, in whatever case; none named: it is.
bool among(const std::string& filter, const std::string& value) {
  return filter.empty() || ("," + lower_case(filter) + ",").contains("," + lower_case(value) + ",");
}

Result<> list_groups(Task& task, Session& session, client::Cluster& cluster,
                     const KafkaArguments& given, Instant deadline) {
  std::vector<client::GroupListing> groups;
  size_t longest = 15;
  for (client::GroupListing& g : TRY(client::GroupAdmin(cluster).list(task, deadline))) {
    if (!among(given.get("state"), g.state) || !among(given.get("type"), g.type)) continue;
    longest = std::max(longest, g.group.size());
    groups.push_back(std::move(g));
  }
  if (!given.has("state") && !given.has("type")) {
    std::string names;
    for (const auto& g : groups) names += g.group + "\n";
    return session.out.raw(task, names.empty() ? "\n" : names);
  }
  std::vector<std::pair<std::string, size_t>> heading{{"GROUP", longest + 10}};
  if (given.has("type")) heading.emplace_back("TYPE", 20);
  if (given.has("state")) heading.emplace_back("STATE", 20);
  Columns columns(heading);
  for (const auto& g : groups) {
    std::vector<std::string> row{g.group};
    if (given.has("type")) row.push_back(capitalized(g.type));
    if (given.has("state")) row.push_back(capitalized(g.state));
    columns.add(std::move(row));
  }
  return session.out.raw(task, columns.text());
}

std::string number_or_dash(Offset offset) {
  return offset == kNoOffset ? "-" : std::to_string(offset.value);
}

/// "orders:0,1 payments:2"... as Kafka's tool has it: "orders:0,1, payments:2".
std::string assignment_text(std::vector<client::TopicPartition> partitions) {
  std::sort(partitions.begin(), partitions.end());
  std::string out;
  const std::string* topic = nullptr;
  for (const auto& at : partitions) {
    const bool same = topic != nullptr && *topic == at.topic;
    out += same ? fmt::format(",{}", at.partition)
                : fmt::format("{}{}:{}", out.empty() ? "" : ", ", at.topic, at.partition);
    topic = &at.topic;
  }
  return out.empty() ? "-" : out;
}

Result<std::string> offsets_text(Task& task, client::Cluster& cluster, const std::string& name,
                                 const client::GroupDescription& group, bool verbose,
                                 Instant deadline) {
  client::Admin admin(cluster);
  std::map<client::TopicPartition, const client::GroupDescription::Member*> owners;
  for (const auto& m : group.members)
    for (const auto& at : m.partitions) owners[at] = &m;
  const auto committed = TRY(client::GroupAdmin(cluster).committed(task, name, deadline));
  for (const auto& [at, offset] : committed) owners.emplace(at, nullptr);
  std::vector<std::pair<std::string, size_t>> heading{
      {"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}};
  if (verbose) heading.emplace_back("LEADER-EPOCH", 15);
  for (const char* column : {"CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST"})
    heading.emplace_back(column, 15);
  heading.emplace_back("CLIENT-ID", 0);
  Columns columns(heading);
  for (const auto& [at, owner] : owners) {
    const auto range = admin.offsets(task, at, deadline);
    if (!range && range.error().code == Errc::kCancelled) return std::unexpected(range.error());
    const auto found = committed.find(at);
    const Offset read = found == committed.end() ? kNoOffset : found->second.offset;
    std::vector<std::string> row{name, at.topic, std::to_string(at.partition)};
    if (verbose) row.emplace_back("-");
    row.push_back(number_or_dash(read));
    row.push_back(range ? number_or_dash(range->end) : "-");
    row.push_back(range && read != kNoOffset ? std::to_string(range->end - read) : "-");
    row.push_back(owner == nullptr ? "-" : owner->id);
    row.push_back(owner == nullptr ? "-" : owner->host);
    row.push_back(owner == nullptr ? "-" : owner->client);
    columns.add(std::move(row));
  }
  return owners.empty() ? std::string() : "\n" + columns.text();
}

std::string members_text(const std::string& name, const client::GroupDescription& group,
                         bool verbose) {
  std::vector<std::pair<std::string, size_t>> heading{
      {"GROUP", 15}, {"CONSUMER-ID", 15}, {"HOST", 15}, {"CLIENT-ID", 15}, {"#PARTITIONS", 15}};
  if (verbose) {
    heading.emplace_back("CURRENT-EPOCH", 15);
    heading.emplace_back("CURRENT-ASSIGNMENT", 20);
    heading.emplace_back("TARGET-EPOCH", 15);
    heading.emplace_back("TARGET-ASSIGNMENT", 20);
  }
  Columns columns(heading);
  for (const auto& m : group.members) {
    std::vector<std::string> row{name, m.id, m.host, m.client, std::to_string(m.partitions.size())};
    if (verbose) {
      const bool classic = m.epoch < 0;
      row.push_back(classic ? "-" : std::to_string(m.epoch));
      row.push_back(assignment_text(m.partitions));
      row.push_back(classic ? "-" : std::to_string(group.assignment_epoch));
      row.push_back(assignment_text(m.target));
    }
    columns.add(std::move(row));
  }
  return "\n" + columns.text();
}

std::string state_text(const client::Cluster& cluster, const std::string& name,
                       const client::GroupDescription& group, bool verbose) {
  std::vector<std::pair<std::string, size_t>> heading{
      {"GROUP", 15}, {"COORDINATOR (ID)", 25}, {"ASSIGNMENT-STRATEGY", 20}, {"STATE", 20}};
  if (verbose) {
    heading.emplace_back("GROUP-EPOCH", 15);
    heading.emplace_back("TARGET-ASSIGNMENT-EPOCH", 25);
  }
  heading.emplace_back("#MEMBERS", 0);
  Columns columns(heading);
  const auto broker = cluster.brokers().find(group.coordinator);
  std::vector<std::string> row{
      name,
      fmt::format("{}  ({})", broker == cluster.brokers().end() ? "-" : broker->second.at.text(),
                  group.coordinator.value),
      group.protocol.empty() ? "-" : group.protocol, capitalized(group.state)};
  if (verbose) {
    row.push_back(group.epoch < 0 ? "-" : std::to_string(group.epoch));
    row.push_back(group.assignment_epoch < 0 ? "-" : std::to_string(group.assignment_epoch));
  }
  row.push_back(std::to_string(group.members.size()));
  columns.add(std::move(row));
  return "\n" + columns.text();
}

Result<std::vector<std::string>> groups_for(Task& task, client::Cluster& cluster,
                                            const KafkaArguments& given, Instant deadline) {
  if (!given.has("all-groups")) return given.all("group");
  std::vector<std::string> names;
  for (const auto& g : TRY(client::GroupAdmin(cluster).list(task, deadline)))
    names.push_back(g.group);
  return names;
}

Result<> describe_groups(Task& task, Session& session, client::Cluster& cluster,
                         const KafkaArguments& given, Instant deadline) {
  const bool verbose = given.has("verbose");
  for (const std::string& name : TRY(groups_for(task, cluster, given, deadline))) {
    const auto group = client::GroupAdmin(cluster).describe(task, name, deadline);
    if (!group && group.error().code == Errc::kNotFound)
      return session.out.raw(
          task, fmt::format("\nError: Executing consumer group command failed due to "
                            "org.apache.kafka.common.errors.GroupIdNotFoundException: Group {} "
                            "not found.\n",
                            name));
    if (!group) return std::unexpected(group.error());
    if (group->members.empty())
      TRY(session.out.note(task,
                           fmt::format("\nConsumer group '{}' has no active members.", name)));
    const std::string text =
        given.has("members") ? members_text(name, *group, verbose)
        : given.has("state") ? state_text(cluster, name, *group, verbose)
                             : TRY(offsets_text(task, cluster, name, *group, verbose, deadline));
    TRY(session.out.raw(task, text));
  }
  return {};
}

/// "orders:0,2" as partitions of that topic; without a colon all of them.
Result<std::vector<client::TopicPartition>> partitions_for(Task& task, client::Cluster& cluster,
                                                           const std::string& text,
                                                           Instant deadline) {
  const size_t colon = std::min(text.find(':'), text.size());
  const std::string name = text.substr(0, colon);
  std::vector<client::TopicPartition> out;
  if (colon == text.size()) {
    const client::TopicView topic = TRY(cluster.topic(task, name, deadline));
    for (const auto& p : topic.partitions) out.push_back({name, p.index});
    return out;
  }
  for (size_t at = colon + 1; at <= text.size();) {
    const size_t end = std::min(text.find(',', at), text.size());
    int32_t partition = 0;
    const auto [last, error] = std::from_chars(text.data() + at, text.data() + end, partition);
    if (error != std::errc() || last != text.data() + end)
      return fail(Errc::kInvalid, fmt::format("Invalid topic and partitions '{}'", text));
    out.push_back({name, partition});
    at = end + 1;
  }
  return out;
}

/// "P1DT2H30M5S" as a time before now.
std::optional<Duration> java_duration(std::string_view text) {
  if (!text.starts_with('P')) return std::nullopt;
  text.remove_prefix(1);
  int64_t seconds = 0;
  while (!text.empty()) {
    if (text.front() == 'T') {
      text.remove_prefix(1);
      continue;
    }
    const size_t unit = text.find_first_not_of("0123456789");
    if (unit == std::string_view::npos || unit == 0) return std::nullopt;
    std::string span(text.substr(0, unit + 1));
    span.back() = static_cast<char>(span.back() - 'A' + 'a');
    const auto part = parse_span(span);
    if (!part) return std::nullopt;
    seconds += part->ms() / 1000;
    text.remove_prefix(unit + 1);
  }
  return Duration::from_ms(seconds * 1000);
}

Result<Place> place_for_reset(Session& session, const KafkaArguments& given) {
  if (given.has("to-earliest")) return Place{Place::kStart, 0};
  if (given.has("to-offset")) return Place{Place::kOffset, TRY(given.number("to-offset", 0))};
  if (given.has("to-datetime"))
    return Place{Place::kTime,
                 TRY(parse_time(given.get("to-datetime"), session.host, Zone::kUtc)).ms};
  if (given.has("by-duration")) {
    const auto span = java_duration(given.get("by-duration"));
    if (!span)
      return fail(Errc::kInvalid,
                  fmt::format("Text cannot be parsed to a Duration: {}", given.get("by-duration")));
    return Place{Place::kTime, session.runtime.wall_now().ms - span->ms()};
  }
  return Place{Place::kEnd, 0};
}

Result<> reset_group(Task& task, Session& session, client::Cluster& cluster,
                     const KafkaArguments& given, const std::string& name, Columns& columns,
                     std::string& csv, Instant deadline) {
  client::GroupAdmin groups(cluster);
  client::Admin admin(cluster);
  const auto group = groups.describe(task, name, deadline);
  if (!group && group.error().code != Errc::kNotFound) return std::unexpected(group.error());
  if (group && !group->members.empty())
    return session.out.raw(task, fmt::format("\nError: Assignments can only be reset if the group "
                                             "'{}' is inactive, but the current state is {}.\n",
                                             name, capitalized(group->state)));
  const auto committed = TRY(groups.committed(task, name, deadline));
  std::vector<client::TopicPartition> wanted;
  for (const std::string& topic : given.all("topic"))
    for (auto& at : TRY(partitions_for(task, cluster, topic, deadline)))
      wanted.push_back(std::move(at));
  if (given.has("all-topics"))
    for (const auto& [at, offset] : committed) wanted.push_back(at);
  const Place place = TRY(place_for_reset(session, given));
  std::map<client::TopicPartition, Offset> offsets;
  for (const auto& at : wanted) {
    Place to = place;
    if (given.has("to-current") || given.has("shift-by")) {
      const auto now = committed.find(at);
      if (now == committed.end() && given.has("shift-by"))
        return fail(Errc::kInvalid, fmt::format("Cannot shift offset for partition {} since there "
                                                "is no current committed offset",
                                                at.text()));
      const int64_t by = TRY(given.number("shift-by", 0));
      if (now != committed.end())
        to = {Place::kOffset, std::max<int64_t>(now->second.offset.value + by, 0)};
    }
    const Offset there = TRY(find_place(task, admin, at, to, deadline)).offset;
    offsets[at] = there;
    columns.add({name, at.topic, std::to_string(at.partition), std::to_string(there.value)});
    csv += fmt::format("{},{},{}\n", at.topic, at.partition, there.value);
  }
  if (given.has("execute") && !given.has("dry-run") && !offsets.empty())
    return groups.set_offsets(task, name, offsets, deadline);
  return {};
}

Result<> reset_offsets(Task& task, Session& session, client::Cluster& cluster,
                       const KafkaArguments& given, Instant deadline) {
  Columns columns({{"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}, {"NEW-OFFSET", 0}});
  std::string csv;
  if (!given.has("execute") && !given.has("dry-run"))
    TRY(session.out.note(task,
                         "WARN: No action will be performed as the --execute option is missing."));
  for (const std::string& name : TRY(groups_for(task, cluster, given, deadline)))
    TRY(reset_group(task, session, cluster, given, name, columns, csv, deadline));
  return session.out.raw(task, given.has("export") ? csv + "\n" : "\n" + columns.text());
}

Result<> delete_offsets(Task& task, Session& session, client::Cluster& cluster,
                        const KafkaArguments& given, Instant deadline) {
  std::vector<client::TopicPartition> wanted;
  for (const std::string& topic : given.all("topic"))
    for (auto& at : TRY(partitions_for(task, cluster, topic, deadline)))
      wanted.push_back(std::move(at));
  const std::string name = given.get("group");
  const auto outcomes =
      TRY(client::GroupAdmin(cluster).forget_offsets(task, name, wanted, deadline));
  Columns columns({{"TOPIC", 15}, {"PARTITION", 10}, {"STATUS", 15}});
  bool all_well = true;
  for (const auto& [at, error] : outcomes) {
    all_well = all_well && !error;
    columns.add({at.topic, std::to_string(at.partition),
                 error ? "Error: " + error->message : "Successful"});
  }
  return session.out.raw(
      task, fmt::format("{} {}.\n\n{}",
                        all_well ? "Request succeeded for deleting offsets from group"
                                 : "Encountered some partition-level error when deleting offsets "
                                   "from group",
                        name, columns.text()));
}

Result<> delete_groups(Task& task, Session& session, client::Cluster& cluster,
                       const KafkaArguments& given, Instant deadline) {
  std::string removed;
  std::string failed;
  for (const std::string& name : TRY(groups_for(task, cluster, given, deadline))) {
    const Result<> done = client::GroupAdmin(cluster).remove(task, name, deadline);
    if (done) {
      removed += fmt::format("{}'{}'", removed.empty() ? "" : ", ", name);
      continue;
    }
    if (done.error().code == Errc::kCancelled) return done;
    const std::string why =
        done.error().code == Errc::kNotFound
            ? "org.apache.kafka.common.errors.GroupIdNotFoundException: The group id does not "
              "exist."
        : done.error().code == Errc::kBusy
            ? "org.apache.kafka.common.errors.GroupNotEmptyException: The group is not empty."
            : done.error().message;
    failed += fmt::format("* Group '{}' could not be deleted due to: {}\n", name, why);
  }
  if (failed.empty())
    return session.out.raw(
        task, fmt::format("Deletion of requested consumer groups ({}) was successful.\n", removed));
  std::string text = "\nError: Deletion of some consumer groups failed:\n" + failed;
  if (!removed.empty())
    text += fmt::format("\nThese consumer groups were deleted successfully: {}\n", removed);
  return session.out.raw(task, text);
}

Result<ExitCode> run_consumer_groups(Task& task, Session& session, const KafkaArguments& given) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        TRY(cluster.refresh(task, {}, deadline));
        const Result<> done =
            given.has("list")            ? list_groups(task, session, cluster, given, deadline)
            : given.has("describe")      ? describe_groups(task, session, cluster, given, deadline)
            : given.has("delete")        ? delete_groups(task, session, cluster, given, deadline)
            : given.has("reset-offsets") ? reset_offsets(task, session, cluster, given, deadline)
                                         : delete_offsets(task, session, cluster, given, deadline);
        if (done) return ExitCode::kOk;
        if (done.error().code == Errc::kCancelled) return std::unexpected(done.error());
        TRY(session.out.raw(task,
                            fmt::format("\nError: Executing consumer group command failed due to "
                                        "{}\n",
                                        said_by_broker(done.error()))));
        return ExitCode::kFailed;
      });
}

}  // namespace

const KafkaTool& kafka_consumer_groups_tool() {
  static const KafkaTool tool{
      "kafka-consumer-groups",
      "This tool helps to list all consumer groups, describe a consumer group, delete consumer "
      "group info, or reset consumer group offsets.",
      kGroupsOptions, &check_groups, &run_consumer_groups};
  return tool;
}

}  // namespace taffrail::cli
