#include "admin/group_lag.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"

namespace taffrail::admin {
namespace {

using client::GroupAdmin;
using client::GroupDescription;
using client::GroupListing;
using client::GroupOffsetMap;

constexpr size_t kGroupsPerRequest = 500;
constexpr size_t kLagPartitionsMax = 100'000;

bool is_assigned_any(const GroupDescription& group, const std::set<std::string>& topics) {
  for (const auto& member : group.members)
    for (const client::TopicPartition& at : member.partitions)
      if (topics.contains(at.topic)) return true;
  return false;
}

std::vector<PartitionLag> partitions_of_group(const Result<GroupDescription>& group,
                                              const GroupOffsetMap& offsets,
                                              const std::set<std::string>& topics) {
  std::map<client::TopicPartition, PartitionLag> all;
  for (const auto& [at, committed] : offsets) {
    PartitionLag& partition = all[at];
    partition.committed = committed.offset;
    partition.commit_age_ms = committed.age_ms;
  }
  if (group) {
    for (const auto& member : group->members)
      for (const auto& at : member.partitions) all[at].member = member.id;
    for (const auto& member : group->members)
      for (const auto& at : member.target) all[at].is_moving = all[at].member != member.id;
  }
  std::vector<PartitionLag> partitions;
  for (auto& [at, partition] : all) {
    if (!topics.empty() && !topics.contains(at.topic)) continue;
    partition.at = at;
    partitions.push_back(std::move(partition));
  }
  return partitions;
}

// A share group commits no offsets, and several members may read one partition.
std::vector<PartitionLag> partitions_of_queues(client::QueueStates states,
                                               const std::set<std::string>& topics) {
  std::vector<PartitionLag> partitions;
  for (auto& [at, state] : states) {
    if (!topics.empty() && !topics.contains(at.topic)) continue;
    partitions.emplace_back().at = at;
    partitions.back().queue = std::move(state);
  }
  return partitions;
}

// The queues of the groups that `is_share` selects, by their place in `names`. Without
// such groups no request is sent.
Result<std::map<size_t, Result<client::QueueStates>>> queues_among(
    Task& task, Inquiry& inquiry, BrokerId broker, const std::vector<std::string>& names,
    const std::function<bool(size_t)>& is_share) {
  std::map<size_t, Result<client::QueueStates>> queues;
  std::vector<std::string> shared;
  for (size_t i = 0; i < names.size(); ++i) {
    if (!is_share(i)) continue;
    queues[i];
    shared.push_back(names[i]);
  }
  if (shared.empty()) return queues;
  auto states = TRY(client::QueueAdmin(inquiry.cluster())
                        .states_at(task, broker, shared, inquiry.request_deadline()));
  for (size_t next = 0; auto& [i, own] : queues) own = std::move(states[next++]);
  return queues;
}

}  // namespace

std::map<size_t, Error> ask_coordinators(
    Task& task, Inquiry& inquiry, const std::vector<GroupListing>& groups,
    const std::function<Result<>(Task&, BrokerId, std::span<const size_t>)>& ask) {
  std::map<BrokerId, std::vector<size_t>> indexes;
  for (size_t i = 0; i < groups.size(); ++i) indexes[groups[i].coordinator].push_back(i);
  std::map<BrokerId, std::span<const size_t>> left(indexes.begin(), indexes.end());
  const auto errors =
      inquiry.ask(task, brokers_in(left), [&](Task& inner, BrokerId broker) -> Result<> {
        for (std::span<const size_t>& own = left.at(broker); !own.empty();) {
          const auto some = own.first(std::min(own.size(), kGroupsPerRequest));
          TRY(ask(inner, broker, some));
          own = own.subspan(some.size());
        }
        return {};
      });
  std::map<size_t, Error> failed;
  for (const auto& [broker, error] : errors)
    for (const size_t index : left.at(broker)) failed.emplace(index, error);
  return failed;
}

std::vector<std::string> group_names(const std::vector<GroupListing>& groups,
                                     std::span<const size_t> indexes) {
  std::vector<std::string> names;
  for (const size_t index : indexes) names.push_back(groups[index].group);
  return names;
}

Offset PartitionLag::position() const {
  if (queue && *queue) return std::max((*queue)->start, log->begin);
  return std::max(committed.value_or(kNoOffset), log->begin);
}

std::optional<int64_t> PartitionLag::lag() const {
  if (queue) return *queue ? (*queue)->lag : std::nullopt;
  if (!log) return std::nullopt;
  return std::max<int64_t>(log->end - position(), 0);
}

std::string PartitionLag::why_unknown() const {
  if (lag_ms) return "";
  if (queue && !*queue) return fmt::format("The queue is unknown: {}.", queue->error().message);
  if (queue && (*queue)->is_opening)
    return fmt::format("The queue is unknown: {}.", (*queue)->explanation);
  if (queue) return "The age of the oldest unfinished record is unknown.";
  if (!log && log.error().code == Errc::kRefused)
    return fmt::format("The right Describe on topic {} is missing.", at.topic);
  if (!log) return fmt::format("The offsets are unknown: {}.", log.error().message);
  if (unread.state == FirstRecord::kFound) return "The first unread record has no timestamp.";
  return unread.why_unknown;
}

LagTotals totals_of(const GroupLag& group, std::span<const PartitionLag> partitions) {
  if (!group.offsets && group.offsets.error().code == Errc::kRefused)
    return {{},
            {},
            false,
            false,
            fmt::format("The right Describe on group {} is missing.", group.listing.group)};
  if (!group.offsets)
    return {{},
            {},
            false,
            false,
            fmt::format("The committed offsets are unknown: {}.", group.offsets.error().message)};
  LagTotals totals;
  for (const PartitionLag& partition : partitions) {
    const std::optional<int64_t> lag = partition.lag();
    if (lag)
      totals.lag = totals.lag.value_or(0) + std::min(*lag, INT64_MAX - totals.lag.value_or(0));
    if (partition.lag_ms) totals.lag_ms = std::max(totals.lag_ms.value_or(0), *partition.lag_ms);
    totals.is_lag_complete = totals.is_lag_complete && lag;
    totals.is_lag_ms_complete = totals.is_lag_ms_complete && partition.lag_ms;
    if (totals.why_incomplete.empty()) totals.why_incomplete = partition.why_unknown();
  }
  return totals;
}

Result<std::vector<GroupListing>> list_groups(Task& task, Inquiry& inquiry) {
  const std::set<BrokerId> brokers = TRY(inquiry.coordinators(task, kOffsetsTopic, "groups"));
  // A group whose coordinator is moving may be listed twice.
  std::map<std::string, GroupListing> by_name;
  const auto errors = inquiry.ask(task, brokers, [&](Task& inner, BrokerId broker) -> Result<> {
    GroupAdmin admin(inquiry.cluster());
    for (GroupListing& group : TRY(admin.list_at(inner, broker, inquiry.request_deadline())))
      by_name.emplace(group.group, group);
    return {};
  });
  for (const auto& [broker, error] : errors) {
    if (!is_temporary(error)) return std::unexpected(error);
    inquiry.missing.insert(
        fmt::format("The groups of broker {} are missing: {}.", broker.value, error.message));
  }
  std::vector<GroupListing> groups;
  groups.reserve(by_name.size());
  for (auto& [name, group] : by_name) groups.push_back(std::move(group));
  return groups;
}

Result<GroupListing> locate_group(Task& task, Inquiry& inquiry, const std::string& name) {
  Result<BrokerId> coordinator;
  TRY(inquiry.ask_any(task, [&](Task& inner, BrokerId broker) -> Result<> {
    GroupAdmin admin(inquiry.cluster());
    coordinator = TRY(admin.find_at(inner, broker, {name}, inquiry.request_deadline())).front();
    return {};
  }));
  const BrokerId found = TRY(coordinator);
  if (!inquiry.cluster().brokers().contains(found))
    TRY(inquiry.cluster().refresh(task, {}, inquiry.request_deadline()));
  return GroupListing{name, "", "", "", found};
}

std::vector<GroupListing> readers_of(Task& task, Inquiry& inquiry, std::vector<GroupListing> groups,
                                     const std::set<std::string>& topics) {
  GroupAdmin admin(inquiry.cluster());
  std::set<size_t> readers;
  std::map<size_t, Error> unknown;
  const auto examine = [&](Task& inner, BrokerId broker, std::span<const size_t> some) -> Result<> {
    const std::vector<std::string> names = group_names(groups, some);
    const auto offsets = TRY(admin.committed_at(inner, broker, names, inquiry.request_deadline()));
    const auto queues = TRY(queues_among(
        inner, inquiry, broker, names, [&](size_t i) { return groups[some[i]].type == "share"; }));
    std::vector<size_t> active;  // Their members may read without having committed.
    for (size_t i = 0; i < some.size(); ++i) {
      const auto is_wanted = [&](const auto& each) { return topics.contains(each.first.topic); };
      if (const auto own = queues.find(i); own != queues.end()) {
        if (!own->second)
          unknown.emplace(some[i], own->second.error());
        else if (std::ranges::any_of(*own->second, is_wanted))
          readers.insert(some[i]);
        continue;
      }
      if (!offsets[i])
        unknown.emplace(some[i], offsets[i].error());
      else if (std::ranges::any_of(*offsets[i], is_wanted))
        readers.insert(some[i]);
      else if (groups[some[i]].state != "Empty")
        active.push_back(some[i]);
    }
    if (active.empty()) return {};
    const auto described = TRY(
        admin.describe_at(inner, broker, group_names(groups, active), inquiry.request_deadline()));
    for (size_t i = 0; i < active.size(); ++i) {
      if (described[i] && is_assigned_any(*described[i], topics)) readers.insert(active[i]);
      if (!described[i] && is_temporary(described[i].error()))
        unknown.emplace(active[i], described[i].error());
    }
    return {};
  };
  unknown.merge(ask_coordinators(task, inquiry, groups, examine));
  if (!unknown.empty()) {
    const auto& [index, error] = *unknown.begin();
    inquiry.missing.insert(fmt::format(
        "Some groups may be missing, because the topics of {} of them are unknown: {}.",
        unknown.size(),
        error.code == Errc::kRefused
            ? fmt::format("the right Describe on group {} is missing", groups[index].group)
            : error.message));
  }
  std::vector<GroupListing> found;
  for (const size_t index : readers) found.push_back(std::move(groups[index]));
  return found;
}

std::vector<GroupLag> read_groups(Task& task, Inquiry& inquiry, std::vector<GroupListing> groups,
                                  const std::set<std::string>& topics) {
  GroupAdmin admin(inquiry.cluster());
  std::vector<GroupLag> all(groups.size());
  size_t partition_count = 0;
  const auto read = [&](Task& inner, BrokerId broker, std::span<const size_t> some) -> Result<> {
    const std::vector<std::string> names = group_names(groups, some);
    auto described = TRY(admin.describe_at(inner, broker, names, inquiry.request_deadline()));
    const auto offsets = TRY(admin.committed_at(inner, broker, names, inquiry.request_deadline()));
    auto queues = TRY(queues_among(inner, inquiry, broker, names, [&](size_t i) {
      return (described[i] ? described[i]->type : groups[some[i]].type) == "share";
    }));
    for (size_t i = 0; i < some.size(); ++i) {
      GroupLag& group = all[some[i]];
      group.description = std::move(described[i]);
      const bool is_share = queues.contains(i);
      if (is_share ? !queues.at(i) : !offsets[i]) {
        group.offsets = std::unexpected(is_share ? queues.at(i).error() : offsets[i].error());
        continue;
      }
      std::vector<PartitionLag> own =
          is_share ? partitions_of_queues(*std::move(queues.at(i)), topics)
                   : partitions_of_group(group.description, *offsets[i], topics);
      if (partition_count + own.size() > kLagPartitionsMax) {
        group.offsets = fail(Errc::kTooLarge, fmt::format("a report covers at most {} partitions",
                                                          kLagPartitionsMax));
      } else {
        partition_count += own.size();
        group.partitions = std::move(own);
      }
      if ((is_share ? group.partitions.size() : offsets[i]->size()) > 100) give_way(inner);
    }
    return {};
  };
  for (const auto& [index, error] : ask_coordinators(task, inquiry, groups, read)) {
    all[index].description = std::unexpected(error);
    all[index].offsets = std::unexpected(error);
  }
  for (size_t i = 0; i < groups.size(); ++i) all[i].listing = std::move(groups[i]);
  return all;
}

void measure_offsets(Task& task, Inquiry& inquiry, std::span<GroupLag> groups) {
  std::set<client::TopicPartition> wanted;
  for (const GroupLag& group : groups)
    for (const PartitionLag& partition : group.partitions) wanted.insert(partition.at);
  const Result<LogRanges> ranges = inquiry.ranges(task, wanted);
  for (GroupLag& group : groups)
    for (PartitionLag& partition : group.partitions)
      partition.log = ranges ? ranges->at(partition.at) : std::unexpected(ranges.error());
}

void measure_times(Task& task, Inquiry& inquiry, std::span<PartitionLag* const> partitions) {
  std::vector<RecordSearch> searches;
  for (PartitionLag* p : partitions)
    if (p->log && !p->queue) searches.push_back({p->at, *p->log, p->position(), &p->unread});
  find_first_records(task, inquiry, searches);
  const int64_t now_ms = inquiry.cluster().runtime().wall_now().ms;
  for (PartitionLag* p : partitions) {
    if (p->queue && *p->queue && (*p->queue)->counts && (*p->queue)->counts->oldest_age_ms >= 0)
      p->lag_ms = std::max<int64_t>((*p->queue)->counts->oldest_age_ms, 1);
    if (p->queue ? p->lag() == 0 : p->unread.state == FirstRecord::kNone) p->lag_ms = 0;
    // A producer chooses the timestamp, which may lie in the future.
    if (p->unread.state == FirstRecord::kFound && p->unread.timestamp_ms >= 0)
      p->lag_ms = std::max<int64_t>(now_ms - p->unread.timestamp_ms, 1);
  }
}

void measure_times(Task& task, Inquiry& inquiry, std::span<GroupLag> groups) {
  std::vector<std::vector<PartitionLag*>> by_rank;
  for (GroupLag& group : groups) {
    std::multimap<int64_t, PartitionLag*> by_lag;
    for (PartitionLag& p : group.partitions) by_lag.emplace(-p.lag().value_or(0), &p);
    by_rank.resize(std::max(by_rank.size(), by_lag.size()));
    size_t rank = 0;
    for (const auto& [lag, partition] : by_lag) by_rank[rank++].push_back(partition);
  }
  std::vector<PartitionLag*> ordered;
  for (const auto& rank : by_rank) ordered.insert(ordered.end(), rank.begin(), rank.end());
  measure_times(task, inquiry, ordered);
}

}  // namespace taffrail::admin
