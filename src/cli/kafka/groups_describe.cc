// kafka-consumer-groups --describe.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/text/strings.h"
#include "cli/kafka/groups.h"
#include "client/admin/admin.h"

namespace taffrail::cli {
namespace {

using DescribedMember = client::GroupDescription::Member;

std::string number_or_dash(int64_t number) { return number < 0 ? "-" : std::to_string(number); }

/// "orders:0,1;payments:2".
std::string assignment_text(std::vector<client::TopicPartition> partitions) {
  std::sort(partitions.begin(), partitions.end());
  std::string out;
  const std::string* topic = nullptr;
  for (const auto& at : partitions) {
    const bool same = topic != nullptr && *topic == at.topic;
    out += same ? fmt::format(",{}", at.partition)
                : fmt::format("{}{}:{}", out.empty() ? "" : ";", at.topic, at.partition);
    topic = &at.topic;
  }
  return out.empty() ? "-" : out;
}

Result<std::string> offsets_text(Task& task, const ToolRun& run, const std::string& name,
                                 const client::GroupDescription& group) {
  const bool verbose = run.given.has("verbose");
  const auto committed = TRY(client::GroupAdmin(run.cluster).committed(task, name, run.deadline()));
  // Members with more partitions come first, and partitions without an owner last.
  std::vector<DescribedMember> owners = group.members;
  std::ranges::stable_sort(owners, std::greater(), [](auto& m) { return m.partitions.size(); });
  std::set<client::TopicPartition> unowned;
  for (const auto& [at, offset] : committed) unowned.insert(at);
  for (const DescribedMember& owner : owners)
    for (const auto& at : owner.partitions) unowned.erase(at);
  owners.push_back({"-", std::nullopt, "-", "-", {unowned.begin(), unowned.end()}});

  std::vector<Columns::Column> heading{{"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}};
  if (verbose) heading.push_back({"LEADER-EPOCH", 15});
  for (const char* column : {"CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST"})
    heading.push_back({column, 15});
  heading.push_back({"CLIENT-ID", 0});
  Columns columns(heading);
  bool any = false;
  // Partitions without a leader share one long wait.
  const Instant shared = run.deadline();
  for (DescribedMember& owner : owners) {
    std::ranges::sort(owner.partitions);
    for (const auto& at : owner.partitions) {
      const auto end = client::Admin(run.cluster)
                           .find_offset(task, at, protocol::ListOffsetsTimestamp::kLatest,
                                        std::max(shared, run.session.runtime.now() + 1_s));
      if (!end && end.error().code == Errc::kCancelled) return std::unexpected(end.error());
      const auto found = committed.find(at);
      const client::CommittedOffset read =
          found == committed.end() ? client::CommittedOffset{kNoOffset, ""} : found->second;
      std::vector<std::string> row{name, at.topic, std::to_string(at.partition)};
      if (verbose) row.push_back(number_or_dash(read.leader_epoch));
      row.insert(row.end(),
                 {number_or_dash(read.offset.value), number_or_dash(end ? end->value : -1),
                  end && read.offset != kNoOffset ? std::to_string(*end - read.offset) : "-",
                  owner.id, owner.host, owner.client});
      columns.add(std::move(row));
      any = true;
    }
  }
  return any ? "\n" + columns.text() : std::string();
}

std::string members_text(const std::string& name, const client::GroupDescription& group,
                         bool verbose) {
  const auto& members = group.members;
  const bool instances =
      std::ranges::any_of(members, [](auto& m) { return m.instance.has_value(); });
  const bool mixed =
      std::ranges::any_of(members, [&](auto& m) { return m.upgraded != members.front().upgraded; });
  std::vector<Columns::Column> heading{{"GROUP", 15}, {"CONSUMER-ID", 15}};
  if (instances) heading.push_back({"GROUP-INSTANCE-ID", 17});
  // Without the verbose columns Kafka's lines end with a blank.
  heading.insert(heading.end(),
                 {{"HOST", 15}, {"CLIENT-ID", 15}, {"#PARTITIONS", verbose ? 15u : 16u}});
  if (verbose)
    heading.insert(heading.end(), {{"CURRENT-EPOCH", 15},
                                   {"CURRENT-ASSIGNMENT", 20},
                                   {"TARGET-EPOCH", 15},
                                   {"TARGET-ASSIGNMENT", 20}});
  if (verbose && mixed) heading.push_back({"UPGRADED", 0});
  Columns columns(heading);
  for (const DescribedMember& m : members) {
    std::vector<std::string> row{name, m.id};
    if (instances) row.push_back(m.instance.value_or(""));
    row.insert(row.end(), {m.host, m.client, std::to_string(m.partitions.size())});
    if (verbose)
      row.insert(row.end(), {number_or_dash(m.epoch), assignment_text(m.partitions),
                             number_or_dash(group.assignment_epoch), assignment_text(m.target)});
    if (verbose && mixed) row.emplace_back(m.upgraded ? "true" : "false");
    columns.add(std::move(row));
  }
  return "\n" + columns.text();
}

std::string state_text(const client::Cluster& cluster, const std::string& name,
                       const client::GroupDescription& group, bool verbose) {
  std::vector<Columns::Column> heading{
      {"GROUP", 15}, {"COORDINATOR (ID)", 25}, {"ASSIGNMENT-STRATEGY", 20}, {"STATE", 20}};
  if (verbose)
    heading.insert(heading.end(), {{"GROUP-EPOCH", 15}, {"TARGET-ASSIGNMENT-EPOCH", 25}});
  heading.push_back({"#MEMBERS", 0});
  Columns columns(heading);
  const auto broker = cluster.brokers().find(group.coordinator);
  std::vector<std::string> row{
      name,
      fmt::format("{}  ({})", broker == cluster.brokers().end() ? "-" : broker->second.at.text(),
                  group.coordinator.value),
      group.protocol.empty() ? "-" : group.protocol, capitalized(group.state)};
  if (verbose)
    row.insert(row.end(), {number_or_dash(group.epoch), number_or_dash(group.assignment_epoch)});
  row.push_back(std::to_string(group.members.size()));
  columns.add(std::move(row));
  return "\n" + columns.text();
}

}  // namespace

Result<> describe_groups(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  const bool verbose = given.has("verbose");
  for (const std::string& name : TRY(groups_for(task, run))) {
    const auto group = client::GroupAdmin(run.cluster).describe(task, name, run.deadline());
    // Kafka's tool knows only consumer groups.
    if (group ? group->type == "share" || group->type == "streams"
              : group.error().code == Errc::kNotFound) {
      TRY(print_group_error(task, run,
                            fmt::format("Executing consumer group command failed due to "
                                        "org.apache.kafka.common.errors.GroupIdNotFoundException: "
                                        "Group {} not found.",
                                        name)));
      continue;
    }
    if (!group) return std::unexpected(group.error());
    const std::string state = lower_case(group->state);
    if (state != "stable")
      TRY(run.session.out.note(
          task,
          state == "empty"
              ? fmt::format("\nConsumer group '{}' has no active members.", printable(name))
              : fmt::format("\nWarning: Consumer group '{}' is rebalancing.", printable(name))));
    TRY(run.print(task, given.has("members") ? members_text(name, *group, verbose)
                        : given.has("state") ? state_text(run.cluster, name, *group, verbose)
                                             : TRY(offsets_text(task, run, name, *group))));
  }
  return {};
}

}  // namespace taffrail::cli
