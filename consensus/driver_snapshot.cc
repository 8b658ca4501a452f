// Snapshots between replicas: for a member that is behind the leader's log, and for one whose
// damage the others no longer hold as entries.
//
// A log's compacted file goes with its snapshot, whole and from one replica. That keeps I-S17: a
// replica that missed a tombstone gives up its own old value, too. Pieces of two files never meet.
#include <fmt/core.h>

#include <algorithm>

#include "base/plant.h"
#include "consensus/driver_state.h"
#include "record/batch.h"

namespace taffrail {
namespace {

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
              fmt::format("entry {} of a compacted file does not fit behind entry {}",
                          meta.index.value, before.index.value));
}

}  // namespace

// --- Giving. ---

void DriverState::offer_snapshot(const PartitionKey& key, const ReplicaId& to) {
  RaftGroup::State* g = find(key);
  if (g == nullptr || !g->sending_snapshot.insert(to).second || stopping) return;
  runtime.spawn(
      scope, "raft/offer-snapshot", [this, key, to, incarnation = g->incarnation](Task& task) {
        RaftGroup::State* group = find(key, incarnation);
        if (group == nullptr) return;
        const auto made = [&] {
          const GroupUse use(group->uses);
          return group->events.make_snapshot(task);
        }();
        // The probe that follows a failure leads to the next offer at once.
        if (!made && !runtime.sleep_for(task, 500_ms)) return;
        group = find(key, incarnation);
        if (group == nullptr) return;
        group->sending_snapshot.erase(to);
        Effects effects;
        if (made) {
          const LogIndex covered = std::max(made->first.index, group->raft.log().prefix().index);
          const auto offer = group->raft.snapshot_offer(
              to, made->first, group->raft.log().configuration_at(covered));
          if (offer) {
            send(key, to, *offer, {});
            return;
          }
        } else {
          runtime.log().warn("raft", "{}: no snapshot for broker {}: {}", key.text(), to.node.value,
                             made.error().text());
        }
        group->raft.snapshot_sent(to, runtime.now(), effects);
        carry_out(*group, effects, nullptr, {});
      });
}

Result<Chain> DriverState::serve_snapshot(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const bool for_repair = in.left() > 0;
  const LogIndex least(for_repair ? in.i64() : 0);
  if (!in.done()) return fail(Errc::kCorrupt, "a question for a snapshot");
  RaftGroup::State* g = find(key);
  if (g == nullptr || (for_repair ? !g->quarantine.empty() : g->raft.role() != Role::kLeader))
    return fail(Errc::kNotLeader);
  if (g->log.prefix().index < least) {
    g->events.on_compaction_wanted(least);
    return fail(Errc::kUnavailable, "it has not compacted that far yet");
  }
  const GroupUse use(g->uses);
  const Log& log = g->log;
  auto [last, state] = TRY(g->events.make_snapshot(task));
  ByteWriter head;
  if (log.compacted()) {
    CHECK(last == log.prefix(), "a compacted file ends where its snapshot does");
    head.i64(kWithCompactedFile);
    head.i64(log.start_offset().value);
    log.compacted()->state().encode(head);
  }
  head.i64(last.index.value);
  head.i64(last.term.value);
  return Chain{Slice(head.view()), std::move(state)};
}

// One chunk of the compacted file; nothing behind the last.
Result<Chain> DriverState::serve_compacted(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const LogIndex from(in.i64());
  CompactionState wanted;
  if (!wanted.decode(in) || !in.done())
    return fail(Errc::kCorrupt, "a question for a compacted file");
  RaftGroup::State* g = find(key);
  if (g == nullptr || !g->quarantine.empty()) return fail(Errc::kNotFound, key.text());
  const std::shared_ptr<CompactedFile> file = g->log.compacted();
  if (!file || file->state() != wanted)
    return fail(Errc::kUnavailable, "it has another compacted file by now");
  if (file->damaged()) return fail(Errc::kUnavailable, "its compacted file is damaged");
  file->copied_until = runtime.now() + options.election_timeout_max * 4;
  const GroupUse use(g->uses);
  return encode_entries(TRY(file->read_entries(task, from)));
}

// --- Taking. ---

Result<PeerSnapshot> DriverState::call_for_snapshot(Task& task, BrokerId node,
                                                    const PartitionKey& key, Duration wait,
                                                    std::optional<LogIndex> least) {
  ByteWriter question;
  write_key(question, key);
  if (least) question.i64(least->value);
  const Slice answer =
      TRY(peers.call(task, node, "snapshot", {Slice(question.view())}, runtime.now() + wait));
  ByteReader in(answer);
  PeerSnapshot snapshot;
  snapshot.from = node;
  snapshot.last.index = LogIndex(in.i64());
  if (snapshot.last.index.value == kWithCompactedFile) {
    snapshot.start = Offset(in.i64());
    if (!snapshot.compacted.emplace().decode(in) || snapshot.start < Offset(0) ||
        snapshot.start >= snapshot.compacted->next_offset)
      return fail(Errc::kCorrupt, "a snapshot whose compacted file makes no sense");
    snapshot.last.index = LogIndex(in.i64());
  }
  snapshot.last.term = Term(in.i64());
  if (!in.ok()) return fail(Errc::kCorrupt, "a snapshot that is cut short");
  snapshot.state = answer.sub(answer.size() - in.left(), in.left());
  return snapshot;
}

// The group may go while the other node is waited for: it is looked up for each step.
Result<> DriverState::in_group(const GroupRef& group,
                               const std::function<Result<>(RaftGroup::State&)>& step) {
  RaftGroup::State* g = find(group.key, group.incarnation);
  if (g == nullptr) return fail(Errc::kClosed, "the replica is gone");
  const GroupUse use(g->uses);
  return step(*g);
}

Result<std::shared_ptr<CompactedFile>> DriverState::copy_compacted(Task& task,
                                                                   const GroupRef& group,
                                                                   const PeerSnapshot& snapshot,
                                                                   CompactedWriter& writer) {
  const CompactionState& state = *snapshot.compacted;
  TRY(in_group(group, [&](RaftGroup::State&) { return writer.open(task, state.file_bytes); }));
  std::shared_ptr<CompactedFile> file;
  for (EntryMeta before; !file;) {
    ByteWriter question;
    write_key(question, group.key);
    question.i64(before.index.value + 1);
    state.encode(question);
    const Slice answer = TRY(peers.call(task, snapshot.from, "compacted", {Slice(question.view())},
                                        runtime.now() + 10_s));
    std::vector<Entry> entries = TRY(decode_entries(answer));
    if (entries.empty() && before.next_offset() != state.next_offset)
      return fail(Errc::kCorrupt, fmt::format("a compacted file ends at offset {}, not at {}",
                                              before.next_offset().value, state.next_offset.value));
    TRY(in_group(group, [&](RaftGroup::State&) -> Result<> {
      for (Entry& entry : entries) {
        TRY(check_copied(entry, before, snapshot));
        before = entry.meta;
        TRY(writer.add(task, std::move(entry)));
      }
      bool whole = entries.empty();
      if (PLANT("C23 the first chunk of a compacted file passes for all of it")) whole = true;
      if (whole) file = TRY(writer.finish(task, state));
      return {};
    }));
  }
  return file;
}

// `prepare` runs when all is here. It says whether the snapshot is still of use, and who the
// members are at its last entry.
Result<> DriverState::take_snapshot(
    Task& task, const GroupRef& group, const PeerSnapshot& snapshot,
    const std::function<Result<Configuration>(RaftGroup::State&)>& prepare) {
  RaftGroup::State* found = find(group.key, group.incarnation);
  if (found == nullptr) return fail(Errc::kClosed, "the replica is gone");
  CompactedWriter writer(found->log);
  Result<std::shared_ptr<CompactedFile>> file = nullptr;
  if (snapshot.compacted) file = copy_compacted(task, group, snapshot, writer);
  const auto install = [&](RaftGroup::State& g) -> Result<> {
    if (!file) return std::unexpected(file.error());
    const Configuration members = TRY(prepare(g));
    if (*file == nullptr) return g.events.on_snapshot(task, snapshot.last, members, snapshot.state);
    return g.events.on_compacted_snapshot(task, snapshot.last, members, snapshot.state,
                                          {*std::move(file), snapshot.start});
  };
  return in_group(group, [&](RaftGroup::State& g) {
    const Result<> installed = install(g);
    writer.close(task);
    return installed;
  });
}

void DriverState::fetch_snapshot(const PartitionKey& key, const effect::FetchSnapshot& fetch) {
  RaftGroup::State* g = find(key);
  if (g == nullptr || g->fetching_snapshot || stopping) return;
  g->fetching_snapshot = true;
  runtime.spawn(scope, "raft/fetch-snapshot",
                [this, fetch, group = GroupRef{key, g->incarnation}](Task& task) {
                  run_snapshot_fetch(task, group, fetch);
                });
}

void DriverState::run_snapshot_fetch(Task& task, const GroupRef& group,
                                     const effect::FetchSnapshot& fetch) {
  const SnapshotOffer& offer = fetch.offer;
  const auto take = [&]() -> Result<> {
    const PeerSnapshot snapshot = TRY(call_for_snapshot(task, fetch.from.node, group.key, 30_s));
    // Raft knows only the offer's membership. The leader offers again.
    if (snapshot.last != offer.last) return fail(Errc::kBusy);
    return take_snapshot(task, group, snapshot, [&](RaftGroup::State& g) -> Result<Configuration> {
      // Another leader may have sent the entries during a long copy.
      if (snapshot.compacted && g.raft.log().contains(offer.last)) return fail(Errc::kBusy);
      g.installing_snapshot = true;
      return offer.configuration;
    });
  };
  const Result<> installed = take();
  RaftGroup::State* g = find(group.key, group.incarnation);
  if (g == nullptr) return;
  g->installing_snapshot = g->fetching_snapshot = false;
  if (!installed) {
    if (installed.error().code != Errc::kBusy)
      runtime.log().warn("raft", "{}: no snapshot from broker {}: {}", group.key.text(),
                         fetch.from.node.value, installed.error().text());
    return;
  }
  Effects effects;
  if (g->raft.on_snapshot_installed(offer.last, offer.configuration, runtime.now(), effects)) {
    // A log that held the snapshot's last entry keeps the entries behind it.
    if (g->log.last_index() == offer.last.index) g->uncommitted.clear();
    g->commit_offset = std::max(g->log.start_offset(), g->log.prefix_offset());
  }
  carry_out(*g, effects, nullptr, {});
}

// What is damaged here lies below the first entry of `member`'s log. So this log begins there too,
// with that replica's snapshot and compacted file. The entries behind stay: they were committed
// here as there. Only a leader answers without `least`, the entry that the snapshot has to cover.
bool DriverState::skip_to_start(Task& task, RaftGroup::State& asked, const ReplicaId& member,
                                std::optional<LogIndex> least) {
  if (asked.fetching_snapshot || stopping) return false;
  const GroupRef group{asked.key, asked.incarnation};
  asked.fetching_snapshot = true;
  const auto take = [&]() -> Result<> {
    const PeerSnapshot snapshot = TRY(call_for_snapshot(task, member.node, group.key, 30_s, least));
    const LogIndex last = snapshot.last.index;
    const auto check_fits = [&](RaftGroup::State& g) -> Result<> {
      const LogIndex lowest = g.log.prefix().index + (g.compacted_is_damaged() ? 0 : 1);
      if (last >= lowest && last <= std::min(g.raft.commit(), g.raft.durable())) return {};
      return fail(Errc::kUnavailable, "it begins elsewhere");
    };
    TRY(in_group(group, check_fits));
    return take_snapshot(task, group, snapshot, [&](RaftGroup::State& g) -> Result<Configuration> {
      TRY(check_fits(g));
      return g.raft.log().configuration_at(last);
    });
  };
  const Result<> installed = take();
  RaftGroup::State* g = find(group.key, group.incarnation);
  if (g == nullptr) return true;
  g->fetching_snapshot = false;
  if (!installed) {
    runtime.log().warn("raft", "{}: the snapshot of broker {} does not repair what is missing: {}",
                       group.key.text(), member.node.value, installed.error().text());
    return false;
  }
  ++repaired;
  owner->dropped_prefix(group.key, g->log.prefix().index);
  resume_after_repair(*g);
  runtime.log().info(
      "raft", "{}: what was missing here is gone at broker {}; the log begins at entry {} now{}",
      group.key.text(), member.node.value, g->log.first_index().value,
      g->log.compacted() ? ", behind a copy of its compacted records" : "");
  return true;
}

Result<std::pair<EntryId, Slice>> RaftDriver::ask_for_snapshot(Task& task, const PartitionKey& key,
                                                               const Log& log,
                                                               const Configuration& bootstrap) {
  DriverState& d = *state_;
  const std::vector<ReplicaId> members = TRY(view_of(log, bootstrap)).configuration().members();
  if (members == std::vector{d.self}) return fail(Errc::kNotFound, "there is no other replica");
  for (const ReplicaId& member : members) {
    if (member == d.self || !d.peers.connected(member.node)) continue;
    Result<PeerSnapshot> answer = d.call_for_snapshot(task, member.node, key, 2_s);
    // The others may need this replica's vote to have a leader.
    if (!answer && answer.error().code == Errc::kNotLeader && key != kMetadataPartition)
      answer = d.call_for_snapshot(task, member.node, key, 2_s,
                                   log.compacted() ? log.prefix().index : LogIndex(0));
    // A replica that lags has too old a table, and the next one may have a better one.
    if (answer && key != kMetadataPartition && answer->last.index < log.prefix().index) continue;
    if (answer) return std::pair{answer->last, std::move(answer->state)};
    if (answer.error().code == Errc::kCancelled) return std::unexpected(answer.error());
  }
  return fail(Errc::kUnavailable, "none of the replicas that can be reached leads");
}

}  // namespace taffrail
