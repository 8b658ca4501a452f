#include "group/share/groups.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/utf16.h"
#include "group/mirror_mark.h"

namespace taffrail::group {

using protocol::ErrorCode;

namespace {

/// As in Kafka: the length of a UUID's text.
constexpr size_t kShareMemberIdMax = 36;

Effects only_answer(const Call& call, const std::string& group, Answer answer) {
  Effects out = effects_of(group);
  out.replies.push_back({call.token, std::move(answer)});
  return out;
}

/// Why the heartbeat is invalid; nothing if it is valid.
std::optional<std::string> flaw_of(const ShareGroup::Request& request) {
  if (is_blank(request.member_id) || utf16_units(request.member_id) > kShareMemberIdMax)
    return fmt::format("The member id must have 1 to {} characters.", kShareMemberIdMax);
  if (is_blank(request.group_id) || request.group_id.size() > kShareGroupIdMax)
    return fmt::format("The id of a share group must have 1 to {} bytes.", kShareGroupIdMax);
  if (request.rack_id && is_blank(*request.rack_id)) return "The rack id must not be empty.";
  if (request.member_epoch < ShareGroup::Request::kLeave) return "The member epoch is invalid.";
  const auto& names = request.subscribed_topic_names;
  if (request.member_epoch == ShareGroup::Request::kJoin && (!names || names->empty()))
    return "A member that joins must subscribe to a topic.";
  return std::nullopt;
}

std::string why_no_share_group(const std::string& group, bool is_taken) {
  return "Group " + group + (is_taken ? " is not a share group." : " not found.");
}

MirrorMark mirror_mark_of(const ShareGroup* group, const TopicId& topic) {
  if (group == nullptr || !group->queues().topics().contains(topic)) return {};
  const ShareQueues::OfTopic& known = group->queues().topics().at(topic);
  return {known.mirror_since, known.mirror_round};
}

bool keeps_queue(const ShareGroup* group, const PartitionKey& key) {
  return group != nullptr && group->queues().topics().contains(key.topic) &&
         group->queues().topics().at(key.topic).keeps(key.partition);
}

/// Whether the group has no members, and only queues whose starts a mirror may replace.
bool is_only_a_copy(const ShareGroup* group, const Topics& topics) {
  if (group == nullptr) return true;
  for (const auto& [id, topic] : group->queues().topics()) {
    if (!topics.find(id) || !topic.keeps_any()) continue;
    const Following following = topics.following(id);
    if (!following.goes_on || (topic.mirror_since == following.since && topic.mirror_round == 0))
      return false;
  }
  return group->state().members.empty();
}

bool has_order_for(const ShareGroup& group, const std::vector<QueueReset>& resets) {
  const auto orders = group.queues().orders();
  return std::ranges::any_of(resets, [&](const QueueReset& one) {
    return orders.contains({one.topic.id, one.partition});
  });
}

}  // namespace

ShareGroups::ShareGroups(const Table& stored, const Options& options, const Topics& topics,
                         IsTaken is_taken, Instant now)
    : context_{options, topics}, is_taken_(std::move(is_taken)) {
  for (const auto& [id, state] : stored.shares()) {
    find_or_make(id, state, now).has_lost_id = stored.find(id) != nullptr;
    settle(effects_of(id));
  }
}

ShareGroups::Entry& ShareGroups::find_or_make(const std::string& group, const ShareState& stored,
                                              Instant now) {
  if (const auto it = groups_.find(group); it != groups_.end()) return it->second;
  return groups_.emplace(group, Entry{ShareGroup(group, context_, stored, now)}).first->second;
}

const ShareGroup* ShareGroups::find(const std::string& group) const {
  const auto it = groups_.find(group);
  if (it == groups_.end()) return nullptr;
  const ShareState& state = it->second.group.state();
  return state.exists() || (state.queues && !it->second.has_lost_id) ? &it->second.group : nullptr;
}

void ShareGroups::settle(const Effects& decided) {
  const auto it = groups_.find(decided.group);
  if (it == groups_.end()) return;
  Entry& entry = it->second;
  if (entry.group.state().exists()) entry.has_lost_id = false;
  const bool is_gone =
      entry.group.state().empty() && decided.records.empty() && entry.until <= context_.applied;
  const Instant next = is_gone ? Instant::never() : entry.group.next_deadline();
  if (next != entry.deadline) {
    deadlines_.erase({entry.deadline, decided.group});
    entry.deadline = next;
    if (next != Instant::never()) deadlines_.emplace(next, decided.group);
  }
  if (is_gone) groups_.erase(it);
}

Effects ShareGroups::heartbeat(const ShareGroup::Beat& beat) {
  const std::string& group = beat.request.group_id;
  const auto refusal = [&](ErrorCode code, std::string why) {
    return only_answer(beat, group,
                       ShareGroup::Response{.error_code = code, .error_message = std::move(why)});
  };
  if (auto flaw = flaw_of(beat.request)) return refusal(ErrorCode::kInvalidRequest, *flaw);
  if (find(group) == nullptr) {
    const bool taken = is_taken_(group);
    if (taken || beat.request.member_epoch != ShareGroup::Request::kJoin)
      return refusal(ErrorCode::kGroupIdNotFound, why_no_share_group(group, taken));
  }
  Effects out = effects_of(group);
  find_or_make(group).group.heartbeat(beat, out);
  settle(out);
  return out;
}

Effects ShareGroups::describe(const Call& call, const std::string& group) const {
  if (const ShareGroup* found = find(group)) return only_answer(call, group, found->describe());
  protocol::ShareGroupDescribeResponse::DescribedGroup missing;
  missing.group_id = group;
  missing.error_code = group.empty() ? ErrorCode::kInvalidGroupId : ErrorCode::kGroupIdNotFound;
  if (!group.empty()) missing.error_message = why_no_share_group(group, is_taken_(group));
  return only_answer(call, group, std::move(missing));
}

Effects ShareGroups::list_queues(const Call& call, const std::string& group,
                                 const std::optional<std::set<PartitionKey>>& wanted) const {
  QueuesReply reply;
  if (const ShareGroup* found = find(group))
    for (const auto& [id, topic] : found->queues().topics()) {
      if (!context_.topics.find(id)) continue;
      for (const auto& [partition, order] : topic.partitions)
        if (!wanted || wanted->contains({id, partition}))
          reply.items.push_back({{id, partition}, !order.has_value(), order && order->drops});
    }
  return only_answer(call, group, std::move(reply));
}

ErrorCode ShareGroups::check_change(const std::string& group, bool creates) const {
  if (group.empty() || group.size() > kShareGroupIdMax) return ErrorCode::kInvalidGroupId;
  if (const ShareGroup* found = find(group))
    return found->state().members.empty() ? ErrorCode::kNone : ErrorCode::kNonEmptyGroup;
  return creates && !is_taken_(group) ? ErrorCode::kNone : ErrorCode::kGroupIdNotFound;
}

Effects ShareGroups::reset(const Call& call, const std::string& group,
                           const std::vector<QueueReset>& resets) {
  const bool restores = !resets.empty() && is_round_of_restore(resets.front().mirror_round);
  // A mirror copies the queues of one topic in each call.
  if (!resets.empty() && resets.front().mirror_round > 0) {
    const TopicId& topic = resets.front().topic.id;
    // Without a topic, it asks whether it may replace the group's configs.
    if (topic.is_zero()) {
      const bool may = restores || is_only_a_copy(find(group), context_.topics);
      return only_answer(call, group, OffsetsReply{may ? ErrorCode::kNone : kGroupHasMoved, {}});
    }
    const MirrorMark copy{resets.front().mirror_since, resets.front().mirror_round};
    const MirrorMark stored = restores ? MirrorMark{} : mirror_mark_of(find(group), topic);
    if (const auto verdict = copy.judge(context_.topics.following(topic), stored))
      return only_answer(call, group, OffsetsReply{*verdict, {}});
    if (resets.front().offset == kNoOffset) {  // The source has deleted them.
      if (mirror_mark_of(find(group), topic).since == copy.since) return drop(call, group, {topic});
      return only_answer(call, group, OffsetsReply{});
    }
  }
  // A period without a round reports that a worker here uses the queue. That opens no queue.
  if (!resets.empty() && resets.front().mirror_since > 0 && resets.front().mirror_round == 0) {
    const QueueReset& used = resets.front();
    const MirrorMark stored = mirror_mark_of(find(group), used.topic.id);
    if ((stored.since >= used.mirror_since && stored.round == 0) ||
        !keeps_queue(find(group), {used.topic.id, used.partition}))
      return only_answer(call, group, OffsetsReply{});
  }
  const bool purges = !resets.empty() && resets.front().mode == QueueReset::Mode::kPurge;
  ErrorCode error = check_change(group, /*creates=*/!purges);
  if (error == ErrorCode::kNonEmptyGroup && !resets.empty() &&
      (restores || std::ranges::count(resets, QueueReset::Mode::kReset, &QueueReset::mode) == 0))
    error = ErrorCode::kNone;
  // A purge does not supersede an earlier order, and so must not replace it.
  if (purges && error == ErrorCode::kNone && has_order_for(*find(group), resets))
    error = ErrorCode::kCoordinatorLoadInProgress;
  Effects out = only_answer(call, group, OffsetsReply{error, {}});
  // A request whose partitions were all refused creates no group, and so takes no id.
  if (error == ErrorCode::kNone && !resets.empty()) find_or_make(group).group.reset(resets, out);
  settle(out);
  return out;
}

Effects ShareGroups::drop(const Call& call, const std::string& group,
                          const std::vector<TopicId>& topics) {
  Effects out = effects_of(group);
  OffsetsReply reply{check_change(group, false), {}};
  if (reply.error == ErrorCode::kNone) reply.items = groups_.at(group).group.drop(topics, out);
  out.replies.push_back({call.token, std::move(reply)});
  return out;
}

Effects ShareGroups::remove(const Call& call, const std::string& group) {
  ShareGroup& found = groups_.at(group).group;
  protocol::DeleteGroupsResponse::Deleted deleted;
  deleted.group_id = group;
  if (!found.state().members.empty()) deleted.error_code = ErrorCode::kNonEmptyGroup;
  Effects out = only_answer(call, group, std::move(deleted));
  if (found.state().members.empty()) found.remove(out);
  return out;
}

void ShareGroups::list(std::vector<protocol::ListGroupsResponse::Group>& out) const {
  for (const auto& [id, entry] : groups_)
    if (find(id) != nullptr)
      out.push_back({id, "share", std::string(entry.group.state_name()), "share", {}});
}

void ShareGroups::confirm(const std::string& group, const PartitionKey& key, int64_t serial,
                          Instant now) {
  const auto it = groups_.find(group);
  if (it == groups_.end()) return;
  it->second.group.confirm(key, serial, now);
  settle(effects_of(group));
}

bool ShareGroups::has_added_partitions() const {
  return std::ranges::any_of(
      groups_, [](const auto& one) { return !one.second.group.added_partitions().empty(); });
}

std::vector<Effects> ShareGroups::open_added_partitions() {
  std::vector<Effects> all;
  for (auto& [group, entry] : groups_) {
    Effects out = effects_of(group);
    entry.group.open_added_partitions(out);
    if (!out.records.empty()) all.push_back(std::move(out));
  }
  return all;
}

std::set<TopicId> ShareGroups::unknown_topics() const {
  std::set<TopicId> unknown;
  for (const auto& [group, entry] : groups_)
    for (const auto& [id, topic] : entry.group.queues().topics())
      if (!context_.topics.find(id)) unknown.insert(id);
  return unknown;
}

std::vector<Effects> ShareGroups::forget_topics(const std::set<TopicId>& unknown) {
  std::vector<Effects> all;
  if (unknown.empty()) return all;
  for (auto& [group, entry] : groups_) {
    Effects out = effects_of(group);
    entry.group.forget_topics(unknown, out);
    if (!out.records.empty()) all.push_back(std::move(out));
  }
  return all;
}

void ShareGroups::on_time(Instant now, std::vector<Effects>& out) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    Effects effects = effects_of(deadlines_.begin()->second);
    groups_.at(effects.group).group.on_time(now, effects);
    settle(effects);
    if (!effects.records.empty()) out.push_back(std::move(effects));
  }
}

Instant ShareGroups::next_deadline() const {
  return deadlines_.empty() ? Instant::never() : deadlines_.begin()->first;
}

bool ShareGroups::has_decided(const Effects& effects) {
  return !effects.records.empty() && is_share_record(effects.records.front());
}

void ShareGroups::appended(const Effects& effects, LogIndex index) {
  find_or_make(effects.group).until = index;
  written_.emplace_back(index, effects.group);
}

void ShareGroups::refused(const Effects& effects, Instant now) {
  find_or_make(effects.group).group.undo(effects.undo, now);
  settle(effects_of(effects.group));
}

void ShareGroups::applied(LogIndex index) {
  context_.applied = index;
  for (; !written_.empty() && written_.front().first <= index; written_.pop_front())
    settle(effects_of(written_.front().second));
}

LogIndex ShareGroups::depends_on(const std::string& group) const {
  const auto it = groups_.find(group);
  return it == groups_.end() ? LogIndex{} : it->second.until;
}

}  // namespace taffrail::group
