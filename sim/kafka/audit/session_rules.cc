// Rules for when a coordinator removes a member: not before a timeout, and not long after it.
#include "sim/kafka/audit/group_story.h"

namespace taffrail::sim {
namespace {

bool is_accepted_heartbeat(const Contact& contact) {
  return contact.succeeded() &&
         (contact.kind == Contact::Kind::kHeartbeat ||
          (contact.kind == Contact::Kind::kConsumerHeartbeat && contact.epoch > 0));
}

// The position of the roster since which the member has had to revoke the same partitions.
size_t revoking_since(const GroupStory& story, size_t position, const std::string& id) {
  const StoredMember& member = *story.rosters[position].find(id);
  for (;; --position) {
    const StoredMember* earlier = story.rosters[position - 1].find(id);
    if (earlier == nullptr || earlier->revoking != member.revoking ||
        earlier->epoch != member.epoch || earlier->previous_epoch != member.previous_epoch)
      return position;
  }
}

// True if the request removes the member, or puts another in its place.
bool may_remove(const Contact& contact, const std::string& id, const StoredMember& member) {
  using Kind = Contact::Kind;
  const bool has_instance = member.instance && contact.instance == member.instance;
  if (contact.kind == Kind::kLeave)
    return contact.instance ? has_instance && (contact.member.empty() || contact.member == id)
                            : contact.member == id;
  if (contact.kind == Kind::kJoin) return has_instance && contact.member != id;
  if (contact.kind != Kind::kConsumerHeartbeat) return false;
  return contact.member == id ? contact.epoch == -1 : has_instance && contact.epoch == 0;
}

// The earliest time at which a timer may remove the member; nothing if the requests do not tell.
std::optional<Instant> earliest_removal(const GroupStory& story, size_t position,
                                        const std::string& id, const StoredMember& member) {
  const Roster& removal = story.rosters[position];
  const Roster& revocation = story.rosters[revoking_since(story, position - 1, id)];
  std::optional<Instant> heard;
  Instant revokes = member.revoking.empty() ? Instant::never() : revocation.after;
  bool is_synced = !member.speaks_classic;
  Instant joined;
  for (const Contact& contact : story.contacts) {
    const Exchange& call = *contact.call;
    if (call.sent > removal.by) break;
    const bool is_over = heard && contact.code && call.answered < *heard;
    if (may_remove(contact, id, member) && !is_over &&
        (!contact.code || call.answered >= story.rosters[position - 1].after ||
         contact.member == id || contact.kind == Contact::Kind::kLeave))
      return std::nullopt;
    if (contact.member != id) continue;
    if (!member.revoking.empty() && call.may_cause(revocation, contact.succeeded()))
      revokes = std::min(revokes, call.sent);
    // A member that has joined and not synced is removed in spite of its heartbeats.
    if (contact.kind == Contact::Kind::kJoin && !contact.code) return std::nullopt;
    if (contact.kind == Contact::Kind::kJoin) {
      is_synced = false;
      joined = std::max(joined, call.answered);
    }
    // A join that is still under way on another connection may arrive after the sync.
    if (contact.kind == Contact::Kind::kSync && contact.succeeded())
      is_synced = contact.epoch == member.epoch && call.sent >= joined;
    const Window window = call.window(*story.log);
    if (is_accepted_heartbeat(contact) && window.steady && window.first_term == removal.term &&
        window.last < removal.index)
      heard = call.sent;
  }
  if (!heard || !is_synced) return std::nullopt;
  if (member.speaks_classic) revokes = std::min(revokes, *heard);
  const Instant by_session = *heard + at_least(member.session_timeout);
  if (revokes == Instant::never()) return by_session;
  return std::min(by_session, revokes + at_least(member.rebalance_timeout));
}

Verdict check_removals(const Evidence& evidence, const GroupStory& story) {
  for (size_t at = 2; at < story.rosters.size(); ++at) {
    const Roster& roster = story.rosters[at];
    for (const auto& [id, member] : story.rosters[at - 1].members) {
      if (roster.find(id) != nullptr) continue;
      // A full classic group removes the members that rejoin last.
      if (member.speaks_classic && evidence.config.groups.size_max != INT32_MAX) continue;
      const std::optional<Instant> earliest = earliest_removal(story, at, id, member);
      if (!earliest || roster.by >= *earliest ||
          !evidence.is_prompt(*earliest - member.session_timeout, roster.by))
        continue;
      return refuted(Rule::kTooEarly, *story.log, roster,
                     fmt::format("removes member {} from {}", id, story.id),
                     fmt::format("the member has not left, and its timeouts run for another {} ms",
                                 (*earliest - roster.by).ms()))
          .about(subject::group(story.id));
    }
  }
  return std::nullopt;
}

// When the coordinator last had a reason to restart the member's session, before `beat`.
Instant last_heard(const GroupStory& story, const Contact& beat, const Window& window) {
  Instant heard = story.log->opened(window.first_term);
  for (const Contact& other : story.contacts)
    if (&other != &beat && other.call->sent <= beat.call->answered &&
        (other.member == beat.member || (other.member.empty() && other.instance)))
      heard = std::max(heard, other.call->answered);
  // A change of the group's protocol restarts all sessions.
  for (size_t at = 1; at <= story.position_at(window.last); ++at)
    if (story.rosters[at].is_classic != story.rosters[at - 1].is_classic)
      heard = std::max(heard, story.rosters[at].by);
  return heard;
}

Verdict check_overdue(const Evidence& evidence, const GroupStory& story, const Contact& beat) {
  const Exchange& call = *beat.call;
  const Window window = call.window(*story.log);
  const size_t position = story.position_at(window.first);
  const StoredMember* member = story.rosters[position].find(beat.member);
  if (!window.steady || member == nullptr) return std::nullopt;
  const auto wrong = [&](Instant since, Duration timeout, const char* what) -> Verdict {
    if (since >= call.sent || call.sent - since <= at_most(timeout) ||
        !evidence.is_prompt(since, call.answered))
      return std::nullopt;
    return refuted(Rule::kTooLate, call,
                   fmt::format("accepts a heartbeat of member {} of {} {} ms after {}", beat.member,
                               story.id, (call.sent - since).ms(), what),
                   *story.log, fmt::format("has a timeout of {} ms for that", timeout.ms()))
        .about(subject::group(story.id));
  };
  if (Verdict late =
          wrong(last_heard(story, beat, window), member->session_timeout, "its last request"))
    return late;
  const StoredMember* finally = story.within(window).back().find(beat.member);
  if (member->revoking.empty() || member->speaks_classic || finally == nullptr ||
      *finally != *member)
    return std::nullopt;
  const Instant asked = story.rosters[revoking_since(story, position, beat.member)].by;
  return wrong(std::max(asked, story.log->opened(window.first_term)), member->rebalance_timeout,
               "it had to revoke partitions");
}

}  // namespace

Verdict check_sessions(const Evidence& evidence, const GroupStory& story) {
  for (const Contact& contact : story.contacts)
    if (contact.call->is_current && is_accepted_heartbeat(contact))
      if (Verdict wrong = check_overdue(evidence, story, contact)) return wrong;
  return check_removals(evidence, story);
}

}  // namespace taffrail::sim
