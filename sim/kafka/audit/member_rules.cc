// Rules for the members of groups: epochs, assignments and fencing.
#include "base/internal_topics.h"
#include "sim/kafka/audit/group_story.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;
using ConsumerBeat = protocol::ConsumerGroupHeartbeatRequest;
using Flaw = std::optional<std::string>;

// The target assignment of the current epoch gives each partition of a subscribed topic to one
// subscriber. A coordinator that has not heard of a topic yet assigns none of its partitions.
Flaw flaw_of_target(const Evidence& evidence, const Roster& roster) {
  if (roster.target_epoch != roster.epoch) return std::nullopt;
  HeldPartitions given;
  for (const auto& [id, member] : roster.members)
    for (const auto& [topic, partition] : member.target) {
      const Ledger* log = evidence.find({}, topic, partition);
      if (log == nullptr) continue;
      if (!given.emplace(topic, partition).second) return log->name() + " is in two targets";
      if (!member.has_regex && std::ranges::count(member.topics, log->topic) == 0)
        return fmt::format("member {} does not subscribe to {} of its target", id, log->name());
    }
  for (const auto& [key, log] : evidence.logs) {
    // The operator may have widened an internal topic since.
    if (is_internal_topic(log.topic) || log.is_dropped) continue;
    const auto sibling = given.lower_bound({key.topic, 0});
    if (sibling != given.end() && sibling->first == key.topic &&
        !given.contains({key.topic, key.partition}))
      return log.name() + " is in no target";
  }
  return std::nullopt;
}

Flaw flaw_of_step(const GroupStory& story, const Roster& roster, const std::string& id,
                  const StoredMember& before, const StoredMember& member) {
  if (member.epoch == ConsumerBeat::kLeaveForAWhile) return std::nullopt;
  if (member.epoch < before.epoch)
    return fmt::format("member {} had epoch {}, and has {}", id, before.epoch, member.epoch);
  for (const auto& partition : member.assigned)
    if (!before.holds(partition) && !member.target.contains(partition))
      return fmt::format("member {} gets partition {} outside its target", id, partition.second);
  if (member.speaks_classic || before.speaks_classic) return std::nullopt;
  for (const HeldPartitions* held : {&before.assigned, &before.revoking})
    for (const auto& partition : *held) {
      const auto releases = [&](const Contact& contact) {
        return contact.member == id && contact.owned && !contact.owned->contains(partition) &&
               contact.call->may_cause(roster, contact.succeeded());
      };
      if (!member.holds(partition) && std::ranges::none_of(story.contacts, releases))
        return fmt::format("member {} loses partition {}, which it has not reported as released",
                           id, partition.second);
    }
  return std::nullopt;
}

// The first record of a generation that has a leader holds what that leader has assigned.
Flaw flaw_of_assignment(const Evidence& evidence, const GroupStory& story, const Roster& roster) {
  const auto is_cause = [&](const Call<protocol::SyncGroupRequest>& call) {
    const protocol::SyncGroupRequest& request = call.request;
    if (request.group_id != story.id || request.member_id != roster.leader ||
        request.generation_id != roster.epoch || !call.may_cause(roster, false))
      return false;
    return std::ranges::all_of(roster.members, [&](const auto& member) {
      Slice given;
      for (const auto& one : request.assignments)
        if (one.member_id == member.first) given = one.assignment;
      return given == member.second.assignment;
    });
  };
  if (std::ranges::any_of(evidence.calls<protocol::SyncGroupRequest>(), is_cause))
    return std::nullopt;
  return "the leader of that generation has not sent this assignment";
}

Flaw flaw_of_roster(const Evidence& evidence, const GroupStory& story, const Roster& before,
                    const Roster& roster) {
  if (roster.epoch != 0 && roster.epoch < before.epoch)
    return fmt::format("its epoch was {}", before.epoch);
  const group::Options& limits = evidence.config.groups;
  if (!roster.is_classic && roster.members.size() > before.members.size() &&
      std::ssize(roster.members) > std::max(limits.consumer_size_max, 0))
    return fmt::format("group.consumer.max.size is {}", limits.consumer_size_max);
  std::set<std::string> instances;
  for (const auto& [id, member] : roster.members) {
    if (member.instance && !instances.insert(*member.instance).second)
      return fmt::format("two members have the instance id {}", *member.instance);
    if (member.epoch > roster.epoch) return fmt::format("member {} has epoch {}", id, member.epoch);
    if (member.speaks_classic && (member.session_timeout < limits.session_timeout_min ||
                                  member.session_timeout > limits.session_timeout_max))
      return fmt::format("the session timeout of member {} is not allowed", id);
    const StoredMember* earlier = before.find(id);
    if (earlier != nullptr && !roster.is_classic && !before.is_classic)
      if (Flaw flaw = flaw_of_step(story, roster, id, *earlier, member)) return flaw;
  }
  if (!roster.is_classic) return flaw_of_target(evidence, roster);
  if (roster.leader && !before.leader && before.epoch == roster.epoch)
    return flaw_of_assignment(evidence, story, roster);
  return std::nullopt;
}

bool admits_beat(const Roster& roster, const Contact& beat) {
  const StoredMember* member = roster.find(beat.member);
  if (beat.epoch == ConsumerBeat::kJoin)
    // An instance id is free unless another member of this protocol holds it and has not left.
    return !beat.instance || std::ranges::none_of(roster.members, [&](const auto& other) {
      return other.first != beat.member && other.second.instance == beat.instance &&
             !other.second.speaks_classic && other.second.epoch != ConsumerBeat::kLeaveForAWhile;
    });
  if (roster.is_classic || member == nullptr) return false;
  if (beat.instance && beat.instance != member->instance) return false;
  if (beat.epoch < 0 || beat.epoch == member->epoch) return true;
  // The response with the new epoch may have been lost.
  return beat.epoch == member->previous_epoch && beat.epoch < member->epoch && beat.owned &&
         std::ranges::includes(member->assigned, *beat.owned);
}

Verdict check_fencing(const Evidence& evidence, const GroupStory& story, const Contact& contact) {
  using Kind = Contact::Kind;
  const bool is_beat = contact.kind == Kind::kConsumerHeartbeat;
  if (!is_beat && contact.kind != Kind::kHeartbeat && contact.kind != Kind::kSync)
    return std::nullopt;
  const Window window = contact.call->window(*story.log);
  // A coordinator that is still loading accepts every classic heartbeat.
  if (!contact.code || (contact.kind == Kind::kHeartbeat && !window.steady)) return std::nullopt;
  const auto admits = [&](const Roster& roster) {
    return is_beat ? admits_beat(roster, contact) : story.admits(evidence, roster, contact);
  };
  const std::span<const Roster> rosters = story.within(window);
  const bool is_fenced = is_beat && (contact.code == ErrorCode::kFencedMemberEpoch ||
                                     contact.code == ErrorCode::kUnknownMemberId ||
                                     contact.code == ErrorCode::kFencedInstanceId ||
                                     contact.code == ErrorCode::kUnreleasedInstanceId);
  if (contact.succeeded() ? std::ranges::any_of(rosters, admits)
                          : !is_fenced || !std::ranges::all_of(rosters, admits))
    return std::nullopt;
  const StoredMember* member = rosters.back().find(contact.member);
  return refuted(is_fenced ? Rule::kWronglyRefused : Rule::kNotRefused, *contact.call,
                 fmt::format("answers {} of member {} (instance {}, epoch {}) with {}",
                             contact.kind == Kind::kSync ? "a SyncGroup" : "a heartbeat",
                             contact.member, contact.instance.value_or("none"), contact.epoch,
                             protocol::error_name(*contact.code)),
                 *story.log,
                 member == nullptr
                     ? fmt::format("has no such member of {}", story.id)
                     : fmt::format("has it in {} with instance {} and epoch {}", story.id,
                                   member->instance.value_or("none"), member->epoch))
      .about(subject::group(story.id));
}

bool fits_roster(const Call<protocol::JoinGroupRequest>& call, const Roster& roster) {
  const protocol::JoinGroupResponse& told = *call.response;
  const StoredMember* member = roster.find(told.member_id);
  const auto& offered = call.request.protocols;
  // A join that causes a downgrade is answered with the epoch that the member had in the consumer
  // group, as in Kafka. The same entry replaces that epoch with the group's, which may be higher.
  const bool may_lag = roster.is_downgrade && call.may_cause(roster, true);
  if (member == nullptr ||
      (may_lag ? told.generation_id > member->epoch : told.generation_id != member->epoch) ||
      (call.request.group_instance_id && member->instance != call.request.group_instance_id) ||
      std::ranges::none_of(offered,
                           [&](const auto& one) { return one.name == told.protocol_name; }))
    return false;
  if (told.leader != told.member_id) return told.members.empty();
  return told.members.size() == roster.members.size() &&
         std::ranges::all_of(
             told.members, [&](const auto& one) { return roster.find(one.member_id) != nullptr; });
}

bool fits_roster(const Call<protocol::SyncGroupRequest>& call, const Roster& roster) {
  const StoredMember* member = roster.find(call.request.member_id);
  return member != nullptr && member->epoch == call.request.generation_id &&
         (!roster.is_classic || (roster.leader && member->assignment == call.response->assignment));
}

bool fits_roster(const Call<ConsumerBeat>& call, const Roster& roster) {
  const protocol::ConsumerGroupHeartbeatResponse& told = *call.response;
  const StoredMember* member = roster.find(told.member_id.value_or(""));
  if (call.request.member_epoch == ConsumerBeat::kLeave) return member == nullptr;
  return member != nullptr && member->epoch == told.member_epoch &&
         (!told.assignment || held_in(told.assignment->topic_partitions) == member->assigned);
}

// What a member is told has been recorded.
template <class Request>
Verdict check_recorded(const Evidence& evidence, const GroupStories& stories) {
  for (const Call<Request>& call : evidence.answered<Request>()) {
    const auto found = stories.find(call.request.group_id);
    if (found == stories.end() || call.response->error_code != ErrorCode::kNone) continue;
    const GroupStory& story = found->second;
    const std::span<const Roster> rosters = story.within(call.window(*story.log));
    if (std::ranges::any_of(rosters, [&](const Roster& one) { return fits_roster(call, one); }))
      continue;
    return refuted(Rule::kFalseAssignment, call,
                   fmt::format("answers a {} v{} of member \"{}\" of {}", Request::kApi.name,
                               call.version, call.request.member_id, story.id),
                   *story.log,
                   fmt::format("has another epoch, assignment or list of members in epoch {}",
                               rosters.back().epoch))
        .about(subject::group(story.id));
  }
  return std::nullopt;
}

}  // namespace

Verdict check_members(const Evidence& evidence, const GroupStories& stories) {
  for (const auto& [id, story] : stories) {
    for (size_t at = 1; at < story.rosters.size(); ++at) {
      const Roster& roster = story.rosters[at];
      if (Flaw flaw = flaw_of_roster(evidence, story, story.rosters[at - 1], roster))
        return refuted(Rule::kFalseAssignment, *story.log, roster,
                       fmt::format("has group {} in epoch {} with {} members", id, roster.epoch,
                                   roster.members.size()),
                       *std::move(flaw))
            .about(subject::group(id));
    }
    for (const Contact& contact : story.contacts)
      if (Verdict wrong =
              contact.call->is_current ? check_fencing(evidence, story, contact) : std::nullopt)
        return wrong;
  }
  if (Verdict wrong = check_recorded<protocol::JoinGroupRequest>(evidence, stories)) return wrong;
  if (Verdict wrong = check_recorded<protocol::SyncGroupRequest>(evidence, stories)) return wrong;
  return check_recorded<ConsumerBeat>(evidence, stories);
}

}  // namespace taffrail::sim
