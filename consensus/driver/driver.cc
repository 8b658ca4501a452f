#include "consensus/driver/driver.h"

#include <fmt/core.h>

#include "base/check.h"
#include "consensus/driver/commit_query.h"
#include "consensus/driver/intact.h"
#include "consensus/driver/notes.h"
#include "consensus/driver/state.h"
#include "consensus/driver/transfer.h"
#include "consensus/driver/unclean.h"
#include "record/batch.h"
#include "runtime/limit.h"
#include "storage/wal/files.h"

namespace taffrail {

namespace {

// A follower takes entries while at most so many full groups wait for its write-ahead log.
constexpr ByteCount kQueuedGroupsMax = 4;

const NoteKind kNoteEarlyRetry("raft.early_retry");

void note_early_retry(const RaftGroupState& g, const ReplicaId& refuser) {
  Runtime& runtime = g.driver.runtime;
  runtime.note(kNoteEarlyRetry, [&](Note& note) {
    note.says("cannot win {} without its lost leader after n{} refused, and tries again in {} ms",
              g.key.text(), refuser.node.value, (g.raft.campaigns_at() - runtime.now()).ms())
        .about(subject::log(g.key.text()));
  });
}

// I-R17: TCP's checksum is weak, and the log would seal whatever arrived with a checksum of its
// own. The fields that a batch's checksum does not cover must agree with its entry.
Result<> verify_batches(const AppendRequest& request, std::span<const Slice> payloads) {
  for (size_t i = 0; i < payloads.size(); ++i) {
    const EntryMeta& meta = request.entries[i];
    if (meta.kind != EntryKind::kBatch) continue;
    const std::optional<BatchView> batch = BatchView::of(payloads[i]);
    if (!batch || batch->size_bytes() != payloads[i].size() || !batch->check_crc() ||
        batch->base_offset() != meta.base_offset || batch->next_offset() != meta.next_offset() ||
        batch->leader_epoch() != meta.term.value || batch->max_timestamp() != meta.max_timestamp)
      return fail(Errc::kCorrupt,
                  fmt::format("the batch at offset {} arrived damaged, and will be sent again",
                              meta.base_offset.value));
  }
  return {};
}

// I-S11: records must not block the write-ahead log of a full disk, because every deletion and the
// metadata need it. Some are still taken: if all disks are full, a new log start is committed only
// after the leader's last records.
bool has_space_for(RaftGroupState& g, const AppendRequest& request,
                   std::span<const Slice> payloads) {
  Wal& wal = g.driver.store.wal();
  if (!wal.disk_full() || g.key == kMetadataPartition) return true;
  ByteCount bytes = 0;
  for (size_t i = 0; i < payloads.size(); ++i)
    if (const EntryMeta& meta = request.entries[i];
        meta.kind == EntryKind::kBatch && !g.raft.log().contains(meta.id()))
      bytes += payloads[i].size();
  // Raft refuses a request that does not continue the log.
  return bytes == 0 || request.prev.index > g.log.last_index() ||
         wal.files().admit_records(wal.queued_bytes(), bytes);
}

void step_raft(RaftGroupState& g, const RaftEnvelope& envelope, std::span<const Slice> payloads,
               Instant now) {
  const auto* request = std::get_if<AppendRequest>(&envelope.message);
  Effects effects = g.driver.new_effects();
  // Only a reply proves that the peer hears us. Other messages prove one direction only, and a
  // leader that cannot be heard must step down.
  if (std::holds_alternative<AppendReply>(envelope.message) ||
      std::holds_alternative<SnapshotReply>(envelope.message))
    g.raft.peer_contact(envelope.from, now);
  note_raft_reply(g, envelope.from, envelope.message);
  const Instant campaigned_at = g.raft.campaigns_at();
  g.raft.step(envelope.from, envelope.message, now, effects);
  // A reply that has no effects and makes the deadline earlier is a refusal (Raft::on_refusal).
  if (std::holds_alternative<VoteReply>(envelope.message) && effects.empty() &&
      g.raft.campaigns_at() < campaigned_at)
    note_early_retry(g, envelope.from);
  note_raft_decision(g, envelope.from, envelope.message, effects);
  g.driver.carry_out(g, effects, request, payloads);
  // The step may have changed the term or the membership, so the limits are checked after it.
  if (request == nullptr || !g.quarantine.empty() || !g.caching.allows(g.log, now)) return;
  g.raft.report_held(envelope.from, *request, effects);
  if (!effects.empty()) g.driver.carry_out(g, effects);
}

}  // namespace

RaftDriver::RaftDriver(Runtime& runtime, Store& store, PeerChannel& peers, ReplicaId self,
                       DriverOptions options)
    : state_(std::make_unique<DriverState>(*this, runtime, store, peers, self, options)) {}

RaftDriver::~RaftDriver() = default;

const ReplicaId& RaftDriver::self() const { return state_->self; }

const DriverOptions& RaftDriver::options() const { return state_->options; }

void RaftDriver::start() {
  DriverState& d = *state_;
  d.store.on_durable([&d](WalSequence sequence) { d.durable.on_durable(sequence); });
  d.store.on_hole([&d](const PartitionKey& key) { d.repairs.want(key); });
  d.runtime.spawn(d.scope, "raft/repairs", [&d](Task& task) { d.repairs.run(task); });
  d.runtime.spawn(d.scope, "raft/histories", [&d](Task& task) { d.histories.run(task); });
  d.runtime.spawn(d.scope, "raft/doubts", [&d](Task& task) { d.doubts.run(task); });
  if (d.runtime.shard() == ShardId(0))
    d.runtime.spawn(d.scope, "raft/unclean", [&d](Task& task) { run_unclean_start(task, d); });
  d.runtime.spawn(d.scope, "raft/ticker", [&d](Task& task) { d.deadlines.run(task); });
  d.runtime.spawn(d.scope, "raft/notices", [&d](Task& task) { d.outbox.run_notices(task); });
  d.runtime.spawn(d.scope, "raft/heartbeats", [&d](Task& task) { d.heartbeats.run(task); });
}

void RaftDriver::stop(Task& task) {
  state_->stopping = true;
  state_->store.on_durable([](WalSequence) {});
  state_->store.on_hole([](const PartitionKey&) {});
  state_->scope.cancel();
  state_->scope.join(task);
}

Result<RaftGroup*> RaftDriver::add(Task& task, const PartitionKey& key, Log& log,
                                   const Configuration& bootstrap, GroupEvents& events) {
  DriverState& d = *state_;
  CHECK(!d.groups.contains(key), "a replica joins its group once");

  LogView view = TRY(view_of(log, bootstrap));
  // Recovery runs before the metadata is known, and treats the log of a sole voter differently.
  if (key != kMetadataPartition && bootstrap.voters == std::vector{d.self})
    log.promise_first_config(encode_configuration(bootstrap));
  std::optional<StoredMembers> stored;
  if (const std::optional<Entry>& promised = log.promise().config();
      promised && log.promise().possibly_longer())
    stored = StoredMembers{promised->meta.id(), TRY(decode_configuration(promised->payload))};
  Offset commit_offset = std::max(log.committed_offset(), log.start_offset());
  std::vector<EntryMeta> uncommitted;
  for (LogIndex next = std::max(log.committed() + 1, log.first_index());
       next <= log.last_index();) {
    for (const Entry& entry : TRY(log.read_entries(
             task, next, 1_MiB, drawn_limit(log.store().runtime(), "log.reads", 4096, 2))))
      uncommitted.push_back(entry.meta);
    next = uncommitted.back().index + 1;
  }
  const Instant now = d.runtime.now();
  Raft::Options options;
  options.self = d.self;
  options.election_timeout_min = d.options.election_timeout_min;
  options.election_timeout_max = d.options.election_timeout_max;
  options.append_timeout = d.options.election_timeout_max;
  options.joined = log.promise().joined();
  const uint64_t seed = d.runtime.random().next();
  Raft raft(options, log.promise().hard_state(), std::move(view),
            std::max(log.committed(), log.prefix().index), seed, now);
  raft.set_reluctant(!d.serving && key != kMetadataPartition);
  // A replica removed and re-added within one process may still have writes in flight.
  const bool durable = log.durable_index() >= log.last_index();
  if (!durable) raft.set_durable(log.durable_index());

  auto state = std::make_unique<RaftGroupState>(d, key, log, std::move(raft), events);
  state->bootstrap = bootstrap;
  state->incarnation = d.next_incarnation++;
  state->uncommitted = std::move(uncommitted);
  state->commit_offset = commit_offset;
  if (durable) state->marked = log.last_sequence();
  RaftGroupState& g = *state;
  RaftGroup* group =
      d.groups.emplace(key, std::unique_ptr<RaftGroup>(new RaftGroup(std::move(state))))
          .first->second.get();
  d.group_index.set(key, &g);
  d.histories.restore_quarantine(g);
  d.heartbeats.on_group_added(g);
  Effects effects;
  if (log.promise().possibly_longer() || log.promise().hard_state_doubtful())
    d.doubts.begin(g, std::move(stored), effects);
  if (log.last_index() > LogIndex{}) g.raft.skip_to_term(least_term, now, effects);
  d.carry_out(g, effects);
  d.early_pre_votes.answer(g);
  d.histories.suspect(g);
  if (g.needs_repair()) d.repairs.want(key);
  d.deadlines.update(g);
  return group;
}

std::unique_ptr<RaftGroup> DriverState::take_out(const PartitionKey& key) {
  const auto it = groups.find(key);
  if (it == groups.end()) return nullptr;
  std::unique_ptr<RaftGroup> gone = std::move(it->second);
  group_index.set(key, nullptr);
  groups.erase(it);
  doubts.on_group_removed(key);
  heartbeats.relist(key);
  return gone;
}

void RaftDriver::remove(const PartitionKey& key) { (void)state_->take_out(key); }

void RaftDriver::remove(Task& task, const PartitionKey& key) {
  const std::unique_ptr<RaftGroup> gone = state_->take_out(key);
  if (gone == nullptr) return;
  const GroupUses& uses = *gone->state_->uses;
  while (uses.count > 0) gone->state_->uses->none.wait_through(task);
  CHECK(uses.count == 0, "I-N4 a log and its events outlive whoever is in them");
}

RaftGroup* RaftDriver::find(const PartitionKey& key) {
  const auto it = state_->groups.find(key);
  return it == state_->groups.end() ? nullptr : it->second.get();
}

void RaftDriver::dropped_prefix(const PartitionKey& key, LogIndex index) {
  RaftGroupState* g = state_->find(key);
  if (g == nullptr) return;
  Effects effects;
  g->raft.on_prefix_dropped(index, effects);
  if (!effects.empty()) state_->carry_out(*g, effects);
}

void RaftDriver::set_serving(bool serving) {
  state_->serving = serving;
  for (const auto& [key, group] : state_->groups)
    group->state_->raft.set_reluctant(!serving && key != kMetadataPartition);
}

void RaftDriver::learn_commit(Task& task, const PartitionKey& key) {
  ask_for_commit(task, *state_, key);
}

void RaftDriver::doubt_all() {
  for (const auto& [key, group] : state_->groups) {
    RaftGroupState& g = *group->state_;
    if (!g.quarantine.empty()) continue;
    // A replica that is in doubt already may have lost the entry of its stored membership.
    const std::optional<StoredMembers> stored =
        g.raft.doubt() ? g.raft.doubt()->stored : std::nullopt;
    Effects effects;
    state_->doubts.begin(g, stored, effects);
    state_->carry_out(g, effects);
  }
}

Result<ShardId> RaftDriver::shard_for(PeerKind kind, ByteView body, NodeShape shape) {
  ByteReader in(body);
  if (kind != PeerKind::kRaft) {
    in.u8();
    in.u16();
    const ShardId to(in.u16());
    if (!in.ok() || to.value >= shape.shards)
      return fail(Errc::kCorrupt, "a message is addressed to a shard that does not exist");
    return to;
  }
  in.u32();
  in.u16();
  const PartitionKey group = read_key(in);
  if (!in.ok()) return fail(Errc::kCorrupt, "raft message: truncated");
  return shard_of(group, shape);
}

Result<ShardId> RaftDriver::shard_for_call(ByteView body, NodeShape shape) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  if (!in.ok()) return fail(Errc::kCorrupt, "the request does not name a log");
  return shard_of(key, shape);
}

Result<Chain> RaftDriver::serve(Task& task, std::string_view service, Slice body) {
  if (state_->stopping) return fail(Errc::kUnavailable, "this broker is stopping");
  if (service == "entries") return state_->repairs.serve_entries(task, std::move(body));
  if (service == "compacted") return state_->snapshots.serve_compacted(task, std::move(body));
  if (service == "intact") return serve_intact_run(task, *state_, body);
  if (service == "commit") return serve_commit(*state_, body);
  if (service == "sums") return state_->histories.serve(task, body);
  if (service == "transfer") return serve_transfer(task, *state_, std::move(body));
  if (service == "give-up") return serve_give_up(task, *state_, std::move(body));
  if (service == "log-end") return serve_log_end(*state_, std::move(body));
  return state_->snapshots.serve_snapshot(task, std::move(body));
}

void DriverState::hear(const ReplicaId& replica) {
  if (!contacts.hear(replica, runtime.now())) return;
  for (const auto& [key, group] : groups)
    if (group->raft().role() == Role::kLeader && group->state_->quarantine.empty())
      group->state_->events.on_progress();
}

void RaftDriver::on_message(const PeerIdentity& from, PeerKind kind, Slice body) {
  if (state_->stopping) return;
  state_->heartbeats.learn_shape(from.replica.node, from.shape());
  state_->contacts.learn_disks(from);
  if (kind == PeerKind::kRaft) state_->on_raft_message(from, body);
  if (kind == PeerKind::kHeartbeat) state_->heartbeats.on_message(from, body);
  if (kind == PeerKind::kRelay && relay != nullptr) relay->on_message(from, body);
}

void RaftDriver::on_link(BrokerId node, bool up) {
  DriverState& d = *state_;
  if (d.stopping) return;
  if (up) {
    d.doubts.forget_version(node);
    d.heartbeats.on_link_up(node);
  }
  for (auto& [key, group] : d.groups) {
    RaftGroupState& g = *group->state_;
    if (up) d.histories.on_link_up(g, node);
    if (g.raft.role() != Role::kLeader && !(up && g.raft.in_doubt())) continue;
    Effects effects;
    g.raft.link_reset(node, d.runtime.now(), effects);
    d.carry_out(g, effects);
  }
}

void RaftDriver::on_sender_gone(BrokerId node) {
  DriverState& d = *state_;
  if (d.stopping) return;
  d.contacts.forget(node);
  d.doubts.forget_version(node);
  d.heartbeats.on_sender_gone(node);
  if (relay != nullptr) relay->on_sender_gone(node);
  // Equal deadlines pass in the order of their keys. The elections then visit neighbouring nodes of
  // every table, which are in the processor's cache.
  const Instant now = d.runtime.now();
  // Replicas of different releases or with different memberships disagree about the successor.
  const uint64_t skew = d.runtime.fault_point("raft.successor") ? d.runtime.random().next() : 0;
  for (auto& [key, group] : d.groups) {
    const uint64_t lot = mix64(key.topic.low + skew, static_cast<uint64_t>(key.partition));
    group->state_->raft.sender_gone(node, now, lot);
    d.deadlines.update(*group->state_);
  }
}

uint64_t RaftDriver::repaired() const { return state_->repairs.repaired(); }

const DriverCounts& RaftDriver::counts() const { return state_->counts; }

void RaftDriver::allow_heartbeat_differences() { state_->heartbeats.allow_differences(); }

std::optional<Instant> RaftDriver::last_heard(BrokerId node) const {
  return state_->contacts.last_heard(node);
}

std::optional<Instant> RaftDriver::last_heard(const ReplicaId& replica) const {
  return state_->contacts.last_heard(replica);
}

RaftGroupState* DriverState::find(const PartitionKey& key, uint64_t incarnation) {
  RaftGroupState* g = group_index.find(key);
  if (g == nullptr) return nullptr;
  return incarnation == 0 || g->incarnation == incarnation ? g : nullptr;
}

Result<> DriverState::in_group(const GroupRef& group,
                               const std::function<Result<>(RaftGroupState&)>& step) {
  RaftGroupState* g = find(group.key, group.incarnation);
  if (g == nullptr) return fail(Errc::kClosed, "the replica was removed");
  const GroupUse use(g->uses);
  return step(*g);
}

bool DriverState::is_wal_behind() const {
  return store.wal().queued_bytes() > kQueuedGroupsMax * store.options().wal_group_bytes_max;
}

void DriverState::on_raft_message(const PeerIdentity& from, const Slice& body) {
  const auto dropped = [&](const Error& error) {
    runtime.log().warn("raft", "a message from broker {} was dropped: {}", from.replica.node.value,
                       error.text());
  };
  ByteReader in(body);
  const ByteView head = in.sized();
  if (!in.ok()) return dropped({Errc::kCorrupt, "its envelope is truncated"});
  Result<RaftEnvelope> envelope = decode_envelope(head);
  if (!envelope) return dropped(envelope.error());
  if (envelope->from != from.replica_on(shard_of(envelope->group, from.shape())))
    return dropped(
        {Errc::kInvalid, fmt::format("it names broker {}, disk {} as its sender",
                                     envelope->from.node.value, envelope->from.disk.text())});
  hear(envelope->from);
  if (!doubts.translate_poll(from, *envelope)) return;
  RaftGroupState* g = find(envelope->group);
  if (g == nullptr && envelope->to == self) early_pre_votes.keep(*envelope);
  // Drop it if the group is absent or quarantined, or it is meant for a previous disk (I-R14).
  if (g == nullptr || !g->quarantine.empty() || envelope->to != self) return;
  std::vector<Slice> payloads;
  auto* request = std::get_if<AppendRequest>(&envelope->message);
  if (request != nullptr) {
    Result<std::vector<Slice>> split =
        split_payloads(*envelope, body.sub(body.size() - in.left(), in.left()));
    if (!split) return dropped(split.error());
    payloads = *std::move(split);
    if (Result<> filled = fill_configurations(*request, payloads); !filled)
      return dropped(filled.error());
    if (Result<> whole = verify_batches(*request, payloads); !whole) {
      ++peers.damaged;
      return dropped(fail(whole.error(), g->log.name()).error());
    }
  }
  const Instant now = runtime.now();
  // A vote depends on the last leader contact, so report heartbeats to Raft first.
  if (std::holds_alternative<VoteRequest>(envelope->message)) heartbeats.report_contacts(*g, now);
  if (!g->quarantine.empty()) return;
  // Entries for the old log must not be appended during a snapshot install. The leader retries.
  if (request != nullptr && g->installing_snapshot) return;
  if (request != nullptr && !has_space_for(*g, *request, payloads)) {
    snapshots.follow_start(g->key);
    // Only entries that are known to be committed can be deleted.
    if (request->commit < request->prev.index) return;
    envelope->message = CommitNotice{.term = request->term, .commit = request->prev};
    request = nullptr;
  }
  // Raft's window is per replica, so many replicas together could fill the memory of a follower
  // whose disk is slow or full. The leader sends dropped entries again.
  if (request != nullptr && !payloads.empty() && g->key != kMetadataPartition && is_wal_behind())
    return;
  step_raft(*g, *envelope, payloads, now);
}

}  // namespace taffrail
