#include "sim/kafka/audit/group_story.h"

#include "base/internal_topics.h"
#include "client/consumer/group_assignment.h"
#include "sim/kafka/audit/items.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

void add_classic_members(const protocol::GroupMetadataValue& state, Roster& roster) {
  roster.epoch = state.generation;
  roster.leader = state.leader;
  for (const auto& stored : state.members) {
    StoredMember& member = roster.members[stored.member_id];
    member.epoch = state.generation;
    member.instance = stored.group_instance_id;
    member.session_timeout = Duration::from_ms(stored.session_timeout);
    member.rebalance_timeout = Duration::from_ms(stored.rebalance_timeout);
    member.topics = client::decode_subscription(stored.subscription).value_or(member.topics);
    member.assignment = stored.assignment;
  }
}

void add_consumers(const group::ConsumerState& state, Duration session, Roster& roster) {
  roster.is_classic = false;
  roster.epoch = state.epoch ? state.epoch->epoch : 0;
  if (state.target_epoch && state.target_epoch->assignment_timestamp != 0)
    roster.target_epoch = state.target_epoch->assignment_epoch;
  for (const auto& [id, stored] : state.members) {
    StoredMember& member = roster.members[id];
    if (stored.meta) {
      const auto& classic = stored.meta->classic_member_metadata;
      member.instance = stored.meta->instance_id;
      member.speaks_classic = classic.has_value();
      member.session_timeout = classic ? Duration::from_ms(classic->session_timeout_ms) : session;
      member.rebalance_timeout = Duration::from_ms(stored.meta->rebalance_timeout_ms);
      member.topics = stored.meta->subscribed_topic_names;
      member.has_regex = !stored.meta->subscribed_topic_regex.value_or("").empty();
    }
    if (stored.target) member.target = held_in(stored.target->topic_partitions);
    if (!stored.current) continue;
    member.epoch = stored.current->member_epoch;
    member.previous_epoch = stored.current->previous_member_epoch;
    member.assigned = held_in(stored.current->assigned_partitions);
    member.revoking = held_in(stored.current->partitions_pending_revocation);
  }
}

void read_group_log(const Evidence& evidence, const Ledger& log, GroupStories& stories) {
  group::Table members;  // It gets no offsets: the audit has its own rules for those.
  for (const LedgerBatch& batch : log.batches) {
    if (batch.marker) continue;
    std::set<std::string> changed;
    for (const LedgerRecord& record : log.between(batch.base, batch.next)) {
      std::optional<ByteView> value;
      if (record.value) value = as_bytes(*record.value);
      const auto decoded = group::decode(as_bytes(record.key.value_or("")), value);
      if (!decoded || !*decoded) continue;
      GroupStory& story = stories[group::group_of(**decoded)];
      story.id = group::group_of(**decoded);
      story.log = &log;
      if (const auto* offset = std::get_if<group::OffsetRecord>(&**decoded)) {
        story.offsets[offset->at].push_back({&batch, offset->value});
      } else {
        members.apply(**decoded);
        changed.insert(story.id);
        story.has_lost_members |= batch.is_lost;
      }
    }
    for (const std::string& id : changed) {
      const bool was_classic = stories[id].rosters.back().is_classic;
      Roster& roster = stories[id].rosters.emplace_back();
      static_cast<Applied&>(roster) = batch;
      const group::StoredGroup* stored = members.find(id);
      if (stored != nullptr && !stored->consumers.empty())
        add_consumers(stored->consumers, evidence.config.groups.consumer_session_timeout, roster);
      else if (stored != nullptr && stored->state)
        add_classic_members(*stored->state, roster);
      roster.is_downgrade = !was_classic && roster.is_classic;
    }
  }
}

std::optional<ErrorCode> code_in(const auto& call) {
  if (!call.response) return std::nullopt;
  if constexpr (requires { call.response->error_code; })
    return call.response->error_code;
  else
    return ErrorCode::kUnknownServerError;  // Each partition has a code of its own.
}

void add_contacts(const Evidence& evidence, GroupStories& stories) {
  using Kind = Contact::Kind;
  const auto add = [&](const auto& call, Contact contact) {
    if (const auto story = stories.find(call.request.group_id); story != stories.end())
      story->second.contacts.push_back(std::move(contact));
  };
  const auto add_plain = [&](Kind kind, const auto& call, int32_t epoch) {
    const auto& request = call.request;
    add(call, {kind, &call, request.member_id, request.group_instance_id, epoch, code_in(call)});
  };
  for (const auto& call : evidence.calls<protocol::JoinGroupRequest>()) {
    const bool is_named = code_in(call) == ErrorCode::kNone;
    add(call, {Kind::kJoin, &call, is_named ? call.response->member_id : call.request.member_id,
               call.request.group_instance_id, -1, code_in(call)});
  }
  for (const auto& call : evidence.calls<protocol::SyncGroupRequest>())
    add_plain(Kind::kSync, call, call.request.generation_id);
  for (const auto& call : evidence.calls<protocol::HeartbeatRequest>())
    add_plain(Kind::kHeartbeat, call, call.request.generation_id);
  for (const auto& call : evidence.calls<protocol::OffsetCommitRequest>())
    add_plain(Kind::kCommit, call, call.request.generation_id_or_member_epoch);
  for (const auto& call : evidence.calls<protocol::TxnOffsetCommitRequest>())
    add_plain(Kind::kCommit, call, call.request.generation_id);
  for (const auto& call : evidence.calls<protocol::LeaveGroupRequest>()) {
    if (call.version < 3)
      add(call, {Kind::kLeave, &call, call.request.member_id, {}, -1, code_in(call)});
    for (const auto& one : call.request.members)
      add(call, {Kind::kLeave, &call, one.member_id, one.group_instance_id, -1, code_in(call)});
  }
  for (const auto& call : evidence.calls<protocol::ConsumerGroupHeartbeatRequest>()) {
    const protocol::ConsumerGroupHeartbeatRequest& request = call.request;
    Contact contact{Kind::kConsumerHeartbeat, &call,        request.member_id, request.instance_id,
                    request.member_epoch,     code_in(call)};
    if (request.member_id.empty() && call.response)
      contact.member = call.response->member_id.value_or("");
    if (request.topic_partitions) contact.owned = held_in(*request.topic_partitions);
    add(call, std::move(contact));
  }
}

}  // namespace

const StoredMember* Roster::find(const std::string& member) const {
  const auto found = members.find(member);
  return found == members.end() ? nullptr : &found->second;
}

size_t GroupStory::position_at(LogIndex index) const {
  const auto later = std::ranges::upper_bound(rosters, index, {}, &Applied::index);
  return static_cast<size_t>(later - rosters.begin()) - 1;
}

std::span<const Roster> GroupStory::within(const Window& window) const {
  const size_t first = position_at(window.first);
  return std::span(rosters).subspan(first, position_at(window.last) - first + 1);
}

// A classic group records its members only when a generation begins and when it is assigned.
bool GroupStory::admits(const Evidence& evidence, const Roster& roster,
                        const Contact& contact) const {
  constexpr int32_t kUnrecordedMax = 50;
  const StoredMember* member = roster.find(contact.member);
  if (member != nullptr && contact.instance && contact.instance != member->instance &&
      (roster.is_classic || contact.kind != Contact::Kind::kCommit))
    return false;
  if (!roster.is_classic) return member != nullptr && member->epoch == contact.epoch;
  const auto is_its_join = [&](const Contact& join) {
    return join.kind == Contact::Kind::kJoin && join.member == contact.member &&
           join.code != ErrorCode::kUnknownMemberId && join.call->sent <= contact.call->answered &&
           (!join.succeeded() || join.call->answered >= contact.call->sent);
  };
  if (member == nullptr && (contact.member.empty() || std::ranges::none_of(contacts, is_its_join)))
    return false;
  // If the record of a generation was refused, the coordinator counts on without it.
  return contact.epoch == roster.epoch ||
         (contact.epoch > roster.epoch && contact.epoch < roster.epoch + kUnrecordedMax &&
          !evidence.is_prompt(roster.after, contact.call->answered));
}

GroupStories tell_stories(const Evidence& evidence) {
  GroupStories stories;
  for (const auto& [key, log] : evidence.logs)
    if (log.topic == kOffsetsTopic) read_group_log(evidence, log, stories);
  add_contacts(evidence, stories);
  for (auto& [id, story] : stories)
    std::ranges::stable_sort(story.contacts, {}, [](const Contact& one) { return one.call->sent; });
  return stories;
}

Verdict check_groups(const Evidence& evidence) {
  GroupStories stories = tell_stories(evidence);
  const Verdict of_offsets = check_offsets(evidence, stories);
  std::erase_if(stories, [](const auto& story) { return story.second.has_lost_members; });
  if (Verdict wrong = check_members(evidence, stories)) return wrong;
  for (const auto& [id, story] : stories)
    if (Verdict wrong = check_sessions(evidence, story)) return wrong;
  return of_offsets;
}

}  // namespace taffrail::sim
