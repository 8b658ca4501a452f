#include "group/streams/group.h"

#include <algorithm>
#include <ranges>

#include "base/check.h"

namespace taffrail::group {

using protocol::ErrorCode;

StreamsGroup::StreamsGroup(std::string id, const Options& options, const Topics& topics,
                           const StreamsState& stored, Instant now)
    : id_(std::move(id)), options_(options), topics_(topics) {
  for (const Record& record : stored.records(id_)) apply(record);
  resume_sessions(now, 0);
}

void StreamsGroup::emit(Record record, Effects& out) {
  CHECK(group_of(record) == id_, "a group writes only its own records");
  out.undo.push_back(state_.before(record));
  apply(record);
  out.records.push_back(std::move(record));
}

void StreamsGroup::hold(const std::string& member, const Current& current, bool held) {
  const auto mark = [&](const auto& list, std::set<std::string> Holders::* role) {
    for (const StreamsTask& task : tasks_in(list)) {
      Holders& holders = holders_[task];
      if (held)
        (holders.*role).insert(member);
      else
        (holders.*role).erase(member);
      if (holders.active.empty() && holders.standby.empty()) holders_.erase(task);
    }
  };
  mark(current.active_tasks, &Holders::active);
  mark(current.standby_tasks, &Holders::standby);
  mark(current.active_tasks_pending_revocation, &Holders::active);
  mark(current.standby_tasks_pending_revocation, &Holders::standby);
}

void StreamsGroup::apply(const Record& record) {
  if (const auto* current = std::get_if<StreamsCurrentRecord>(&record)) {
    hold(current->name, current_of(current->name), false);
    if (current->value) hold(current->name, *current->value, true);
    if (meta_of(current->name).user_endpoint) endpoints_.reset();
  } else if (const auto* member = std::get_if<StreamsMemberRecord>(&record)) {
    if (const auto& old = meta_of(member->name).instance_id)
      if (const auto it = instances_.find(*old);
          it != instances_.end() && it->second == member->name)
        instances_.erase(it);
    if (member->value && member->value->instance_id)
      instances_[*member->value->instance_id] = member->name;
    endpoints_.reset();
  } else if (const auto* topology = std::get_if<StreamsTopologyRecord>(&record)) {
    layout_.reset();
    readers_.clear();
    if (topology->value) {
      for (const protocol::StreamsSubtopology& part : topology->value->subtopologies) {
        // A list may repeat a topic, and each committed offset visits all readers of its topic.
        std::set<std::string_view> inputs(part.source_topics.begin(), part.source_topics.end());
        for (const auto& input : part.repartition_source_topics) inputs.insert(input.name);
        for (const std::string_view name : inputs) readers_.emplace(name, part.subtopology_id);
      }
    }
  }
  state_.apply(record);
}

// Gives exactly the members a session, and exactly those that are revoking a deadline for it.
void StreamsGroup::resume_sessions(Instant now, int resends) {
  std::erase_if(sessions_, [&](const auto& one) { return !state_.members.contains(one.first); });
  const Session fresh{now + configs().session_timeout, Instant::never(), resends};
  for (const auto& [id, member] : state_.members) {
    Instant& ends = sessions_.try_emplace(id, fresh).first->second.revocation_ends;
    if (current_of(id).state != MemberState::kUnrevokedTasks)
      ends = Instant::never();
    else if (ends == Instant::never())
      ends = now + Duration::from_ms(std::max(meta_of(id).rebalance_timeout_ms, 1));
  }
}

void StreamsGroup::undo(const std::vector<Record>& undo, Instant now) {
  if (undo.empty()) return;
  for (const Record& record : std::views::reverse(undo)) apply(record);
  resume_sessions(now, 1);
}

const StreamsGroup::Meta& StreamsGroup::meta_of(const std::string& member) const {
  static const Meta kNone;
  const auto it = state_.members.find(member);
  return it == state_.members.end() || !it->second.meta ? kNone : *it->second.meta;
}

const StreamsGroup::Current& StreamsGroup::current_of(const std::string& member) const {
  static const Current kNone;
  const auto it = state_.members.find(member);
  return it == state_.members.end() || !it->second.current ? kNone : *it->second.current;
}

const std::string* StreamsGroup::holder_of(const Request& request) const {
  const auto it = request.instance_id ? instances_.find(*request.instance_id) : instances_.end();
  return it == instances_.end() ? nullptr : &it->second;
}

const TopologyLayout& StreamsGroup::layout() {
  if (layout_ && layout_version_ == topics_.version()) return *layout_;
  static const Subtopologies kNone;
  layout_ = lay_out(state_.topology ? state_.topology->subtopologies : kNone, topics_);
  layout_version_ = topics_.version();
  endpoints_.reset();
  return *layout_;
}

void StreamsGroup::continue_from(int32_t generation, Effects& out) {
  CHECK(!exists(), "only a new group continues the generations of another");
  emit(StreamsEpochRecord{id_, protocol::StreamsGroupMetadataValue{.epoch = generation}}, out);
  emit(StreamsTargetEpochRecord{id_, {{.assignment_epoch = generation}}}, out);
}

// The epoch comes first. If the log gets only a part of the records, a new assignment is still due.
void StreamsGroup::remove_members(const std::vector<std::string>& ids, WallTime wall,
                                  Effects& out) {
  auto value = state_.epoch.value_or(protocol::StreamsGroupMetadataValue());
  value.epoch = epoch() + 1;
  value.unknown_tags = {};
  if (ids.size() == size()) set_empty_since(value.unknown_tags, wall.ms);
  emit(StreamsEpochRecord{id_, std::move(value)}, out);
  for (const std::string& id : ids) erase_member(id, out);
}

void StreamsGroup::erase_member(const std::string& id, Effects& out) {
  emit(StreamsCurrentRecord{id_, id, {}}, out);
  emit(StreamsTargetRecord{id_, id, {}}, out);
  emit(StreamsMemberRecord{id_, id, {}}, out);
  sessions_.erase(id);
}

void StreamsGroup::leave(const Beat& beat, Effects& out) {
  const std::string& id = beat.request.member_id;
  if (beat.request.member_epoch == Request::kLeave) {
    out.changes.push_back({Change::Kind::kLeft, id});
    return remove_members({id}, beat.wall, out);
  }
  // Its tasks wait for a successor until its session ends. It keeps no previous epoch, so that a
  // late heartbeat cannot bring it back and lock the successor out.
  Current away{.member_epoch = Request::kLeaveForAWhile,
               .previous_member_epoch = Request::kLeaveForAWhile};
  away.active_tasks = current_of(id).active_tasks;
  away.standby_tasks = current_of(id).standby_tasks;
  emit(StreamsCurrentRecord{id_, id, std::move(away)}, out);
  sessions_.at(id).revocation_ends = Instant::never();
}

// The successor inherits the target, and gets its tasks from reconcile(). It may run in another
// process, which may already have a copy of one of them (I-G9).
void StreamsGroup::replace(const std::string& old_id, const std::string& id, Effects& out) {
  CHECK(is_away(old_id) && !state_.members.contains(id), "a new member replaces one that has left");
  const StreamsState::Member old = state_.members.at(old_id);
  out.changes.push_back({Change::Kind::kReplaced, old_id});
  erase_member(old_id, out);
  emit(StreamsMemberRecord{id_, id, old.meta}, out);
  if (old.target) emit(StreamsTargetRecord{id_, id, old.target}, out);
}

void StreamsGroup::evict_all(WallTime wall, Effects& out) {
  std::vector<std::string> ids;
  for (const auto& [id, member] : state_.members) {
    ids.push_back(id);
    out.changes.push_back({Change::Kind::kRestored, id});
  }
  if (!ids.empty()) remove_members(ids, wall, out);
}

void StreamsGroup::on_time(Instant now, WallTime wall, Effects& out) {
  std::vector<std::string> lost;
  for (const auto& [id, session] : sessions_) {
    if (session.ends > now && session.revocation_ends > now) continue;
    lost.push_back(id);
    out.changes.push_back(
        {session.ends <= now ? Change::Kind::kSessionExpired : Change::Kind::kMissedRebalance, id});
  }
  if (!lost.empty()) remove_members(lost, wall, out);
}

Instant StreamsGroup::next_deadline() const {
  Instant next = Instant::never();
  for (const auto& [id, session] : sessions_)
    next = std::min({next, session.ends, session.revocation_ends});
  return next;
}

void StreamsGroup::remove(Effects& out) {
  CHECK(size() == 0, "only an empty group is deleted");
  for (Record& record : state_.tombstones(id_)) emit(std::move(record), out);
  CHECK(!exists(), "tombstones leave nothing of a group");
}

// A thread takes the epoch for a transaction's offsets from its last poll, so that epoch often lags
// behind the heartbeats. It is good for the tasks that the member has held ever since.
//
// Kafka accepts any partition in the current epoch. But a member may report that it lacks a task
// which it is just starting, and then that task goes to another member at once. Both would commit
// its offsets, so a task that another member holds is refused here in every epoch. The other member
// may have left again, so a transaction also needs the task if nobody holds it.
ErrorCode StreamsGroup::check_commit(int16_t version, int32_t epoch, const std::string& member,
                                     const std::vector<TopicPartition>& of,
                                     bool in_transaction) const {
  if (epoch < 0 && state_.members.empty()) return ErrorCode::kNone;
  if (!state_.members.contains(member)) return ErrorCode::kUnknownMemberId;
  if (version < 9) return ErrorCode::kUnsupportedVersion;
  const Current& current = current_of(member);
  if (epoch > current.member_epoch) return ErrorCode::kStaleMemberEpoch;
  const bool lags = epoch < current.member_epoch;
  TaskSet held_since;
  for (const auto* list : {&current.active_tasks, &current.active_tasks_pending_revocation})
    if (lags)
      for (const auto& [task, since] : epochs_in(*list, current.member_epoch)) {
        if (since <= epoch) held_since.insert(task);
      }
  const auto may_commit = [&](const StreamsTask& task) {
    if (lags) return held_since.contains(task);
    const auto it = holders_.find(task);
    if (it == holders_.end() || it->second.active.empty()) return !in_transaction;
    return it->second.active.contains(member);
  };
  for (const TopicPartition& at : of) {
    const auto [first, end] = readers_.equal_range(at.topic);
    const auto permits = [&](const auto& one) { return may_commit({one.second, at.partition}); };
    if (first == end ? lags : std::none_of(first, end, permits))
      return ErrorCode::kStaleMemberEpoch;
  }
  return ErrorCode::kNone;
}

ErrorCode StreamsGroup::check_fetch(const std::optional<std::string>& member, int32_t epoch) const {
  if ((!member || member->empty()) && epoch < 0) return ErrorCode::kNone;
  if (!state_.members.contains(member.value_or(""))) return ErrorCode::kUnknownMemberId;
  return epoch == current_of(*member).member_epoch ? ErrorCode::kNone
                                                   : ErrorCode::kStaleMemberEpoch;
}

std::set<std::string> StreamsGroup::subscribed_topics() const {
  std::set<std::string> names;
  if (size() > 0)
    for (const auto& [topic, subtopology] : readers_) names.insert(topic);
  return names;
}

}  // namespace taffrail::group
