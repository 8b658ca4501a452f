#include "admin/offset_reset.h"

#include <fmt/core.h>

#include "client/admin/queue_admin.h"

namespace taffrail::admin {
namespace {

using client::GroupAdmin;
using client::GroupOffsetMap;
using client::TopicPartition;

constexpr Duration kResetRequestTime = 5_s;

// Repeats `attempt` with fresh metadata while it fails for want of a leader.
template <class T>
Result<T> despite_elections(Task& task, client::Cluster& cluster, Instant deadline,
                            const std::function<Result<T>(Inquiry&)>& attempt) {
  return client::retry(task, cluster, client::Repeat::kAtLeastOnce, deadline - 100_ms, [&] {
    Inquiry inquiry(cluster, deadline, kResetRequestTime);
    return attempt(inquiry);
  });
}

Result<LogRanges> complete_ranges(Task& task, Inquiry& inquiry,
                                  const std::set<TopicPartition>& partitions) {
  LogRanges ranges = TRY(inquiry.ranges(task, partitions));
  for (const auto& [at, range] : ranges)
    if (!range) return std::unexpected(range.error());
  return ranges;
}

Result<GroupOffsetMap> offsets_of_stopped_group(Task& task, client::Cluster& cluster,
                                                const std::string& name, bool is_queue,
                                                Instant deadline) {
  GroupAdmin groups(cluster);
  const auto group = groups.describe(task, name, deadline);
  if (!group && group.error().code != Errc::kNotFound) return std::unexpected(group.error());
  if (group && group->type == "share" && !is_queue)
    return fail(Errc::kInvalid,
                fmt::format("{} is a share group, which has no committed offsets; `taffrail queue "
                            "seek` changes its position",
                            name));
  // The coordinator itself refuses to reset a queue that has members.
  if (group && !group->members.empty() && !is_queue)
    return fail(
        Errc::kBusy, Cause::kGroupHasMembers,
        fmt::format("group {} has active members; stop them before you change its offsets", name));
  if (!is_queue) return groups.committed(task, name, deadline);
  GroupOffsetMap starts;
  for (const auto& [at, state] : TRY(client::QueueAdmin(cluster).states(task, name, deadline)))
    starts[at].offset = state ? state->start : kNoOffset;
  return starts;
}

// `source` has the offsets that a shift starts from, or that are copied.
Result<std::set<TopicPartition>> partitions_to_reset(Task& task, Inquiry& inquiry,
                                                     const ResetRequest& request,
                                                     const GroupOffsetMap& source) {
  std::set<std::string> names;
  for (const auto& [name, indexes] : request.topics) names.insert(name);
  TRY(inquiry.load_topics(task, names));
  std::set<TopicPartition> wanted;
  for (const auto& [name, indexes] : request.topics) {
    const client::TopicView* topic = TRY(inquiry.topic(name));
    for (const int32_t index : indexes) {
      if (index < 0 || std::cmp_greater_equal(index, topic->partitions.size()))
        return fail(Errc::kNotFound, Cause::kUnknownPartition,
                    fmt::format("topic {} has no partition {}", name, index));
      wanted.insert({name, index});
    }
    if (indexes.empty())
      for (const client::PartitionView& p : topic->partitions) wanted.insert({name, p.index});
  }
  if (request.topics.empty())
    for (const auto& [at, offset] : source) wanted.insert(at);
  if (!request.like_group.empty())
    std::erase_if(wanted, [&](const TopicPartition& at) { return !source.contains(at); });
  return wanted;
}

Result<Place> place_of_reset(const ResetRequest& request, const TopicPartition& at,
                             const GroupOffsetMap& source) {
  if (!request.shift && request.like_group.empty()) return request.to;
  const auto found = source.find(at);
  if (found == source.end())
    return fail(Errc::kInvalid,
                fmt::format("partition {} has no committed offset to shift", at.text()));
  const int64_t from = std::max<int64_t>(found->second.offset.value, 0);
  return Place{Place::kOffset, from + std::min(request.shift.value_or(0), INT64_MAX - from)};
}

std::optional<Offset> committed_in(const GroupOffsetMap& offsets, const TopicPartition& at) {
  const auto found = offsets.find(at);
  return found == offsets.end() ? std::nullopt : std::optional(found->second.offset);
}

}  // namespace

Result<std::vector<OffsetChange>> plan_reset(Task& task, client::Cluster& cluster,
                                             const ResetRequest& request, Instant deadline) {
  const GroupOffsetMap committed =
      TRY(offsets_of_stopped_group(task, cluster, request.group, request.is_queue, deadline));
  GroupOffsetMap other;
  if (!request.like_group.empty()) {
    other = TRY(GroupAdmin(cluster).committed(task, request.like_group, deadline));
    if (other.empty())
      return fail(Errc::kNotFound, Cause::kUnknownGroup,
                  fmt::format("group {} has no committed offsets", request.like_group));
  }
  const GroupOffsetMap& source = request.like_group.empty() ? committed : other;
  using Changes = std::vector<OffsetChange>;
  return despite_elections<Changes>(
      task, cluster, deadline, [&](Inquiry& inquiry) -> Result<Changes> {
        const auto wanted = TRY(partitions_to_reset(task, inquiry, request, source));
        // The ends come before the times, so that a record which arrives in between is not skipped.
        const LogRanges ranges = TRY(complete_ranges(task, inquiry, wanted));
        std::map<TopicPartition, Offset> at_time;
        if (request.to.kind == Place::kTime)
          at_time = TRY(inquiry.offsets_at(task, ranges, WallTime{request.to.value}));
        Changes changes;
        for (const auto& [at, log] : ranges) {
          const Place place = TRY(place_of_reset(request, at, source));
          const Offset to = offset_of(place, log->begin, log->end, at_time[at]);
          changes.push_back({at, *log, committed_in(committed, at), to});
          if (place.kind == Place::kOffset && to.value != place.value)
            changes.back().asked = Offset(place.value);
        }
        return changes;
      });
}

Result<> apply_reset(Task& task, client::Cluster& cluster, const std::string& group,
                     const std::vector<OffsetChange>& changes, Instant deadline) {
  std::set<TopicPartition> partitions;
  for (const OffsetChange& change : changes) partitions.insert(change.at);
  const LogRanges ranges =
      TRY(despite_elections<LogRanges>(task, cluster, deadline, [&](Inquiry& inquiry) {
        return complete_ranges(task, inquiry, partitions);
      }));
  const GroupOffsetMap committed =
      TRY(offsets_of_stopped_group(task, cluster, group, /*is_queue=*/false, deadline));
  const auto text = [](std::optional<Offset> offset) {
    return offset ? std::to_string(offset->value) : "none";
  };
  std::map<TopicPartition, Offset> offsets;
  std::map<std::string, TopicId> topic_ids;
  for (const OffsetChange& change : changes) {
    const LogRange& log = *ranges.at(change.at);
    if (log.topic_id != change.log.topic_id)
      return fail(Errc::kFenced,
                  fmt::format("topic {} has been deleted and created again", change.at.topic));
    if (const auto now = committed_in(committed, change.at); now != change.from)
      return fail(Errc::kFenced, fmt::format("the offset of partition {} has moved from {} to {}",
                                             change.at.text(), text(change.from), text(now)));
    if (change.to < log.begin || change.to > log.end)
      return fail(
          Errc::kFenced,
          fmt::format("offset {} is outside partition {}, which now has the offsets {} to {}",
                      change.to.value, change.at.text(), log.begin.value, log.end.value));
    offsets[change.at] = change.to;
    topic_ids[change.at.topic] = log.topic_id;
  }
  return GroupAdmin(cluster).set_offsets(task, group, offsets, deadline, topic_ids);
}

}  // namespace taffrail::admin
