#include "consensus/driver/snapshot.h"

#include <fmt/core.h>

#include <algorithm>

#include "consensus/driver/state.h"
#include "consensus/driver/throttle.h"
#include "record/batch.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteServeSnapshot("raft.serve_snapshot");
const NoteKind kNoteFollowStart("raft.follow_start");
const NoteKind kNoteInstallSnapshot("raft.install_snapshot");

/// Stands in an answer where the index does, if a compacted file goes with the snapshot.
constexpr int64_t kWithCompactedFile = -1;

// `before` is the entry that came last; `snapshot` says where the file ends.
Result<> check_copied(const Entry& entry, const EntryMeta& before, const PeerSnapshot& snapshot) {
  const EntryMeta& meta = entry.meta;
  const Offset end = snapshot.compacted->next_offset;
  bool good = before.index < meta.index && meta.index <= snapshot.last.index &&
              before.term <= meta.term && meta.term <= snapshot.last.term &&
              before.next_offset() <= meta.base_offset && meta.base_offset <= end &&
              meta.offset_count <= end - meta.base_offset;
  if (meta.kind == EntryKind::kBatch) {
    const Result<BatchView> batch = BatchView::parse(entry.payload);
    good = good && batch && batch->check_crc() && batch->base_offset() == meta.base_offset &&
           batch->next_offset() == meta.next_offset();
  } else {
    good = good && meta.kind == EntryKind::kNoop && meta.offset_count == 0 && entry.payload.empty();
  }
  if (good) return {};
  return fail(Errc::kCorrupt,
              fmt::format("entry {} of a compacted file is invalid, or cannot follow entry {}",
                          meta.index.value, before.index.value));
}

// Counts a chunk of a compacted file, and waits until the throttle allows the next. The source
// keeps its file only while it is asked, so it is asked for the empty end meanwhile.
Result<> pay_for_chunk(Task& task, DriverState& driver, const GroupRef& group,
                       const PeerSnapshot& snapshot, ByteCount bytes) {
  if (!snapshot.is_for_learner || driver.owner.throttle == nullptr) return {};
  const ReplicaThrottle::Copy copy{group.key, snapshot.from, driver.self.node};
  for (Instant asked = driver.runtime.now();;) {
    const Duration wait = driver.owner.throttle->charge(task, copy, std::exchange(bytes, 0));
    if (wait == Duration{}) return {};
    TRY(driver.runtime.sleep_for(task, std::min(wait, ReplicaThrottle::kPoll)));
    if (driver.find(group.key, group.incarnation) == nullptr)
      return fail(Errc::kClosed, "the replica was removed");
    // Other copies may take the bytes first, so many short waits can add up to a long one.
    if (driver.runtime.now() < asked + ReplicaThrottle::kPoll) continue;
    asked = driver.runtime.now();
    TRY(call_for_chunk(task, driver, group.key, snapshot, snapshot.last.index + 1));
  }
}

bool may_hide_members(const Log& log, LogIndex at) {
  return std::ranges::any_of(log.holes(), [at](const auto& hole) { return hole.first <= at; });
}

Result<Chain> serve_members(const RaftGroupState& g, LogIndex at) {
  if (at < g.raft.log().prefix().index || at > g.raft.log().last().index)
    return fail(Errc::kUnavailable, "the replica has replaced its snapshot");
  if (may_hide_members(g.log, at)) return fail(Errc::kCorrupt, "the replica is damaged too");
  return Chain{encode_configuration(g.raft.log().configuration_at(at))};
}

// Returns the members at the snapshot's last entry, or nothing if its replica cannot tell. Version
// 0.4.0 takes the request for a malformed one.
Result<std::optional<Configuration>> call_for_members(Task& task, DriverState& driver,
                                                      const PartitionKey& key,
                                                      const PeerSnapshot& snapshot) {
  ByteWriter question;
  write_key(question, key);
  question.i64(snapshot.last.index.value);
  question.u8(1);
  Result<Slice> answer = driver.peers.call(task, snapshot.from, "snapshot",
                                           {Slice(question.view())}, driver.runtime.now() + 10_s);
  if (!answer && answer.error().code == Errc::kCorrupt) return std::nullopt;
  const Slice bytes = TRY(std::move(answer));
  return std::optional(TRY(decode_configuration(bytes)));
}

// Raft must not offer the members that it had assumed, even while further holes remain.
void correct_first_members(RaftGroupState& g, Instant now) {
  Result<LogView> view = view_of(g.log, g.bootstrap);
  if (!view || !g.quarantine.empty() || view->last() != g.raft.log().last()) return;
  const LogIndex prefix = view->prefix().index;
  if (view->configuration_at(prefix) != g.raft.log().configuration_at(prefix))
    g.raft.on_repaired(*std::move(view), now);
}

}  // namespace

Result<Slice> call_for_chunk(Task& task, DriverState& driver, const PartitionKey& key,
                             const PeerSnapshot& snapshot, LogIndex from) {
  ByteWriter question;
  write_key(question, key);
  question.i64(from.value);
  snapshot.compacted->encode(question);
  return driver.peers.call(task, snapshot.from, "compacted", {Slice(question.view())},
                           driver.runtime.now() + 10_s);
}

// --- Giving. ---

void SnapshotExchange::offer(const PartitionKey& key, const ReplicaId& to) {
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr || !g->sending_snapshot.insert(to).second || driver_.stopping) return;
  driver_.runtime.spawn(
      driver_.scope, "raft/offer-snapshot",
      [this, key, to, incarnation = g->incarnation](Task& task) {
        RaftGroupState* group = driver_.find(key, incarnation);
        if (group == nullptr) return;
        const auto made = [&] {
          const GroupUse use(group->uses);
          return group->events.make_snapshot(task);
        }();
        // The probe that follows a failure leads to the next offer at once.
        if (!made && !driver_.runtime.sleep_for(task, 500_ms)) return;
        group = driver_.find(key, incarnation);
        if (group == nullptr) return;
        group->sending_snapshot.erase(to);
        Effects effects;
        if (made) {
          const LogIndex covered = std::max(made->first.index, group->raft.log().prefix().index);
          const auto message = group->raft.snapshot_offer(
              to, made->first, group->raft.log().configuration_at(covered));
          if (message) {
            driver_.outbox.send(key, to, *message);
            return;
          }
        } else {
          driver_.runtime.log().warn("raft", "{}: cannot make a snapshot for broker {}: {}",
                                     group->log.name(), to.node.value, made.error().text());
        }
        group->raft.snapshot_sent(to, driver_.runtime.now(), effects);
        driver_.carry_out(*group, effects);
      });
}

Result<Chain> SnapshotExchange::serve_snapshot(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const bool for_repair = in.left() > 0;
  const LogIndex least(for_repair ? in.i64() : 0);
  const bool wants_members = in.left() > 0 && in.u8() != 0;
  if (!in.done()) return fail(Errc::kCorrupt, "the request for a snapshot is malformed");
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr || (for_repair ? !g->quarantine.empty() : g->raft.role() != Role::kLeader))
    return fail(Errc::kNotLeader);
  if (wants_members) return serve_members(*g, least);
  if (g->log.prefix().index < least) {
    g->events.on_compaction_wanted(least);
    return fail(Errc::kUnavailable, "the replica has not yet compacted up to the requested entry");
  }
  const GroupUse use(g->uses);
  const Log& log = g->log;
  std::pair<EntryId, Slice> made = TRY(g->events.make_snapshot(task));
  const EntryId last = made.first;
  driver_.runtime.note(kNoteServeSnapshot, [&](Note& note) {
    note.says("serves its snapshot of {} up to {}{}", key.text(), entry_text(last),
              log.compacted() ? ", with its compacted file" : "")
        .about(subject::entries(key.text(), 1, last.index.value));
  });
  ByteWriter head;
  if (log.compacted()) {
    CHECK(last == log.prefix(), "a compacted file ends where its snapshot does");
    head.i64(kWithCompactedFile);
    head.i64(log.start_offset().value);
    log.compacted()->state().encode(head);
  }
  head.i64(last.index.value);
  head.i64(last.term.value);
  return Chain{Slice(head.view()), std::move(made.second)};
}

// One chunk of the compacted file; nothing after the last.
Result<Chain> SnapshotExchange::serve_compacted(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const LogIndex from(in.i64());
  CompactionState wanted;
  if (!wanted.decode(in) || !in.done())
    return fail(Errc::kCorrupt, "the request for a compacted file is malformed");
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr || !g->quarantine.empty()) return fail(Errc::kNotFound, key.text());
  const std::shared_ptr<CompactedFile> file = g->log.compacted();
  if (!file || file->state() != wanted)
    return fail(Errc::kUnavailable, "the replica has replaced the requested compacted file");
  if (file->damaged()) return fail(Errc::kCorrupt, "the replica's compacted file is damaged");
  file->copied_until = driver_.runtime.now() + driver_.options.election_timeout_max * 4;
  const GroupUse use(g->uses);
  return encode_entries(TRY(file->read_entries(task, from)));
}

// --- Taking. ---

Result<PeerSnapshot> SnapshotExchange::call_for_snapshot(Task& task, BrokerId node,
                                                         const PartitionKey& key, Duration wait,
                                                         std::optional<LogIndex> least) {
  ByteWriter question;
  write_key(question, key);
  if (least) question.i64(least->value);
  const Slice answer = TRY(driver_.peers.call(task, node, "snapshot", {Slice(question.view())},
                                              driver_.runtime.now() + wait));
  ByteReader in(answer);
  PeerSnapshot snapshot;
  snapshot.from = node;
  snapshot.last.index = LogIndex(in.i64());
  if (snapshot.last.index.value == kWithCompactedFile) {
    snapshot.start = Offset(in.i64());
    if (!snapshot.compacted.emplace().decode(in) || snapshot.start < Offset(0) ||
        snapshot.start >= snapshot.compacted->next_offset)
      return fail(Errc::kCorrupt, "the snapshot has an invalid description of its compacted file");
    snapshot.last.index = LogIndex(in.i64());
  }
  snapshot.last.term = Term(in.i64());
  if (!in.ok()) return fail(Errc::kCorrupt, "the snapshot is truncated");
  snapshot.state = answer.sub(answer.size() - in.left(), in.left());
  return snapshot;
}

Result<std::shared_ptr<CompactedFile>> SnapshotExchange::copy_compacted(
    Task& task, const GroupRef& group, const PeerSnapshot& snapshot, CompactedWriter& writer) {
  const CompactionState& state = *snapshot.compacted;
  TRY(driver_.in_group(group,
                       [&](RaftGroupState&) { return writer.open(task, state.file_bytes); }));
  std::shared_ptr<CompactedFile> file;
  for (EntryMeta before; !file;) {
    const Slice answer = TRY(call_for_chunk(task, driver_, group.key, snapshot, before.index + 1));
    std::vector<Entry> entries = TRY(decode_entries(answer));
    if (!entries.empty()) TRY(pay_for_chunk(task, driver_, group, snapshot, answer.size()));
    if (entries.empty() && before.next_offset() != state.next_offset)
      return fail(Errc::kCorrupt,
                  fmt::format("a compacted file ends at offset {}, but offset {} was expected",
                              before.next_offset().value, state.next_offset.value));
    TRY(driver_.in_group(group, [&](RaftGroupState&) -> Result<> {
      for (Entry& entry : entries) {
        TRY(check_copied(entry, before, snapshot));
        before = entry.meta;
        TRY(writer.add(task, std::move(entry)));
      }
      if (entries.empty()) file = TRY(writer.finish(task, state));
      return {};
    }));
  }
  return file;
}

// `prepare` runs when all is here. It says whether the snapshot is still of use, and who the
// members are at its last entry.
Result<> SnapshotExchange::take_snapshot(
    Task& task, const GroupRef& group, const PeerSnapshot& snapshot,
    const std::function<Result<Configuration>(RaftGroupState&)>& prepare) {
  RaftGroupState* found = driver_.find(group.key, group.incarnation);
  if (found == nullptr) return fail(Errc::kClosed, "the replica was removed");
  CompactedWriter writer(found->log);
  Result<std::shared_ptr<CompactedFile>> file = nullptr;
  if (snapshot.compacted) file = copy_compacted(task, group, snapshot, writer);
  const auto install = [&](RaftGroupState& g) -> Result<> {
    if (!file) return std::unexpected(file.error());
    const Configuration members = TRY(prepare(g));
    driver_.runtime.note(kNoteInstallSnapshot, [&](Note& note) {
      note.says("installs the snapshot of {} up to {} from n{}{}; its log ends at {}", g.key.text(),
                entry_text(snapshot.last), snapshot.from.value,
                *file ? ", with a compacted file" : "", entry_text(g.log.last()))
          .about(subject::entries(g.key.text(), 1, snapshot.last.index.value))
          .value("from", snapshot.from.value);
      if (*file) about_offsets(note, g.key, snapshot.start, snapshot.compacted->next_offset);
    });
    if (*file == nullptr) return g.events.on_snapshot(task, snapshot.last, members, snapshot.state);
    return g.events.on_compacted_snapshot(task, snapshot.last, members, snapshot.state,
                                          {*std::move(file), snapshot.start});
  };
  return driver_.in_group(group, [&](RaftGroupState& g) {
    const Result<> installed = install(g);
    writer.close(task);
    return installed;
  });
}

void SnapshotExchange::fetch(const PartitionKey& key, const effect::FetchSnapshot& fetch) {
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr || g->fetching_snapshot || driver_.stopping) return;
  g->fetching_snapshot = true;
  driver_.runtime.spawn(driver_.scope, "raft/fetch-snapshot",
                        [this, fetch, group = GroupRef{key, g->incarnation}](Task& task) {
                          run_fetch(task, group, fetch);
                        });
}

void SnapshotExchange::run_fetch(Task& task, const GroupRef& group,
                                 const effect::FetchSnapshot& fetch) {
  const SnapshotOffer& offer = fetch.offer;
  const auto take = [&]() -> Result<> {
    PeerSnapshot snapshot = TRY(call_for_snapshot(task, fetch.from.node, group.key, 30_s));
    snapshot.is_for_learner = !offer.configuration.is_voter(driver_.self);
    // Raft knows only the offer's membership. The leader offers again.
    if (snapshot.last != offer.last) return fail(Errc::kBusy);
    return take_snapshot(task, group, snapshot, [&](RaftGroupState& g) -> Result<Configuration> {
      // Another leader may have sent the entries during a long copy.
      if (snapshot.compacted && g.raft.log().contains(offer.last)) return fail(Errc::kBusy);
      g.installing_snapshot = true;
      return offer.configuration;
    });
  };
  const Result<> installed = take();
  RaftGroupState* g = driver_.find(group.key, group.incarnation);
  if (g == nullptr) return;
  g->installing_snapshot = g->fetching_snapshot = false;
  if (!installed) {
    if (installed.error().code != Errc::kBusy)
      driver_.runtime.log().warn("raft", "{}: cannot install a snapshot from broker {}: {}",
                                 g->log.name(), fetch.from.node.value, installed.error().text());
    return;
  }
  Effects effects;
  if (g->raft.on_snapshot_installed(offer.last, offer.configuration, driver_.runtime.now(),
                                    effects)) {
    // A log that held the snapshot's last entry keeps the entries after it.
    if (g->log.last_index() == offer.last.index) g->uncommitted.clear();
    g->commit_offset = std::max(g->log.start_offset(), g->log.prefix_offset());
  }
  driver_.carry_out(*g, effects);
}

void SnapshotExchange::follow_start(const PartitionKey& key) {
  refusing_.insert(key);
  if (!std::exchange(is_following_, true))
    driver_.runtime.spawn(driver_.scope, "raft/follow-starts",
                          [this](Task& task) { run_following(task); });
}

void SnapshotExchange::run_following(Task& task) {
  while (!refusing_.empty() &&
         driver_.runtime.sleep_for(task, driver_.options.election_timeout_max * 2))
    for (const PartitionKey& key : std::exchange(refusing_, {})) {
      RaftGroupState* g = driver_.find(key);
      if (g == nullptr || !g->quarantine.empty() || !g->log.disk_full()) continue;
      // The leader would encode its whole state, and the answer would be refused.
      if (g->log.compacted()) continue;
      const std::optional<ReplicaId> leader = g->raft.leader();
      if (!leader || leader == driver_.self || !skip_to_start(task, *g, *leader)) continue;
      driver_.runtime.note(kNoteFollowStart, [&](Note& note) {
        note.says("has taken the log start of {} from n{}, because its disk is full", key.text(),
                  leader->node.value)
            .about(subject::log(key.text()));
      });
    }
  is_following_ = false;
}

// Drops what lies below the first entry of `member`'s log, such as damage, by replacing the front
// of this log with that replica's snapshot and compacted file. The snapshot must end at an entry
// that is committed and durable here, so all later entries stay and no promise of this replica is
// broken. `least` is an entry that the snapshot has to cover; without it, only a leader responds.
bool SnapshotExchange::skip_to_start(Task& task, RaftGroupState& asked, const ReplicaId& member,
                                     std::optional<LogIndex> least) {
  if (asked.fetching_snapshot || driver_.stopping) return false;
  const GroupRef group{asked.key, asked.incarnation};
  asked.fetching_snapshot = true;
  const bool is_repair = asked.needs_repair();
  const bool vouched = driver_.repairs.vouches(task, asked, member);
  const auto take = [&]() -> Result<> {
    const PeerSnapshot snapshot = TRY(call_for_snapshot(task, member.node, group.key, 30_s, least));
    if (snapshot.compacted && !is_repair) return fail(Errc::kBusy);
    const LogIndex last = snapshot.last.index;
    const auto check_fits = [&](RaftGroupState& g) -> Result<> {
      const LogIndex lowest = g.log.prefix().index + (g.compacted_is_damaged() ? 0 : 1);
      if (last < lowest || last > std::min(g.raft.commit(), g.raft.durable()))
        return fail(Errc::kUnavailable,
                    "it does not end within the committed entries of this replica");
      return check_same_history(g, member, snapshot.last, vouched);
    };
    TRY(driver_.in_group(group, check_fits));
    // I-R12: the damaged entries may have changed the members.
    std::optional<Configuration> members;
    if (const RaftGroupState* g = driver_.find(group.key, group.incarnation);
        g != nullptr && may_hide_members(g->log, last))
      members = TRY(call_for_members(task, driver_, group.key, snapshot));
    return take_snapshot(task, group, snapshot, [&](RaftGroupState& g) -> Result<Configuration> {
      TRY(check_fits(g));
      return members.value_or(g.raft.log().configuration_at(last));
    });
  };
  const Result<> installed = take();
  RaftGroupState* g = driver_.find(group.key, group.incarnation);
  if (g == nullptr) return true;
  g->fetching_snapshot = false;
  if (!installed) {
    if (is_repair)
      driver_.runtime.log().warn("raft",
                                 "{}: cannot repair the log with the snapshot of broker {}: {}",
                                 g->log.name(), member.node.value, installed.error().text());
    return false;
  }
  correct_first_members(*g, driver_.runtime.now());
  driver_.owner.dropped_prefix(group.key, g->log.prefix().index);
  driver_.repairs.resume(*g);
  if (!is_repair) return true;
  driver_.repairs.count_repair();
  driver_.runtime.log().info(
      "raft",
      "{}: broker {} has already deleted or compacted the damaged entries; the log now begins at "
      "entry {}{}",
      g->log.name(), member.node.value, g->log.first_index().value,
      g->log.compacted() ? ", after a copy of that broker's compacted records" : "");
  return true;
}

Result<std::pair<EntryId, Slice>> RaftDriver::ask_for_snapshot(Task& task, const PartitionKey& key,
                                                               const Log& log,
                                                               const Configuration& bootstrap) {
  DriverState& d = *state_;
  const std::vector<ReplicaId> members = TRY(view_of(log, bootstrap)).configuration().members();
  if (members == std::vector{d.self}) return fail(Errc::kNotFound, "there is no other replica");
  // The leader is preferred, because the caller may refuse the state of another replica every time.
  // The others are asked too, because they may need this replica's vote to have a leader.
  std::vector<std::pair<BrokerId, std::optional<LogIndex>>> questions;
  for (const ReplicaId& member : members)
    if (member != d.self) questions.emplace_back(member.node, std::nullopt);
  Result<std::pair<EntryId, Slice>> older =
      fail(Errc::kUnavailable, "no reachable replica is the leader");
  uint64_t older_count = 0;
  for (size_t i = 0; i < questions.size(); ++i) {
    const auto [node, least] = questions[i];
    if (!d.peers.connected(node)) continue;
    Result<PeerSnapshot> answer = d.snapshots.call_for_snapshot(task, node, key, 2_s, least);
    if (!answer && answer.error().code == Errc::kNotLeader && !least)
      questions.emplace_back(node, log.compacted() ? log.prefix().index : LogIndex(0));
    // Damage may keep that replica from ever compacting so far.
    if (!answer && least > LogIndex(0)) questions.emplace_back(node, LogIndex(0));
    // The table of a replica that lags may be too old, and the next one may have a better one.
    // But after an unclean election, no other log may ever begin as late as this one.
    if (answer && answer->last.index < log.prefix().index) {
      // The caller may refuse one of these every time, so each gets its chance.
      if (d.runtime.random().below(++older_count) == 0)
        older = std::pair{answer->last, std::move(answer->state)};
      continue;
    }
    // A replica that an unclean election left out must not hide the others.
    if (answer && log.term_at(answer->last.index).value_or(answer->last.term) != answer->last.term)
      continue;
    if (answer) return std::pair{answer->last, std::move(answer->state)};
    if (answer.error().code == Errc::kCancelled) return std::unexpected(answer.error());
  }
  return older;
}

}  // namespace taffrail
