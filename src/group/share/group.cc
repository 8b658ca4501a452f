#include "group/share/group.h"

#include <algorithm>
#include <ranges>

#include "base/check.h"
#include "group/consumer/state.h"
#include "group/share/assignor.h"
#include "protocol/limits.h"

namespace taffrail::group {

using protocol::ErrorCode;

namespace {

/// Confirmations are collected for this long, because each record lists all queues of the group.
constexpr Duration kCollectConfirmations = 2_ms;
/// After this long, confirmations whose record could not be appended are recorded again.
constexpr Duration kRepeatConfirmations = 1_s;

}  // namespace

ShareGroup::ShareGroup(std::string id, const Context& context, const ShareState& stored,
                       Instant now)
    : id_(std::move(id)), context_(context) {
  for (const Record& record : stored.records(id_)) apply(record);
  restart_sessions(now);
}

void ShareGroup::emit(Record record, Effects& out) {
  out.undo.push_back(apply(record));
  out.records.push_back(std::move(record));
}

Record ShareGroup::apply(const Record& record) {
  Record before = state_.apply(record);
  if (const auto* member = std::get_if<ShareMemberRecord>(&record)) {
    std::optional<Subscriptions::Subscription> subscription;
    if (member->value)
      subscription = {member->value->subscribed_topic_names, ""};
    else
      session_ends_.erase(member->name);
    subscriptions_.set(member->name, std::move(subscription));
  } else if (std::holds_alternative<ShareQueuesRecord>(record)) {
    queues_ = ShareQueues(state_.queues);
    seen_version_ = -1;
  }
  return before;
}

void ShareGroup::store(const ShareQueues& queues, Effects& out) {
  auto value = queues.value(context_.topics.has_operations_format());
  if (value != state_.queues) emit(ShareQueuesRecord{id_, std::move(value)}, out);
}

void ShareGroup::undo(const std::vector<Record>& undo, Instant now) {
  for (const Record& record : std::views::reverse(undo)) apply(record);
  restart_sessions(now);
  seen_version_ = -1;
}

ShareGroup::Meta ShareGroup::meta_of(const std::string& member) const {
  const auto it = state_.members.find(member);
  return it == state_.members.end() ? Meta() : it->second.meta.value_or(Meta());
}

ShareGroup::Current ShareGroup::current_of(const std::string& member) const {
  return state_.members.at(member).current.value_or(Current{.previous_member_epoch = -1});
}

// Members that have a session keep it.
void ShareGroup::restart_sessions(Instant now) {
  if (state_.members.empty()) return;
  const Instant end = now + options().session_timeout;
  for (const auto& [id, member] : state_.members) session_ends_.try_emplace(id, end);
}

ErrorCode ShareGroup::identify(const Request& request) const {
  const bool joins = request.member_epoch == Request::kJoin;
  const auto member = state_.members.find(request.member_id);
  if (member == state_.members.end()) {
    if (!joins) return ErrorCode::kUnknownMemberId;
    const bool full = state_.members.size() >= static_cast<size_t>(context_.options.share.size_max);
    return full ? ErrorCode::kGroupMaxSizeReached : ErrorCode::kNone;
  }
  if (joins || request.member_epoch == Request::kLeave) return ErrorCode::kNone;
  // The previous epoch is that of a member whose last response was lost.
  const std::optional<Current>& current = member->second.current;
  return current && (request.member_epoch == current->member_epoch ||
                     request.member_epoch == current->previous_member_epoch)
             ? ErrorCode::kNone
             : ErrorCode::kFencedMemberEpoch;
}

void ShareGroup::heartbeat(const Beat& beat, Effects& out) {
  const Request& request = beat.request;
  const std::string& id = request.member_id;
  if (const ErrorCode why = identify(request); why != ErrorCode::kNone)
    return out.replies.push_back({beat.token, Response{.error_code = why}});
  Response response{.member_id = id, .member_epoch = request.member_epoch};
  if (request.member_epoch == Request::kLeave) {
    out.changes.push_back({Change::Kind::kLeft, id});
    remove_members({id}, out);
    return out.replies.push_back({beat.token, std::move(response)});
  }
  const bool is_new = !state_.members.contains(id);
  const Meta old = meta_of(id);
  Meta meta = old;
  if (request.rack_id) meta.rack_id = request.rack_id;
  if (const auto& names = request.subscribed_topic_names) {
    const std::set<std::string> distinct(names->begin(), names->end());
    meta.subscribed_topic_names.assign(distinct.begin(), distinct.end());
  }
  meta.client_id = beat.client_id;
  meta.client_host = beat.client_host;
  const bool resubscribed = meta.subscribed_topic_names != old.subscribed_topic_names;
  if (is_new) out.changes.push_back({Change::Kind::kJoined, id});
  if (is_new || meta != old) emit(ShareMemberRecord{id_, id, std::move(meta)}, out);
  if (resubscribed || seen_version_ != context_.topics.version()) {
    renew_epoch(resubscribed, out);
    open_queues(out);
    seen_version_ = context_.topics.version();
  }
  const ShareOptions acting = options();
  assign_if_due(beat.wall, acting.assignment_interval, out);
  reconcile(id, resubscribed, out);
  session_ends_[id] = beat.now + acting.session_timeout;

  const Current& current = *state_.members.at(id).current;
  response.member_epoch = current.member_epoch;
  response.heartbeat_interval_ms = static_cast<int32_t>(acting.heartbeat_interval.ms());
  // An assignment changes only with the member's epoch or its subscription. A member that has
  // missed the response names its previous epoch, and is told again.
  const bool is_behind = request.member_epoch != current.member_epoch;
  if (is_behind || request.subscribed_topic_names)
    response.assignment = {current.assigned_partitions, {}};
  out.replies.push_back({beat.token, std::move(response)});
}

void ShareGroup::remove_members(const std::vector<std::string>& ids, Effects& out) {
  for (const std::string& id : ids) {
    const ShareState::Member member = state_.members.at(id);
    if (member.current) emit(ShareCurrentRecord{id_, id, {}}, out);
    if (member.target) emit(ShareTargetRecord{id_, id, {}}, out);
    emit(ShareMemberRecord{id_, id, {}}, out);
  }
  renew_epoch(true, out);
}

// The stored hash also counts the open queues. While a group has members, their number falls only
// together with a change of the topics, or for the moment of a purge.
void ShareGroup::renew_epoch(bool bump, Effects& out) {
  auto sum = static_cast<uint64_t>(subscriptions_.hash(context_.topics));
  for (const auto& [topic, partitions] : assignable()) sum += partitions.size();
  const auto hash = static_cast<int64_t>(sum);
  if (bump || !state_.epoch || state_.epoch->metadata_hash != hash)
    emit(ShareEpochRecord{id_, protocol::ShareGroupMetadataValue{epoch() + 1, hash, {}}}, out);
}

void ShareGroup::open_queues(Effects& out) {
  std::vector<Topic> lacking;
  std::set<std::string> missing;
  std::map<TopicId, int64_t> mirrored;
  for (const std::string& name : subscriptions_.names()) {
    const auto topic = context_.topics.find(name);
    if (topic && queues_.lacks_queues(*topic)) lacking.push_back(*topic);
    if (!topic && name.size() <= protocol::kOrdinaryName) missing.insert(name);
    if (const int64_t since = topic ? context_.topics.following(topic->id).since : 0; since > 0)
      mirrored[topic->id] = since;
  }
  if (lacking.empty() && mirrored.empty() && std::ranges::includes(queues_.awaited(), missing))
    return;
  ShareQueues queues = queues_;
  if (!lacking.empty()) queues.take_serial(context_.applied, context_.serial_skip);
  for (const Topic& topic : lacking) queues.open_missing(topic);
  for (const auto& [topic, since] : mirrored) queues.set_mirror_mark(topic, since, 0);
  queues.await(missing);
  store(queues, out);
}

std::set<TopicId> ShareGroup::topics_of(const std::string& member) const {
  std::set<TopicId> ids;
  for (const std::string& name : subscriptions_.of(member).names)
    if (const auto topic = context_.topics.find(name)) ids.insert(topic->id);
  return ids;
}

PartitionSet ShareGroup::assignable() const {
  PartitionSet open;
  for (const std::string& name : subscriptions_.names())
    if (const auto topic = context_.topics.find(name))
      if (auto partitions = queues_.open_partitions(topic->id); !partitions.empty())
        open[topic->id] = std::move(partitions);
  return open;
}

void ShareGroup::assign_if_due(WallTime wall, Duration interval, Effects& out) {
  if (target_epoch() >= epoch()) return;
  // Members that come one after the other cost one assignment, not one each.
  const int64_t last = state_.target_epoch ? state_.target_epoch->assignment_timestamp : 0;
  if (last != 0 && wall.ms >= last && wall.ms - last < interval.ms()) return;

  // Members that subscribe alike share one set of topics.
  std::map<std::vector<std::string>, std::set<TopicId>> looked_up;
  AssignorMembers members;
  for (const auto& [id, member] : state_.members) {
    const auto [topics, fresh] = looked_up.try_emplace(subscriptions_.of(id).names);
    if (fresh) topics->second = topics_of(id);
    members[id] = {std::nullopt, &topics->second,
                   member.target ? set_of(member.target->topic_partitions) : PartitionSet()};
  }
  for (const auto& [id, set] : assign_shared(members, assignable()))
    if (!state_.members.at(id).target || set != members.at(id).had)
      emit(ShareTargetRecord{id_, id,
                             protocol::ShareGroupTargetAssignmentMemberValue{list_of(set), {}}},
           out);
  emit(
      ShareTargetEpochRecord{
          id_, protocol::ShareGroupTargetAssignmentMetadataValue{epoch(), wall.ms, {}}},
      out);
}

void ShareGroup::reconcile(const std::string& member, bool resubscribed, Effects& out) {
  const ShareState::Member& stored = state_.members.at(member);
  if (stored.current && stored.current->member_epoch == target_epoch() && !resubscribed) return;
  Current next = current_of(member);
  if (next.member_epoch != target_epoch())
    next.previous_member_epoch = std::exchange(next.member_epoch, target_epoch());
  // The target may be older than the subscription.
  const std::set<TopicId> topics = topics_of(member);
  next.assigned_partitions.clear();
  if (stored.target)
    for (const protocol::AssignedTopic& topic : stored.target->topic_partitions)
      if (topics.contains(topic.topic_id)) next.assigned_partitions.push_back(topic);
  if (next != stored.current) emit(ShareCurrentRecord{id_, member, std::move(next)}, out);
}

void ShareGroup::reset(const std::vector<QueueReset>& resets, Effects& out) {
  if (!state_.epoch)
    emit(ShareEpochRecord{id_, protocol::ShareGroupMetadataValue{epoch(), 0, {}}}, out);
  ShareQueues queues = queues_;
  queues.take_serial(context_.applied, context_.serial_skip);
  for (const QueueReset& one : resets) {
    const QueueStart start =
        one.offset == kNoOffset ? QueueStart::kByPolicy : QueueStart::kAtOffset;
    if (one.mode == QueueReset::Mode::kPurge)
      queues.open(one.topic, one.partition, QueueStart::kPurge, one.offset);
    else if (one.mode == QueueReset::Mode::kComplete)
      queues.complete(one.topic, one.partition, start, one.offset);
    else
      queues.open(one.topic, one.partition, start, one.offset);
    // Declaring a queue at the second site does not end the copying of its start. Using it does.
    if (one.mode != QueueReset::Mode::kComplete || one.mirror_since > 0)
      queues.set_mirror_mark(one.topic.id, context_.topics.following(one.topic.id).since,
                             one.mirror_round);
  }
  store(queues, out);
}

std::vector<ErrorCode> ShareGroup::drop(const std::vector<TopicId>& topics, Effects& out) {
  ShareQueues queues = queues_;
  queues.take_serial(context_.applied, context_.serial_skip);
  std::vector<ErrorCode> codes;
  bool changed = false;
  for (const TopicId& id : topics) {
    const auto topic = queues.topics().find(id);
    const bool known = topic != queues.topics().end();
    codes.push_back(known ? ErrorCode::kNone : ErrorCode::kUnknownTopicOrPartition);
    if (!known || !topic->second.keeps_any()) continue;
    queues.drop(id);
    changed = true;
  }
  if (changed) store(queues, out);
  return codes;
}

// The drops come first. If only a part of the records is appended, no queue is left without a
// group.
void ShareGroup::remove(Effects& out) {
  CHECK(state_.members.empty(), "only an empty group is deleted");
  std::vector<TopicId> topics;
  for (const auto& [id, topic] : queues_.topics()) topics.push_back(id);
  drop(topics, out);
  ShareQueues queues = queues_;
  queues.await_nothing();
  store(queues, out);
  if (state_.target_epoch) emit(ShareTargetEpochRecord{id_, {}}, out);
  if (state_.epoch) emit(ShareEpochRecord{id_, {}}, out);
}

std::vector<std::pair<Topic, int32_t>> ShareGroup::added_partitions() const {
  std::vector<std::pair<Topic, int32_t>> added;
  std::set<std::string_view> missing(queues_.awaited().begin(), queues_.awaited().end());
  for (const auto& [id, known] : queues_.topics()) {
    const auto topic = context_.topics.find(id);
    if (!topic) missing.insert(known.name);
    // Every change of any topic asks this of every group, so the usual case visits no partition.
    if (!topic || std::ssize(known.partitions) == topic->partitions || !known.keeps_any()) continue;
    for (int32_t index = known.first_partition_count; index < topic->partitions; ++index)
      if (!known.keeps(index)) added.emplace_back(*topic, index);
  }
  for (const std::string_view name : missing)
    if (const auto topic = context_.topics.find(name); topic && queues_.awaits(*topic))
      for (int32_t index = 0; index < topic->partitions; ++index) added.emplace_back(*topic, index);
  return added;
}

// A heartbeat does this too. But until the queue is open, the group's lag omits the partition.
void ShareGroup::open_added_partitions(Effects& out) {
  const auto added = added_partitions();
  if (added.empty()) return;
  ShareQueues queues = queues_;
  queues.take_serial(context_.applied, context_.serial_skip);
  for (const auto& [topic, index] : added) queues.complete(topic, index, QueueStart::kEarliest);
  store(queues, out);
}

void ShareGroup::forget_topics(const std::set<TopicId>& topics, Effects& out) {
  ShareQueues queues = queues_;
  for (const auto& [id, topic] : queues_.topics())
    if (topics.contains(id) && !context_.topics.find(id)) queues.forget(id);
  if (queues.topics().size() != queues_.topics().size()) store(queues, out);
}

void ShareGroup::confirm(const PartitionKey& key, int64_t serial, Instant now) {
  confirmed_.emplace(key, serial);
  confirmations_due_ = std::min(confirmations_due_, now + kCollectConfirmations);
}

// A confirmation is kept until the next round finds that its order is gone.
void ShareGroup::record_confirmations(Instant now, Effects& out) {
  ShareQueues queues = queues_;
  std::erase_if(confirmed_,
                [&](const auto& one) { return !queues.confirm(one.first, one.second); });
  confirmations_due_ = confirmed_.empty() ? Instant::never() : now + kRepeatConfirmations;
  if (!confirmed_.empty()) store(queues, out);
}

void ShareGroup::on_time(Instant now, Effects& out) {
  if (confirmations_due_ <= now) record_confirmations(now, out);
  std::vector<std::string> lost;
  for (const auto& [id, end] : session_ends_)
    if (end <= now) lost.push_back(id);
  for (const std::string& id : lost) out.changes.push_back({Change::Kind::kSessionExpired, id});
  if (!lost.empty()) remove_members(lost, out);
}

Instant ShareGroup::next_deadline() const {
  Instant next = confirmations_due_;
  for (const auto& [id, end] : session_ends_) next = std::min(next, end);
  return next;
}

protocol::ShareGroupDescribeResponse::DescribedGroup ShareGroup::describe() const {
  protocol::ShareGroupDescribeResponse::DescribedGroup out;
  out.group_id = id_;
  out.group_state = state_name();
  out.group_epoch = epoch();
  out.assignment_epoch = target_epoch();
  out.assignor_name = kShareAssignor;
  for (const auto& [id, member] : state_.members) {
    Meta meta = meta_of(id);
    const Current current = current_of(id);
    auto& shown = out.members.emplace_back();
    shown.member_id = id;
    shown.rack_id = std::move(meta.rack_id);
    shown.member_epoch = current.member_epoch;
    shown.client_id = std::move(meta.client_id);
    shown.client_host = std::move(meta.client_host);
    shown.subscribed_topic_names = std::move(meta.subscribed_topic_names);
    for (const protocol::AssignedTopic& assigned : current.assigned_partitions)
      if (const auto topic = context_.topics.find(assigned.topic_id))
        shown.assignment.topic_partitions.push_back(
            {topic->id, topic->name, assigned.partitions, {}});
  }
  return out;
}

}  // namespace taffrail::group
