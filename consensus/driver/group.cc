#include "consensus/driver/group.h"

#include <fmt/core.h>

#include "base/check.h"
#include "consensus/driver/state.h"
#include "consensus/raft/membership.h"
#include "consensus/raft/quorum.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNotePropose("raft.propose");
const NoteKind kNoteConfirm("raft.confirm");

void note_confirmed(RaftGroupState& g, Instant asked) {
  g.driver.runtime.note(kNoteConfirm, [&](Note& note) {
    note.says("is confirmed as the leader of {} in term {}", g.key.text(), g.raft.term().value)
        .about(subject::log(g.key.text()));
    for (const ReplicaId& voter : g.raft.configuration().all_voters())
      if (const auto* answer = g.driver.heartbeats.answer_of(g.key, voter))
        note.text += fmt::format("; n{} has answered a heartbeat from {} the question",
                                 voter.node.value, answer->sent < asked ? "before" : "after");
  });
}

std::string damage_text(const RaftGroupState& g) {
  if (g.events.lacks_state())
    return "its snapshot is damaged: nothing is served until another replica sends one";
  if (g.compacted_is_damaged())
    return "its compacted records are damaged: the damaged part is not served until they are "
           "copied from another replica";
  const std::vector<std::pair<LogIndex, LogIndex>> holes = g.log.holes();
  return fmt::format(
      "entries {} to {}{} are damaged or missing: they are not served until they are fetched from "
      "another replica",
      holes.front().first.value, holes.front().second.value - 1,
      holes.size() > 1 ? fmt::format(" and {} more ranges", holes.size() - 1) : "");
}

}  // namespace

Result<LogView> view_of(const Log& log, const Configuration& bootstrap) {
  Configuration at_prefix = bootstrap;
  std::map<LogIndex, Configuration> later;
  for (const Entry& entry : log.configs()) {
    Configuration configuration = TRY(decode_configuration(entry.payload));
    if (entry.meta.index <= log.prefix().index) {
      at_prefix = std::move(configuration);
    } else {
      later.emplace(entry.meta.index, std::move(configuration));
    }
  }
  LogView view(log.prefix(), std::move(at_prefix));
  const auto& runs = log.term_runs();
  for (size_t i = 0; i < runs.size(); ++i) {
    const LogIndex end = i + 1 < runs.size() ? runs[i + 1].first : log.last_index() + 1;
    // Where a hole hides the beginning, its entries count to the first term that is known.
    const LogIndex from = i == 0 ? log.first_index() : std::max(runs[i].first, log.first_index());
    // The last run before a hole may be older than a prefix that lies in the hole.
    const Term term = std::max(runs[i].term, log.prefix().term);
    for (LogIndex index = from; index < end; ++index) {
      const auto it = later.find(index);
      if (it == later.end()) {
        view.append({index, term});
      } else {
        view.append({index, term}, it->second);
      }
    }
  }
  // A run that is first seen in a hole, or after it, began somewhere in there. The last entry's
  // term is known.
  LogIndex known;
  for (const auto& [first, end] : log.holes())
    for (const auto& run : runs)
      if (first <= run.first && run.first <= end && log.term_at(first - 1) != run.term)
        known = std::max(known, std::min(run.first, log.committed()));
  if (known > log.prefix().index) view.hide_terms_below(known);
  return view;
}

RaftGroup::RaftGroup(std::unique_ptr<RaftGroupState> state) : state_(std::move(state)) {}
RaftGroup::~RaftGroup() = default;
const PartitionKey& RaftGroup::key() const { return state_->key; }
Role RaftGroup::role() const { return state_->raft.role(); }
Term RaftGroup::term() const { return state_->raft.term(); }
LogIndex RaftGroup::commit() const { return state_->raft.commit(); }
Offset RaftGroup::commit_offset() const { return state_->commit_offset; }
const Configuration& RaftGroup::configuration() const { return state_->raft.configuration(); }
const std::string& RaftGroup::quarantine() const { return state_->quarantine; }
const Raft& RaftGroup::raft() const { return state_->raft; }

std::string RaftGroup::trouble() const {
  const RaftGroupState& g = *state_;
  if (g.history.dispute) return g.history.dispute->text;
  if (!g.quarantine.empty())
    return fmt::format(
        "it has stopped, because it received data that breaks an invariant ({}). Stop any node "
        "that has missed a restore or an unclean election. If there is none, restart this "
        "replica's broker, and report this as a bug",
        g.quarantine);
  if (std::string doubt = g.driver.doubts.trouble(*state_); !doubt.empty()) return doubt;
  if (!g.awaits_repair()) return {};
  return fmt::format(
      "{}. If no replica has a copy, {}", damage_text(g),
      g.key == kMetadataPartition
          ? "start the brokers with --unclean, which discards the metadata from the damage on"
          : "`topic elect NAME PARTITION --unclean` gives up what is unreadable, and keeps the "
            "rest");
}

std::optional<LogIndex> RaftGroup::disputed_entry() const {
  if (!state_->history.dispute) return std::nullopt;
  return state_->history.dispute->index;
}

std::string RaftGroup::disputes_of_others() const { return state_->driver.histories.reported(); }

void RaftGroup::put_in_quarantine(std::string_view invariant, const std::string& detail) {
  taffrail::put_in_quarantine(*state_, invariant, detail);
}

const Log& RaftGroup::log() const { return state_->log; }

BrokerId RaftGroup::leader() const {
  const auto leader = state_->raft.leader();
  return leader && state_->quarantine.empty() ? leader->node : kNoBroker;
}

bool RaftGroup::commit_is_current() const {
  return state_->raft.role() == Role::kLeader && state_->opened_term == state_->raft.term();
}

LogIndex RaftGroup::opened_at() const { return state_->opened_at; }

Result<EntryId> RaftGroup::propose(std::span<Entry> entries) {
  RaftGroupState& g = *state_;
  if (!g.quarantine.empty() || !g.raft.accepts_appends()) return fail(Errc::kNotLeader);
  CHECK(!entries.empty());
  DriverState& d = g.driver;
  const Instant now = d.runtime.now();
  Effects effects = d.new_effects();
  LogIndex index = g.log.last_index();
  for (Entry& e : entries) {
    e.meta.index = ++index;
    e.meta.term = g.raft.term();
    g.uncommitted.push_back(e.meta);
  }
  g.log.append(entries);
  if (g.relaying != nullptr) g.relaying->on_proposed(g.raft.term(), entries);
  const EntryMeta& last = entries.back().meta;
  d.runtime.note(kNotePropose, [&](Note& note) {
    note.says("proposes {} of {} in term {}", entries_text(entries.front().meta, last),
              g.key.text(), g.raft.term().value)
        .value("last", index.value);
    about_entries(note, g.key, entries.front().meta, last);
  });
  for (const Entry& e : entries) g.raft.append(std::span(&e.meta, 1), now, effects);
  const bool is_held = g.caching.allows(g.log, now);
  if (is_held) g.raft.hold_own();
  d.run_effects(g, effects);
  if (g.relaying != nullptr) Relaying::relieve(g);
  if (is_held) g.events.on_progress();
  return last.id();
}

std::vector<RaftGroup::MemberView> RaftGroup::members() const {
  const Raft& raft = state_->raft;
  std::vector<MemberView> out;
  if (raft.role() != Role::kLeader) return out;
  const Configuration& configuration = raft.configuration();
  out.reserve(raft.progress().size() + 1);
  out.push_back({raft.self(), raft.durable(), state_->driver.runtime.now(),
                 configuration.is_voter(raft.self()), false, false});
  for (const Progress& progress : raft.progress()) out.push_back(member(progress));
  return out;
}

RaftGroup::MemberView RaftGroup::member(const Progress& progress) const {
  const DriverState& d = state_->driver;
  // Raft learns of heartbeat responses lazily, so look up the latest contact for the caller.
  Instant contact = progress.contact;
  if (const auto* answer = d.heartbeats.answer_of(state_->key, progress.replica))
    contact = std::max(contact, answer->sent);
  return {progress.replica,
          progress.match,
          contact,
          configuration().is_voter(progress.replica),
          d.contacts.is_replaced(progress.replica),
          progress.match < progress.refilled_at};
}

Result<> RaftGroup::confirm_leads(Task& task, Instant asked, Instant deadline) {
  RaftGroupState& g = *state_;
  DriverState& d = g.driver;
  const Term term = g.raft.term();
  const auto follows = [&](const ReplicaId& voter) {
    if (voter == g.raft.self()) return true;
    const auto* answer = d.heartbeats.answer_of(g.key, voter);
    // A heartbeat from before the question does not prove that this replica still leads.
    return answer != nullptr && answer->whole && answer->sent >= asked;
  };
  for (bool first = true;; first = false) {
    if (!g.quarantine.empty() || g.raft.role() != Role::kLeader || g.raft.term() != term)
      return fail(Errc::kNotLeader);
    if (quorum_of(g.raft.configuration(), follows)) {
      note_confirmed(g, asked);
      return {};
    }
    if (first) d.heartbeats.send_early_to_members(g);
    TRY(d.heartbeats.await_answer(task, deadline));
  }
}

void RaftGroup::campaign_soon() {
  RaftGroupState& g = *state_;
  if (g.quarantine.empty()) g.driver.campaigns.request(g, CampaignQueue::Reason::kFirst);
}

void RaftGroup::stand_by(bool standby) { state_->raft.set_standby(standby); }

void RaftGroup::set_caching(Duration age_max) { state_->caching.set(state_->log, age_max); }

Result<bool> RaftGroup::step_to_members(std::vector<ReplicaId> voters,
                                        std::vector<ReplicaId> learners, int64_t revision,
                                        Urgency urgency) {
  RaftGroupState& g = *state_;
  if (!g.quarantine.empty() || g.raft.role() != Role::kLeader) return fail(Errc::kNotLeader);
  const Instant now = g.driver.runtime.now();
  std::vector<MemberProgress> progress;
  for (const MemberView& member : members())
    progress.push_back({member.replica, member.match,
                        now - member.last_contact <= g.driver.options.election_timeout_max});
  MembershipStep step = next_membership_step(
      g.raft.configuration(), g.raft.log().configuration_index(), g.raft.members_settled(),
      g.raft.commit(), progress, std::move(voters), std::move(learners), revision);
  // A leader steps down once its removal is committed, so its owner must stay ready until then.
  const bool changes = step.kind == MembershipStep::Kind::kChange;
  if (!holds(changes ? step.voters : g.raft.configuration().voters, g.raft.self()))
    TRY(prepare_step_down(urgency));
  if (!changes) return step.kind == MembershipStep::Kind::kDone;
  Effects effects;
  TRY(g.raft.propose_configuration(std::move(step.voters), std::move(step.learners), now, effects,
                                   revision));
  g.driver.carry_out(g, effects);
  return false;
}

// A TimeoutNow may arrive after its transfer was given up. A leader that is no voter steps down as
// soon as that is committed. A node that hands over before a stop stands by, also without a
// successor.
bool RaftGroup::may_be_replaced() const {
  const Raft& raft = state_->raft;
  return raft.timeout_now_term() == raft.term() || raft.stands_by() ||
         !holds(raft.configuration().voters, raft.self());
}

Result<> RaftGroup::prepare_step_down(Urgency urgency) {
  if (urgency == Urgency::kForced || role() != Role::kLeader) return {};
  if (urgency == Urgency::kOrdered) go_direct();
  return state_->events.prepare_step_down(urgency);
}

void RaftGroup::transfer_leadership(const ReplicaId& to) {
  RaftGroupState& g = *state_;
  go_direct();
  Effects effects;
  if (g.raft.transfer_leadership(to, g.driver.runtime.now(), effects).has_value())
    g.driver.carry_out(g, effects);
}

std::optional<ReplicaId> RaftGroup::hand_over(const std::function<bool(BrokerId)>& fit,
                                              Urgency urgency,
                                              const std::function<int64_t(BrokerId)>& load) {
  RaftGroupState& g = *state_;
  const Instant now = g.driver.runtime.now();
  const Duration timeout = g.raft.options().election_timeout_max;
  if (g.raft.transferring_to() || (now < g.ask_next && !g.raft.stands_by())) return std::nullopt;
  const auto rank = [&](const MemberView& member) {
    const bool is_current = load && member.match >= g.raft.commit();
    return std::tuple(member.replica != g.asked_to_lead, is_current,
                      is_current ? -load(member.replica.node) : 0, member.match);
  };
  std::optional<MemberView> best;
  for (const MemberView& member : members()) {
    if (!member.voter || member.replica == g.raft.self()) continue;
    if (member.replaced || member.last_contact + timeout < now) continue;
    if (fit(member.replica.node) && (!best || rank(*best) < rank(member))) best = member;
  }
  if (!best) return std::nullopt;
  if (!prepare_step_down(urgency)) return best->replica;
  g.asked_to_lead = best->replica;
  g.ask_next = now + timeout * 4;
  transfer_leadership(best->replica);
  return best->replica;
}

}  // namespace taffrail
