// Carries out the effects of Raft's steps (consensus/raft/effects.h).
#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "base/check.h"
#include "consensus/driver/notes.h"
#include "consensus/driver/state.h"
#include "record/batch.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteRole("raft.role");
const NoteKind kNoteTerm("raft.term");
const NoteKind kNoteOpenTerm("raft.open_term");
const NoteKind kNoteMembers("raft.members");
const NoteKind kNoteAccept("raft.accept");
const NoteKind kNoteTruncate("raft.truncate");
const NoteKind kNoteCommit("raft.commit");
const NoteKind kNoteLearnCommit("raft.learn_commit");
const NoteKind kNoteQuarantine("raft.quarantine");

// Call while `g.uncommitted` still holds the entries.
[[gnu::cold]] void describe_commit(Note& note, const RaftGroupState& g, LogIndex index) {
  const std::string log = g.key.text();
  const EntryMeta* last = nullptr;
  for (const EntryMeta& meta : g.uncommitted)
    if (meta.index <= index) last = &meta;
  if (last != nullptr) about_entries(note, g.key, g.uncommitted.front(), *last);
  const std::string entry = last != nullptr ? entry_text(last->id()) : entries_text(index, index);
  note.value("commit", index.value);
  if (g.raft.role() != Role::kLeader) {
    note.says("learns that {} is committed up to {}", log, entry);
    return;
  }
  note.says("commits {} up to {} in term {}: {} has {}", log, entry, g.raft.term().value,
            node_text(g.raft.self()), g.raft.durable().value);
  for (const Progress& p : g.raft.progress())
    note.text +=
        fmt::format(", {}{} has {}", g.raft.configuration().is_voter(p.replica) ? "" : "learner ",
                    node_text(p.replica), p.match.value);
}

[[gnu::cold]] void describe_role(Note& note, const RaftGroupState& g,
                                 const effect::RoleChanged& change) {
  const bool follows = change.role == Role::kFollower;
  const int64_t role = follows ? 0 : change.role == Role::kLeader ? 2 : 1;
  const std::string leader = !follows        ? ""
                             : change.leader ? ", led by " + node_text(*change.leader)
                                             : ", without a leader";
  note.says("is {} of {} in term {}{}; its log ends at {}", role_name(change.role), g.key.text(),
            change.term.value, leader, entry_text(g.log.last()))
      .about(subject::log(g.key.text()))
      .value("role", role)
      .value("term", change.term.value)
      .value("last", g.log.last_index().value)
      .value("commit", g.log.committed().value);
}

void note_members(const RaftGroupState& g, const EntryMeta& entry, const Configuration& members) {
  g.driver.runtime.note(kNoteMembers, [&](Note& note) {
    note.says("takes the members {} for {} from {}", members.text(), g.key.text(),
              entry_text(entry.id()))
        .about(subject::log(g.key.text()));
    about_entries(note, g.key, entry, entry);
  });
}

void accept_entries(RaftGroupState& g, const effect::Accept& accept, const AppendRequest& request,
                    std::span<const Slice> payloads) {
  std::vector<Entry> entries;
  entries.reserve(payloads.size());
  for (LogIndex index = accept.first; index <= accept.last; ++index) {
    const auto at = static_cast<size_t>(index - request.prev.index - 1);
    entries.push_back({request.entries[at], payloads[at]});
    if (entries.back().meta.kind == EntryKind::kBatch)
      if (const std::optional<BatchView> batch = BatchView::of(payloads[at]))
        entries.back().crc = batch->crc_of_all();
    // Offsets are dense at append: an entry that says otherwise comes from a history that is not
    // ours.
    const Offset expected =
        g.uncommitted.empty() ? g.log.next_offset() : g.uncommitted.back().next_offset();
    if (entries.back().meta.base_offset != expected)
      return put_in_quarantine(
          g, "I-S2 dense offsets",
          fmt::format("entry {} begins at offset {}, but the log ends at offset {}", index.value,
                      entries.back().meta.base_offset.value, expected.value));
    g.uncommitted.push_back(entries.back().meta);
  }
  g.log.append(entries);
  g.driver.runtime.note(kNoteAccept, [&](Note& note) {
    const EntryMeta& first = entries.front().meta;
    const EntryMeta& last = entries.back().meta;
    note.says("accepts {} of {} in term {}, after {}", entries_text(first, last), g.key.text(),
              request.term.value, entry_text(request.prev))
        .value("last", last.index.value);
    about_entries(note, g.key, first, last);
    if (g.raft.leader()) note.value("from", g.raft.leader()->node.value);
    note.value("end", last.next_offset().value);
    number_message(note, request);
  });
  // The request may begin with memberships that the log already holds.
  auto members = request.configurations.begin();
  for (size_t i = 0; members != request.configurations.end() && i < request.entries.size(); ++i) {
    const EntryMeta& meta = request.entries[i];
    if (meta.kind != EntryKind::kConfig) continue;
    if (meta.index >= accept.first) note_members(g, meta, *members);
    ++members;
  }
  g.events.on_appended(accept.last);
}

void append_own(RaftGroupState& g, const effect::AppendOwn& own) {
  DriverState& d = g.driver;
  Entry entry;
  entry.meta.index = g.log.last_index() + 1;
  entry.meta.term = g.raft.term();
  entry.meta.kind = own.kind;
  entry.meta.base_offset = g.log.next_offset();
  // This time bounds all earlier entries. Retention uses it for records without a timestamp.
  entry.meta.max_timestamp = g.events.own_entry_time_ms();
  if (own.kind == EntryKind::kConfig) entry.payload = encode_configuration(own.configuration);
  g.uncommitted.push_back(entry.meta);
  g.log.append(std::span(&entry, 1));
  if (own.kind == EntryKind::kConfig) {
    note_members(g, entry.meta, own.configuration);
  } else {
    d.runtime.note(kNoteOpenTerm, [&](Note& note) {
      note.says("opens term {} of {} with entry {} at offset {}", entry.meta.term.value,
                g.key.text(), entry.meta.index.value, entry.meta.base_offset.value)
          .value("last", entry.meta.index.value);
      about_entries(note, g.key, entry.meta, entry.meta);
    });
  }
  Effects effects;
  g.raft.append(std::span(&entry.meta, 1), d.runtime.now(), effects,
                own.kind == EntryKind::kConfig ? &own.configuration : nullptr);
  if (own.kind == EntryKind::kConfig) {
    d.runtime.log().info("raft", "{}: changing the members to {}", g.log.name(),
                         own.configuration.text());
    // Heartbeats must start listing the group to new members and stop for removed ones.
    d.heartbeats.relist(g.key);
  }
  d.carry_out(g, effects);
}

void commit_entries(RaftGroupState& g, LogIndex index) {
  g.driver.runtime.note(g.raft.role() == Role::kLeader ? kNoteCommit : kNoteLearnCommit,
                        [&](Note& note) { describe_commit(note, g, index); });
  auto next = g.uncommitted.begin();
  for (; next != g.uncommitted.end() && next->index <= index; ++next) {
    const EntryMeta& meta = *next;
    g.commit_offset = meta.next_offset();
    if (meta.term == g.raft.term() && g.opened_term != meta.term)
      std::tie(g.opened_term, g.opened_at) = std::pair(meta.term, meta.index);
  }
  g.uncommitted.erase(g.uncommitted.begin(), next);
  // An idle group does not keep the memory of a burst.
  constexpr size_t kCapacityKept = 16;
  if (g.uncommitted.empty() && g.uncommitted.capacity() > kCapacityKept)
    g.uncommitted = std::vector<EntryMeta>();
  g.log.set_committed(index);
  g.driver.histories.on_commit(g);
  g.events.on_commit(index, g.commit_offset);
}

void truncate_log(RaftGroupState& g, LogIndex from) {
  g.driver.runtime.note(kNoteTruncate, [&](Note& note) {
    note.says(
            "truncates {} from entry {} in term {}; its log ended at {}, and is committed up to "
            "entry {}",
            g.key.text(), from.value, g.raft.term().value, entry_text(g.log.last()),
            g.log.committed().value)
        .value("last", from.value - 1);
    const auto first = std::ranges::find(g.uncommitted, from, &EntryMeta::index);
    if (first != g.uncommitted.end()) {
      about_entries(note, g.key, *first, g.uncommitted.back());
      note.value("end", first->base_offset.value);
    } else {
      note.about(subject::entries(g.key.text(), from.value, g.log.last_index().value));
    }
  });
  const Result<WalSequence> done = g.log.truncate_from(from);
  if (!done) return put_in_quarantine(g, "I-R4 committed stays", done.error().text());
  while (!g.uncommitted.empty() && g.uncommitted.back().index >= from) g.uncommitted.pop_back();
  g.reported_durable = std::min(g.reported_durable, from - 1);
  g.events.on_truncate(from);
}

void save_term(RaftGroupState& g, const HardState& state) {
  g.driver.runtime.note(kNoteTerm, [&](Note& note) {
    note.says("stores term {} of {} with {}; it had stored term {}", state.term.value, g.key.text(),
              state.vote ? "its vote for " + node_text(*state.vote) : "no vote",
              g.log.promise().hard_state().term.value)
        .about(subject::log(g.key.text()))
        .value("term", state.term.value);
  });
  g.log.save_hard_state(state);
}

void change_role(RaftGroupState& g, const effect::RoleChanged& change) {
  DriverState& d = g.driver;
  const BrokerId leader = change.leader ? change.leader->node : kNoBroker;
  d.runtime.log().debug("raft", "{}: {} in term {}, leader {}", g.log.name(),
                        role_name(change.role), change.term.value, leader.value);
  d.runtime.note(kNoteRole, [&](Note& note) { describe_role(note, g, change); });
  d.heartbeats.on_role_changed(g.key, change.term);
  g.events.on_role(change.role, change.term, leader);
}

void carry_out_one(RaftGroupState& g, const Effect& e, const AppendRequest* request,
                   std::span<const Slice> payloads) {
  DriverState& d = g.driver;
  if (const auto* s = std::get_if<effect::Send>(&e)) {
    const auto* notice = std::get_if<CommitNotice>(&s->message);
    if (notice != nullptr && g.key != kMetadataPartition) {
      d.outbox.defer_commit_notice(g.key, s->to, *notice);
    } else {
      d.outbox.send(g.key, s->to, s->message);
    }
  } else if (const auto* once = std::get_if<effect::SendOnceDurable>(&e)) {
    d.durable.send_once_durable(g, *once);
  } else if (const auto* hard = std::get_if<effect::PersistHardState>(&e)) {
    save_term(g, hard->state);
  } else if (const auto* cut = std::get_if<effect::TruncateFrom>(&e)) {
    truncate_log(g, cut->from);
  } else if (const auto* accept = std::get_if<effect::Accept>(&e)) {
    CHECK(request != nullptr, "only an AppendRequest brings entries");
    accept_entries(g, *accept, *request, payloads);
  } else if (const auto* own = std::get_if<effect::AppendOwn>(&e)) {
    append_own(g, *own);
  } else if (const auto* advanced = std::get_if<effect::CommitAdvanced>(&e)) {
    commit_entries(g, advanced->commit);
  } else if (const auto* role = std::get_if<effect::RoleChanged>(&e)) {
    change_role(g, *role);
  } else if (const auto* q = std::get_if<effect::Quarantine>(&e)) {
    put_in_quarantine(g, q->invariant,
                      fmt::format("from broker {}: {}", q->from.node.value, q->detail));
  } else if (const auto* want = std::get_if<effect::WantAppend>(&e)) {
    d.senders.want(g.key, want->to);
  } else if (const auto* snapshot = std::get_if<effect::WantSnapshot>(&e)) {
    d.snapshots.offer(g.key, snapshot->to);
    d.deadlines.update(g);
  } else if (const auto* fetch = std::get_if<effect::FetchSnapshot>(&e)) {
    d.snapshots.fetch(g.key, *fetch);
  } else if (std::holds_alternative<effect::DoubtEnded>(e)) {
    d.doubts.end(g);
  }
}

}  // namespace

void put_in_quarantine(RaftGroupState& g, std::string_view invariant, const std::string& detail) {
  DriverState& d = g.driver;
  g.quarantine = invariant;
  d.runtime.note(kNoteQuarantine, [&](Note& note) {
    note.says("puts {} in quarantine for {}: {}", g.key.text(), invariant, detail)
        .about(subject::log(g.key.text()))
        .value("role", 0);
  });
  d.runtime.log().error("raft",
                        "{} is in quarantine here: {}; {}. This replica neither votes nor serves, "
                        "and the other replicas continue without it",
                        g.log.name(), invariant, detail);
  d.deadlines.update(g);
  d.heartbeats.relist(g.key);
  g.events.on_role(Role::kFollower, g.raft.term(), kNoBroker);
  if (d.owner.on_quarantine) d.owner.on_quarantine(g.key, g.quarantine);
}

void DriverState::run_effects(RaftGroupState& g, Effects& effects, const AppendRequest* request,
                              std::span<const Slice> payloads) {
  for (const Effect& e : effects.list()) {
    if (!g.quarantine.empty()) break;
    carry_out_one(g, e, request, payloads);
  }
  effects.clear();
  if (spare_effects.list().capacity() == 0) spare_effects = std::move(effects);
  durable.mark(g);
  if (owner.on_step) owner.on_step(g.key, nullptr);
}

void DriverState::carry_out(RaftGroupState& g, Effects& effects, const AppendRequest* request,
                            std::span<const Slice> payloads) {
  run_effects(g, effects, request, payloads);
  deadlines.update(g);
  if (g.raft.role() == Role::kLeader && g.quarantine.empty()) g.events.on_progress();
}

}  // namespace taffrail
