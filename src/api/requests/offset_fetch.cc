// OffsetFetch: how far groups have read.
#include "protocol/messages/offset_fetch.h"

#include <algorithm>
#include <map>

#include "api/routing/groups.h"
#include "api/routing/repeated_topics.h"
#include "api/tier/restoring.h"
#include "api/topic_checks.h"
#include "protocol/messages/commit_age.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::OffsetFetchRequest;
using protocol::OffsetFetchResponse;

namespace {

/// What is asked about one group, and the places of the answer.
struct FetchCall {
  OffsetFetchRequest::Group asked;
  Asked<group::Answer> answer;                          ///< Null: no coordinator here.
  std::shared_ptr<TopicChecks::Round> round = nullptr;  ///< Null: no topic is being checked.
  std::set<TopicId> presumed = {};  ///< If one of these is deleted, the client has to ask again.
  bool awaits_restore = false;
};

// Before v2 an answer has no place for an error of the group. What is not named in it was never
// committed, as clients read it, and they would begin from the start or the end of the log.
void fail_each(const std::vector<OffsetFetchRequest::Group::Topic>& topics, ErrorCode why,
               OffsetFetchResponse::Group& out) {
  for (const auto& topic : topics) {
    auto& topic_out = out.topics.emplace_back();
    topic_out.name = topic.name;
    for (const int32_t index : topic.partition_indexes) {
      auto& partition = topic_out.partitions.emplace_back();
      partition.partition_index = index;
      partition.committed_offset = kNoOffset;
      partition.error_code = why;
    }
  }
}

void leave_out(FetchCall& call, const std::function<bool(const group::FetchReply::Item&)>& which) {
  auto& items = std::get<group::FetchReply>(call.answer->answer).items;
  if (!call.asked.topics) std::erase_if(items, which);
  for (group::FetchReply::Item& item : items)
    if (which(item)) item.value.reset();
}

// Whether the offset was committed for a topic that this shard does not know.
bool is_of_unknown_topic(BrokerContext& broker, const group::FetchReply::Item& item) {
  return item.value && !item.value->topic_id.is_zero() &&
         broker.controller().image().find_topic(item.value->topic_id) == nullptr;
}

// Such a topic may be newer than this shard's metadata, and a consumer that is told of no offset
// skips records. So the offset is left out only once the metadata is confirmed as current.
void drop_offsets_of_deleted_topics(Task& task, BrokerContext& broker, Clearances& clearances,
                                    FetchCall& call) {
  auto& reply = std::get<group::FetchReply>(call.answer->answer);
  const auto is_unknown = [&](const auto& item) { return is_of_unknown_topic(broker, item); };
  if (std::ranges::none_of(reply.items, is_unknown)) return;
  if (!clearances.obtain(task)) reply.error = ErrorCode::kCoordinatorLoadInProgress;
  leave_out(call, is_unknown);
}

// The name may belong to a newer topic than this shard knows, and a consumer that is given the
// former topic's offset skips records. An offset without an id is taken for the known topic's.
// With backups, the newer topic may be about to get the same offset from a restore.
void begin_topic_check(BrokerContext& broker, FetchCall& call) {
  const auto& reply = std::get<group::FetchReply>(call.answer->answer);
  if (reply.error != ErrorCode::kNone) return;
  const ClusterImage& image = broker.controller().image();
  for (const group::FetchReply::Item& item : reply.items) {
    if (!item.value) continue;
    const TopicRecord* topic = item.value->topic_id.is_zero()
                                   ? image.find_topic(std::string_view(item.at.topic))
                                   : image.find_topic(item.value->topic_id);
    if (topic != nullptr) call.round = broker.topic_checks().check(topic->id);
    if (topic != nullptr && (item.value->topic_id.is_zero() || !image.archive_items().empty()))
      call.presumed.insert(topic->id);
  }
}

// Leaves out the offsets of deleted topics. One without an id may have been committed for the newer
// topic, so the client has to ask again.
void end_topic_check(FetchCall& call) {
  auto& reply = std::get<group::FetchReply>(call.answer->answer);
  const TopicChecks::Round& round = *call.round;
  const auto is_confirmed = [&](const TopicId& id) { return round.confirms(id); };
  if (!round.deleted || !std::ranges::all_of(call.presumed, is_confirmed)) {
    reply.error = ErrorCode::kCoordinatorLoadInProgress;
    return;
  }
  leave_out(call,
            [&](const auto& item) { return item.value && !is_confirmed(item.value->topic_id); });
}

OffsetFetchResponse::Group fetched(BrokerContext& broker, int16_t version, FetchCall& call) {
  OffsetFetchResponse::Group out;
  out.group_id = call.asked.group_id;
  group::FetchReply reply;
  reply.error = ErrorCode::kNotCoordinator;
  if (call.answer != nullptr) reply = std::move(std::get<group::FetchReply>(call.answer->answer));
  if (call.awaits_restore && reply.error == ErrorCode::kNone)
    reply.error = ErrorCode::kCoordinatorLoadInProgress;
  out.error_code = reply.error;
  if (reply.error != ErrorCode::kNone) return out;
  const bool by_id = version >= 10;
  const bool with_ages = protocol::asks_for_commit_ages(call.asked.unknown_tags);
  const int64_t now_ms = with_ages ? broker.runtime().wall_now().ms : 0;
  const auto partition = [&](const group::FetchReply::Item& item) {
    OffsetFetchResponse::Group::Topic::Partition p;
    p.partition_index = item.at.partition;
    p.committed_offset = kNoOffset;
    if (item.unstable) p.error_code = ErrorCode::kUnstableOffsetCommit;
    if (!item.value) return p;
    p.committed_offset = item.value->offset;
    p.committed_leader_epoch = item.value->leader_epoch;
    p.metadata = item.value->metadata;
    if (const int64_t at_ms = item.value->commit_timestamp; with_ages && at_ms >= 0)
      protocol::set_commit_age_ms(p.unknown_tags, now_ms - std::min(at_ms, now_ms));
    return p;
  };
  if (!call.asked.topics) {
    for (const auto& item : reply.items) {
      const TopicRecord* record =
          broker.controller().image().find_topic(std::string_view(item.at.topic));
      if (by_id && record == nullptr) continue;
      if (out.topics.empty() || out.topics.back().name != item.at.topic)
        out.topics.push_back({item.at.topic, record == nullptr ? TopicId{} : record->id, {}, {}});
      out.topics.back().partitions.push_back(partition(item));
    }
    return out;
  }
  size_t next = 0;
  for (const auto& topic : *call.asked.topics) {
    auto& topic_out = out.topics.emplace_back();
    topic_out.name = topic.name;
    topic_out.topic_id = topic.topic_id;
    const bool unknown = by_id && broker.controller().image().find_topic(topic.topic_id) == nullptr;
    for (const int32_t index : topic.partition_indexes) {
      group::FetchReply::Item item;
      if (next < reply.items.size()) item = std::move(reply.items[next]);
      ++next;
      // Ignore an offset committed for an earlier topic of the same name.
      if (by_id && item.value && !item.value->topic_id.is_zero() &&
          item.value->topic_id != topic.topic_id)
        item.value.reset();
      auto& p = topic_out.partitions.emplace_back(partition(item));
      p.partition_index = index;
      if (unknown) p.error_code = ErrorCode::kUnknownTopicId;
    }
  }
  return out;
}

FetchCall begin_fetch(BrokerContext& broker, int16_t version, OffsetFetchRequest::Group asked,
                      bool require_stable, bool doubts_unknown = false) {
  group::FetchRequest fetch;
  fetch.require_stable = require_stable;
  fetch.group = asked.group_id;
  fetch.member = asked.member_id;
  fetch.epoch = asked.member_epoch;
  auto& wanted = fetch.wanted;
  bool awaits_restore = false;
  std::set<std::string_view> restores;
  if (asked.topics) {
    wanted.emplace();
    for (const auto& topic : *asked.topics) {
      const TopicRecord* record = resolve_topic(broker, topic.name, topic.topic_id, version >= 10);
      if (record == nullptr)
        awaits_restore |= doubts_unknown;
      else if (is_being_restored(record) && restores.insert(record->mirror.source_cluster).second)
        awaits_restore |= awaits_restored_offsets(broker.controller().image(), *record);
      for (const int32_t index : topic.partition_indexes)
        wanted->push_back({record == nullptr ? bounded_topic(topic.name) : record->name, index});
    }
  }
  FetchCall call{std::move(asked), nullptr};
  // This precedes the read, because a restore may store its offsets just after that.
  call.awaits_restore = awaits_restore;
  if (group::Service* groups = find_groups(broker, call.asked.group_id))
    call.answer = ask_coordinator(*groups, &group::Service::fetch, version, fetch);
  return call;
}

constexpr size_t kStepsPerFetchedGroup = 10;

size_t steps_for(const FetchCall& call) {
  const auto* reply =
      call.answer == nullptr ? nullptr : std::get_if<group::FetchReply>(&call.answer->answer);
  return kStepsPerFetchedGroup + (reply == nullptr ? 0 : reply->items.size());
}

// A coordinator that was cut off may not have heard yet that another one coordinates. All offsets
// have been read by now, so one confirmation covers all groups of a coordinator.
void confirm_coordinators(Task& task, BrokerContext& broker, std::span<FetchCall> calls,
                          Instant deadline) {
  std::map<PartitionKey, bool> leads;
  for (FetchCall& call : calls) {
    group::Service* groups =
        call.answer == nullptr ? nullptr : find_groups(broker, call.asked.group_id);
    if (groups != nullptr) {
      const auto [known, is_new] = leads.emplace(groups->partition().key(), false);
      if (is_new) known->second = groups->confirm(task, deadline);
      if (known->second) continue;
    }
    call.answer = nullptr;
  }
}

/// Waits for the offsets of `calls`, which share their round trips to other brokers, and appends
/// them to `out`. False if cancelled.
bool finish_fetches(Task& task, BrokerContext& broker, int16_t version, std::span<FetchCall> calls,
                    Instant deadline, std::vector<OffsetFetchResponse::Group>& out) {
  Pace pace(task);
  for (FetchCall& call : calls)
    if (call.answer != nullptr && !call.answer->done.wait(task)) return false;
  confirm_coordinators(task, broker, calls, deadline);
  for (FetchCall& call : calls) {
    if (call.answer == nullptr) continue;
    if (&call != calls.data()) pace.step(steps_for(call));
    group::Service* groups = find_groups(broker, call.asked.group_id);
    if (groups == nullptr) {
      call.answer = nullptr;
      continue;
    }
    drop_offsets_of_deleted_topics(task, broker, groups->partition().clearances(), call);
    if (version < 10 || !call.asked.topics) begin_topic_check(broker, call);
  }
  if (task.cancelled()) return false;
  for (FetchCall& call : calls) {
    if (&call != calls.data()) pace.step(steps_for(call));
    if (call.round != nullptr) {
      if (!call.round->done.wait(task)) return false;
      end_topic_check(call);
    }
    out.push_back(fetched(broker, version, call));
  }
  return true;
}

/// A coordinator is asked for this many partitions at a time: each has its topic's name there.
constexpr size_t kPartitionsPerPart = 1000;

/// Cuts a list of topics into lists of at most kPartitionsPerPart partitions; at least one list.
std::vector<std::vector<OffsetFetchRequest::Group::Topic>> parts_of(
    const std::vector<OffsetFetchRequest::Group::Topic>& topics) {
  std::vector<std::vector<OffsetFetchRequest::Group::Topic>> parts(1);
  size_t filled = 0;
  for (const auto& topic : topics) {
    std::span<const int32_t> left = topic.partition_indexes;
    do {
      if (filled == kPartitionsPerPart) {
        parts.emplace_back();
        filled = 0;
      }
      const auto some = left.first(std::min(left.size(), kPartitionsPerPart - filled));
      parts.back().push_back({topic.name, topic.topic_id, {some.begin(), some.end()}, {}});
      left = left.subspan(some.size());
      filled += std::max<size_t>(some.size(), 1);
    } while (!left.empty());
  }
  return parts;
}

/// Appends a part's answer. Its first topic may continue the last one of `whole`.
void add_part(OffsetFetchResponse::Group& whole, OffsetFetchResponse::Group part) {
  for (auto& topic : part.topics) {
    auto* last = whole.topics.empty() ? nullptr : &whole.topics.back();
    if (last != nullptr && last->name == topic.name && last->topic_id == topic.topic_id)
      std::ranges::move(topic.partitions, std::back_inserter(last->partitions));
    else
      whole.topics.push_back(std::move(topic));
  }
}

/// Reads the partitions that `asked` names. Nothing if cancelled.
std::optional<OffsetFetchResponse::Group> fetch_group(Task& task, BrokerContext& broker,
                                                      int16_t version,
                                                      OffsetFetchRequest::Group asked,
                                                      bool require_stable, bool doubts_unknown,
                                                      Instant deadline) {
  OffsetFetchResponse::Group whole;
  whole.group_id = asked.group_id;
  auto topics = std::exchange(asked.topics, std::nullopt);
  for (auto& some : parts_of(*topics)) {
    if (!whole.topics.empty()) give_way(task);
    OffsetFetchRequest::Group part = asked;
    part.topics = std::move(some);
    FetchCall call = begin_fetch(broker, version, std::move(part), require_stable, doubts_unknown);
    std::vector<OffsetFetchResponse::Group> answer;
    if (!finish_fetches(task, broker, version, {&call, 1}, deadline, answer)) return std::nullopt;
    whole.error_code = answer[0].error_code;
    if (whole.error_code != ErrorCode::kNone) break;
    add_part(whole, std::move(answer[0]));
  }
  if (whole.error_code == ErrorCode::kNone) return whole;
  whole.topics.clear();
  // Old clients would take the group for one that never committed.
  if (version < 2) fail_each(*topics, whole.error_code, whole);
  return whole;
}

// A restore brings offsets with its topics, so only current metadata shows that an unknown topic
// has none.
bool may_name_restored_topic(Task& task, BrokerContext& broker, int16_t version,
                             const OffsetFetchRequest& message) {
  // A cluster that can reach no backup answers without its controller.
  if (broker.config().tier.url.empty() && broker.config().mirror.sources_dir.empty() &&
      broker.controller().image().archive_items().empty())
    return false;
  Pace pace(task);
  for (const auto& asked : message.groups) {
    pace.step(1);
    if (!asked.topics || find_groups(broker, asked.group_id) == nullptr) continue;
    for (const auto& topic : *asked.topics) {
      pace.step(1);
      if (resolve_topic(broker, topic.name, topic.topic_id, version >= 10) == nullptr)
        return !broker.shard_clearances().obtain(task) ||
               awaits_restored_topics(broker.controller().image());
    }
  }
  return false;
}

/// From v8 on; older requests are turned into one of these and back.
Outcome<OffsetFetchResponse> fetch_offsets(const Request& request, OffsetFetchRequest message) {
  return Outcome<OffsetFetchResponse>::later(
      [message = std::move(message), &broker = request.broker,
       version = request.version](Task& task) mutable -> std::optional<OffsetFetchResponse> {
        constexpr size_t kGroupsAtOnce = 500;
        Pace pace(task);
        OffsetFetchResponse response;
        const bool doubts_unknown = may_name_restored_topic(task, broker, version, message);
        const Instant deadline = broker.runtime().now() + 5_s;
        std::vector<FetchCall> begun;  // Consecutive groups that ask for all their offsets.
        for (size_t i = 0; i < message.groups.size(); ++i) {
          auto& asked = message.groups[i];
          size_t steps = kStepsPerFetchedGroup;
          if (asked.topics) {
            auto group = fetch_group(task, broker, version, std::move(asked),
                                     message.require_stable, doubts_unknown, deadline);
            if (!group) return std::nullopt;
            for (const auto& topic : group->topics) steps += 1 + topic.partitions.size();
            response.groups.push_back(*std::move(group));
          } else {
            begun.push_back(begin_fetch(broker, version, std::move(asked), message.require_stable));
            steps = steps_for(begun.back());
            if (begun.size() == kGroupsAtOnce || i + 1 == message.groups.size() ||
                message.groups[i + 1].topics) {
              if (!finish_fetches(task, broker, version, begun, deadline, response.groups))
                return std::nullopt;
              begun.clear();
            }
          }
          pace.step(steps);
        }
        return response;
      });
}

OffsetFetchResponse as_one_group(OffsetFetchResponse response) {
  OffsetFetchResponse::Group group = std::move(response.groups.at(0));
  response.groups.clear();
  response.error_code = group.error_code;
  for (auto& topic : group.topics) {
    auto& topic_out = response.topics.emplace_back();
    topic_out.name = std::move(topic.name);
    topic_out.partitions.reserve(topic.partitions.size());
    for (auto& p : topic.partitions)
      topic_out.partitions.push_back({p.partition_index,
                                      p.committed_offset,
                                      p.committed_leader_epoch,
                                      std::move(p.metadata),
                                      p.error_code,
                                      {}});
  }
  return response;
}

}  // namespace

Outcome<OffsetFetchResponse> offset_fetch(const Request& request, OffsetFetchRequest message) {
  const bool one = request.version < 8;
  if (one) {
    auto& group = message.groups.emplace_back();
    group.group_id = std::move(message.group_id);
    group.topics.reset();
    // v0 and v1 have no null; an empty list there means none.
    if (message.topics) {
      group.topics.emplace();
      for (auto& topic : *message.topics)
        group.topics->push_back(
            {std::move(topic.name), {}, std::move(topic.partition_indexes), {}});
    }
    message.group_id.clear();
    message.topics.emplace();
  }
  keep_first(message.groups, [](const auto& group) { return ItemKey{.name = group.group_id}; });
  for (auto& group : message.groups) {
    if (!group.topics) continue;
    merge_repeated_topics(*group.topics, [](const auto& topic) {
      return ItemKey{.id = topic.topic_id, .name = topic.name};
    });
  }
  auto outcome = on_groups(request, std::move(message), &fetch_offsets);
  if (!one) return outcome;
  if (outcome.now) return as_one_group(std::move(*outcome.now));
  return Outcome<OffsetFetchResponse>::later(
      [later =
           std::move(outcome.finish)](Task& task) mutable -> std::optional<OffsetFetchResponse> {
        std::optional<OffsetFetchResponse> response = later(task);
        if (!response) return std::nullopt;
        return as_one_group(std::move(*response));
      });
}

}  // namespace taffrail::handlers
