#include "group/notes.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "group/consumer/protocol.h"

namespace taffrail::group {

using protocol::ErrorCode;

namespace {

const NoteKind kNoteJoin("group.join");
const NoteKind kNoteLeave("group.leave");
const NoteKind kNoteEvict("group.evict");
const NoteKind kNoteFence("group.fence");
const NoteKind kNoteRebalance("group.rebalance");
const NoteKind kNoteGeneration("group.generation");
const NoteKind kNoteAssign("group.assign");
const NoteKind kNoteDelete("group.delete");
const NoteKind kNoteQueues("group.queues");
const NoteKind kNoteReply("group.reply");
const NoteKind kNoteCommit("offset.commit");
const NoteKind kNoteStage("offset.stage");
const NoteKind kNoteRefuse("offset.refuse");
const NoteKind kNoteFetch("offset.fetch");
const NoteKind kNoteExpire("offset.expire");
const NoteKind kNoteDeleteOffsets("offset.delete");

/// The words as a list, cut short if it is long; "nothing" if there are none.
std::string listed(const std::vector<std::string>& words) {
  constexpr size_t kListedMax = 16;
  return words.empty() ? "nothing" : joined_up_to(kListedMax, words);
}

std::string text_of(const TopicPartition& at) {
  return fmt::format("{}-{}", at.topic, at.partition);
}

/// `list` holds topic ids, each with its partitions.
std::string partitions_text(const Topics& topics, const auto& list) {
  std::vector<std::string> words;
  for (const auto& topic : list) {
    const std::optional<Topic> known = topics.find(topic.topic_id);
    for (const int32_t partition : topic.partitions)
      words.push_back(text_of({known ? known->name : topic.topic_id.text(), partition}));
  }
  return listed(words);
}

/// `list` holds subtopology ids, each with its partitions.
std::string tasks_text(const auto& list) {
  std::vector<std::string> words;
  for (const StreamsTask& task : tasks_in(list))
    words.push_back(fmt::format("{}_{}", task.subtopology, task.partition));
  return listed(words);
}

std::string assignment_text(const Slice& assignment) {
  const std::optional<ClassicAssignment> parsed = parse_assignment(assignment.view());
  if (!parsed) return fmt::format("{} bytes", assignment.size());
  std::vector<std::string> words;
  for (const auto& [topic, partitions] : parsed->partitions)
    for (const int32_t partition : partitions) words.push_back(text_of({topic, partition}));
  return listed(words);
}

bool is_fencing(ErrorCode error) {
  return error == ErrorCode::kIllegalGeneration || error == ErrorCode::kUnknownMemberId ||
         error == ErrorCode::kFencedInstanceId || error == ErrorCode::kFencedMemberEpoch ||
         error == ErrorCode::kStaleMemberEpoch;
}

void note_change(Runtime& runtime, const std::string& group, const Change& change) {
  using Kind = Change::Kind;
  const auto member = [&](const NoteKind& kind, std::string_view verb, std::string_view rest) {
    runtime.note(kind, [&](Note& note) {
      note.says("{} member {} of group {}{}", verb, change.member, group, rest)
          .about(subject::group(group));
    });
  };
  switch (change.kind) {
    case Kind::kJoined:
      return member(kNoteJoin, "admits", "");
    case Kind::kLeft:
      return member(kNoteLeave, "removes", ", which has asked to leave");
    case Kind::kSessionExpired:
      return member(kNoteEvict, "evicts", ": its session has expired");
    case Kind::kMissedRebalance:
      return member(kNoteEvict, "evicts", ": it has missed the rebalance timeout");
    case Kind::kRestored:
      return member(kNoteEvict, "evicts", ": the cluster was restored");
    case Kind::kReplaced:
      return member(kNoteFence, "fences", ": a new member has its instance id");
    case Kind::kRebalancing:
      return runtime.note(kNoteRebalance, [&](Note& note) {
        note.says("begins a rebalance of group {}", group).about(subject::group(group));
      });
  }
}

/// The notes of the records that one decision has appended.
struct AppendedRecords {
  const Notes& notes;
  const Effects& effects;
  const Cause& cause;
  LogIndex entry;

  /// `sentence(Note&)` returns the text.
  void make(const NoteKind& kind, const auto& sentence) const {
    notes.runtime.note(kind, [&](Note& note) {
      const auto index = static_cast<int64_t>(entry.value);
      note.about(subject::group(effects.group))
          .about(subject::entries(notes.partition.key().text(), index, index));
      note.says("{} (entry {})", sentence(note), index);
    });
  }

  /// Lists the offsets that are set, or else those that are deleted.
  std::string offsets(Note& note, bool set) const {
    const StoredGroup* stored = notes.table.find(effects.group);
    std::vector<std::string> words;
    std::set<std::string> topics;
    for (const Record& record : effects.records) {
      const auto* offset = std::get_if<OffsetRecord>(&record);
      if (offset == nullptr || offset->value.has_value() != set) continue;
      if (topics.insert(offset->at.topic).second) note.about(subject::topic(offset->at.topic));
      std::string& word = words.emplace_back(text_of(offset->at));
      if (set) word += fmt::format("={}", offset->value->offset.value);
      if (set || stored == nullptr || !stored->offsets.contains(offset->at)) continue;
      const protocol::OffsetCommitValue& old = stored->offsets.at(offset->at);
      word += fmt::format("={}", old.offset.value);
      if (!cause.expired_at) continue;
      word += fmt::format(" committed {} ms ago", cause.expired_at->ms - old.commit_timestamp);
      if (old.expire_timestamp >= 0)
        word += fmt::format(" with its own retention of {} ms",
                            old.expire_timestamp - old.commit_timestamp);
    }
    return listed(words);
  }

  std::string membership_at(WallTime wall) const {
    const StoredGroup* stored = notes.table.find(effects.group);
    if (stored != nullptr && stored->streams.epoch)
      return fmt::format("is a streams group of {} members", stored->streams.members.size());
    if (stored == nullptr || (!stored->state && !stored->consumers.epoch))
      return "never had members";
    const size_t members =
        stored->state ? stored->state->members.size() : stored->consumers.members.size();
    if (members > 0) return fmt::format("has {} members", members);
    const int64_t since = stored->state ? stored->state->current_state_timestamp
                                        : empty_since(stored->consumers.epoch->unknown_tags);
    return since < 0 ? "is empty" : fmt::format("has been empty for {} ms", wall.ms - since);
  }

  void offsets_set() const {
    const std::optional<TransactionRef>& transaction = effects.transaction;
    make(transaction ? kNoteStage : kNoteCommit, [&](Note& note) {
      std::string text =
          fmt::format("{} the offsets {} of group {}", transaction ? "stages" : "stores",
                      offsets(note, true), effects.group);
      if (cause.request.empty()) return text + " again, with the ids of their topics";
      if (!cause.member.empty())
        text += fmt::format(" for member {} in generation {}", cause.member, cause.generation);
      if (!transaction) return text;
      const int16_t epoch = transaction->epoch.value;
      note.about(subject::producer(transaction->producer.value, epoch, epoch))
          .about(subject::transactional_id(transaction->id));
      return text + fmt::format(" in the transaction of {} (producer {}, epoch {})",
                                transaction->id, transaction->producer.value, epoch);
    });
  }

  void offsets_deleted() const {
    make(cause.expired_at ? kNoteExpire : kNoteDeleteOffsets, [&](Note& note) {
      if (cause.expired_at)
        return fmt::format(
            "expires offsets of group {}, which {}, by an offsets.retention.minutes of {} ms: {}",
            effects.group, membership_at(*cause.expired_at), notes.options.offsets_retention.ms(),
            offsets(note, false));
      return fmt::format(
          "deletes the offsets {} of group {} {}{}", offsets(note, false), effects.group,
          cause.topic_deleted ? "because their topic was deleted" : "for ", cause.request);
    });
  }

  void group_deleted(std::string_view type) const {
    make(kNoteDelete, [&](Note&) {
      return fmt::format("deletes the {} group {}: {}", type, effects.group,
                         cause.expired_at                  ? "it has no members and no offsets"
                         : cause.request == "DeleteGroups" ? "a client has asked for that"
                                                           : "it changes its protocol");
    });
  }

  void operator()(const StateRecord& record) const {
    if (!record.value) return group_deleted("classic");
    const protocol::GroupMetadataValue& state = *record.value;
    const bool assigned = !state.leader.value_or("").empty();
    make(assigned ? kNoteAssign : kNoteGeneration, [&](Note&) {
      std::vector<std::string> members;
      for (const auto& member : state.members)
        members.push_back(member.member_id +
                          (assigned ? " gets [" + assignment_text(member.assignment) + "]" : ""));
      return fmt::format("{} generation {} of group {}: {}",
                         assigned ? "stores the assignment of" : "begins", state.generation,
                         effects.group, members.empty() ? "no members" : listed(members));
    });
  }

  void operator()(const EpochRecord& record) const {
    if (!record.value) return group_deleted("consumer");
    make(kNoteGeneration, [&](Note&) {
      return fmt::format("sets the epoch of group {} to {}", effects.group, record.value->epoch);
    });
  }

  void operator()(const CurrentRecord& record) const {
    if (!record.value) return;
    make(kNoteAssign, [&](Note&) {
      const auto& revoked = record.value->partitions_pending_revocation;
      return fmt::format(
          "assigns {} to member {} of group {} in member epoch {}{}",
          partitions_text(notes.topics, record.value->assigned_partitions), record.name,
          effects.group, record.value->member_epoch,
          revoked.empty() ? "" : ", and revokes " + partitions_text(notes.topics, revoked));
    });
  }

  void operator()(const ShareEpochRecord& record) const {
    if (!record.value) return group_deleted("share");
    make(kNoteGeneration, [&](Note&) {
      return fmt::format("sets the epoch of group {} to {}", effects.group, record.value->epoch);
    });
  }

  void operator()(const ShareCurrentRecord& record) const {
    if (!record.value) return;
    make(kNoteAssign, [&](Note&) {
      return fmt::format("assigns {} to member {} of share group {} in member epoch {}",
                         partitions_text(notes.topics, record.value->assigned_partitions),
                         record.name, effects.group, record.value->member_epoch);
    });
  }

  void operator()(const ShareQueuesRecord& record) const {
    make(kNoteQueues, [&](Note&) {
      if (!record.value) return fmt::format("records that group {} has no queues", effects.group);
      return fmt::format(
          "records the queues of group {} up to serial {}: open are {}; to open {}; to drop {}",
          effects.group, record.value->last_serial,
          partitions_text(notes.topics, record.value->initialized_topics),
          partitions_text(notes.topics, record.value->initializing_topics),
          partitions_text(notes.topics, record.value->deleting_topics));
    });
  }

  void operator()(const StreamsEpochRecord& record) const {
    if (!record.value) return group_deleted("streams");
    make(kNoteGeneration, [&](Note&) {
      return fmt::format("sets the epoch of streams group {} to {}; its topology is {}",
                         effects.group, record.value->epoch,
                         record.value->validated_topology_epoch < 0 ? "not ready" : "ready");
    });
  }

  void operator()(const StreamsCurrentRecord& record) const {
    if (!record.value) return;
    make(kNoteAssign, [&](Note&) {
      const auto& now = *record.value;
      return fmt::format(
          "assigns the tasks [{}] and the standbys [{}] to member {} of group {} in member epoch "
          "{}, and revokes [{}] and the standbys [{}]",
          tasks_text(now.active_tasks), tasks_text(now.standby_tasks), record.name, effects.group,
          now.member_epoch, tasks_text(now.active_tasks_pending_revocation),
          tasks_text(now.standby_tasks_pending_revocation));
    });
  }

  void operator()(const auto&) const {}
};

std::string fetched_text(const FetchReply& reply) {
  std::vector<std::string> words;
  for (const FetchReply::Item& item : reply.items)
    words.push_back(text_of(item.at) + (item.unstable ? " is unstable"
                                        : item.value  ? fmt::format("={}", item.value->offset.value)
                                                      : " has none"));
  return listed(words);
}

}  // namespace

void Notes::decided(const Effects& effects, const Cause& cause,
                    const Coordinator& coordinator) const {
  const std::string& group = effects.group;
  for (const Change& change : effects.changes) note_change(runtime, group, change);
  const auto own = std::ranges::find(effects.replies, cause.token, &Reply::to);
  if (own == effects.replies.end()) return;
  const ErrorCode error = error_in(own->answer);
  const bool of_offsets = std::holds_alternative<OffsetsReply>(own->answer);
  if (is_fencing(error) || (of_offsets && error != ErrorCode::kNone)) {
    runtime.note(of_offsets ? kNoteRefuse : kNoteFence, [&](Note& note) {
      note.says(
              "refuses {} of member \"{}\" in generation {} with {}: group {} is in generation {}",
              cause.request, cause.member, cause.generation, protocol::error_name(error), group,
              coordinator.generation_of(group))
          .about(subject::group(group));
    });
  } else if (const auto* fetched = std::get_if<FetchReply>(&own->answer)) {
    runtime.note(kNoteFetch, [&](Note& note) {
      note.says("reads the offsets of group {}, with entry {} applied: {}", group,
                partition.applied().index.value, fetched_text(*fetched))
          .about(subject::group(group));
    });
  }
}

void Notes::appended(const Effects& effects, const Cause& cause, LogIndex entry) const {
  const AppendedRecords records{*this, effects, cause, entry};
  bool set = false;
  bool deleted = false;
  for (const Record& record : effects.records)
    if (const auto* offset = std::get_if<OffsetRecord>(&record))
      (offset->value ? set : deleted) = true;
  if (set) records.offsets_set();
  if (deleted) records.offsets_deleted();
  for (const Record& record : effects.records) std::visit(records, record);
}

bool Notes::is_worth_a_note(const Answer& answer) {
  if (error_in(answer) != ErrorCode::kNone) return false;
  if (const auto* beat = std::get_if<protocol::ConsumerGroupHeartbeatResponse>(&answer))
    return beat->assignment.has_value();
  if (const auto* beat = std::get_if<StreamsBeatReply>(&answer))
    return beat->active_tasks.has_value();
  return std::holds_alternative<protocol::JoinGroupResponse>(answer) ||
         std::holds_alternative<protocol::SyncGroupResponse>(answer) ||
         std::holds_alternative<OffsetsReply>(answer);
}

void Notes::replied(const std::string& group, const Answer& answer, LogIndex gate) const {
  runtime.note(kNoteReply, [&](Note& note) {
    if (const auto* join = std::get_if<protocol::JoinGroupResponse>(&answer))
      note.says("sends generation {} to member {}", join->generation_id, join->member_id);
    else if (const auto* sync = std::get_if<protocol::SyncGroupResponse>(&answer))
      note.says("sends the assignment [{}] to a member", assignment_text(sync->assignment));
    else if (const auto* beat = std::get_if<protocol::ConsumerGroupHeartbeatResponse>(&answer))
      note.says("sends member epoch {} and the assignment [{}] to member {}", beat->member_epoch,
                partitions_text(topics, beat->assignment->topic_partitions),
                beat->member_id.value_or(""));
    else if (const auto* told = std::get_if<StreamsBeatReply>(&answer))
      note.says("sends member epoch {} and the tasks [{}] to member {}", told->member_epoch,
                tasks_text(*told->active_tasks), told->member_id);
    else
      note.says("acknowledges a change to the offsets");
    note.text += " of group " + group;
    note.about(subject::group(group));
    if (gate == LogIndex{}) return;
    const auto index = static_cast<int64_t>(gate.value);
    note.text += fmt::format(", after entry {} is committed", index);
    note.about(subject::entries(partition.key().text(), index, index));
  });
}

}  // namespace taffrail::group
