#include "partition/partition.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "partition/partition_state.h"
#include "partition/saved_state.h"
#include "partition/schema_id_cache.h"
#include "runtime/limit.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteOpen("partition.open");
const NoteKind kNoteClose("partition.close");
const NoteKind kNoteHighWatermark("partition.high_watermark");
const NoteKind kNoteLeadershipUnconfirmed("fallback.leadership");

}  // namespace

Result<> FetchWatch::wait(Task& task, Instant deadline) {
  while (!woken_) TRY(queue_.wait(task, deadline));
  woken_ = false;
  return {};
}

Partition::Partition(Runtime& runtime, RaftDriver& driver, Log& log, PartitionKey key,
                     std::string topic_name, TopicConfig config, PartitionOptions options)
    : state_(std::make_unique<State>(*this, runtime, driver, log, key, std::move(topic_name),
                                     config, options)) {}

Partition::~Partition() = default;

std::string PartitionState::name() const { return fmt::format("{}-{}", topic_name, key.partition); }

CodecLimits PartitionState::codec_limits() const {
  constexpr size_t kWholeBytesMax = 16_MiB;
  return {.max_bytes = unpacked_max(),
          .whole_bytes_max = drawn_limit(runtime, "records.in_pieces", kWholeBytesMax, 1),
          .may_hold = [most = options.decompressed_bytes](size_t bytes) -> Result<> {
            if (bytes <= most) return {};
            return std::unexpected(
                Error{Errc::kTooLarge,
                      fmt::format("decompressing the batch needs more memory than the broker's "
                                  "limits.decompressed_bytes, which is {}",
                                  most),
                      Cause::kMemoryLimit});
          }};
}

Fault PartitionState::not_leader() const {
  return {PartitionFault::kNotLeader,
          leader == kNoBroker ? "this broker knows no leader of the partition"
                              : fmt::format("the leader is broker {}", leader.value),
          {}};
}

void PartitionState::configure_log() {
  log.limit_segments(static_cast<ByteCount>(std::max<int64_t>(config.segment_bytes, 1)),
                     config.compacted ? std::min(config.segment_ms, config.max_compaction_lag_ms)
                                      : config.segment_ms);
  log.defer_syncs(config.defers_syncs());
  log.store().wal().set_erasable(key, compaction.erases());
}

void PartitionState::prefetch_schema_ids() const {
  if (!config.validates()) return;
  CHECK(options.schema_ids != nullptr, "a partition that validates records has its shard's ids");
  options.schema_ids->prefetch();
}

int64_t PartitionState::own_entry_time_ms() {
  return options.clearances->ceiling().value_or(WallTime{-1}).ms;
}

Result<> PartitionState::propose(const PartitionCommand& command) {
  CHECK(group != nullptr, "only a replica in its Raft group proposes");
  Entry entry;
  entry.meta.kind = EntryKind::kCommand;
  entry.meta.base_offset = log.next_offset();
  entry.payload = command.encode();
  TRY(group->propose(std::span(&entry, 1)));
  return {};
}

void PartitionState::begin_applying() {
  if (machine == nullptr)
    log.set_note_source([this](size_t max) { return snapshots.make_note(max); });
  runtime.spawn(scope, "partition/applier", [this](Task& t) { applier.run(t); });
  runtime.spawn(scope, "partition/housekeeping", [this](Task& t) { run_housekeeping(t); });
  compaction.wake();
}

Result<> Partition::start(Task& task, const Configuration& bootstrap) {
  State& s = *state_;
  CHECK(s.group == nullptr, "a partition starts once");
  CHECK(s.options.clearances != nullptr && s.options.scans != nullptr, "a partition has a shard");
  s.runtime.note(kNoteOpen, [&](Note& note) {
    const std::string id = s.key.text();
    note.names(id, s.name())
        .names(s.key.topic.text(), s.topic_name)
        .says(
            "opens its replica of {}: the log starts at offset {} and ends before offset {} (entry "
            "{}), committed up to entry {}",
            id, s.log.start_offset().value, s.log.next_offset().value, s.log.last_index().value,
            s.log.committed().value)
        .about(subject::log(id))
        .value("start", s.log.start_offset().value)
        .value("end", s.log.next_offset().value);
  });
  s.configure_log();
  s.prefetch_schema_ids();
  s.idle_producers.start(s.runtime.now());
  s.applier.restore(s.log.prefix());
  TRY(s.snapshots.load(task, bootstrap));
  // The applier replays the entries known to be committed, and the rest as Raft commits them. A
  // leader waits for all before it serves; a follower need not.
  s.acknowledger.on_commit(s.log.committed());
  s.committed_offset = s.log.committed_offset();
  s.applier.set_replays_to(s.log.committed());
  s.group = TRY(s.driver.add(task, s.key, s.log, bootstrap, s));
  s.group->set_caching(s.config.caching_age_max());
  s.group->set_relayed(s.config.is_relayed);
  if (!s.snapshots.is_state_missing()) {
    s.retention.stand_by_for_time();
    s.begin_applying();
    return {};
  }
  s.group->stand_by(s.group->configuration().all_voters().size() > 1);
  s.runtime.spawn(s.scope, "partition/standby",
                  [&s, bootstrap](Task& t) { s.snapshots.run_standby(t, bootstrap); });
  return {};
}

std::shared_ptr<void> Partition::hold() { return std::make_shared<State::Use>(*state_); }

void Partition::stop(Task& task) {
  State& s = *state_;
  s.runtime.note(kNoteClose, [&](Note& note) {
    note.says("closes its replica of {}", s.key.text()).about(subject::log(s.key.text()));
  });
  s.stopping = true;
  s.serving = Term{};
  s.transactions.end_leadership({PartitionFault::kDeleted, {}, {}});
  s.queues.end_leadership();
  s.acknowledger.fail_all();
  s.wake_watches();
  s.log.set_note_source(nullptr);
  s.log.store().wal().set_erasable(s.key, false);
  if (s.machine != nullptr) s.machine->on_leadership();
  s.scope.cancel();
  s.scope.join(task);
  CHECK(!s.appender.has_waiters() && !s.transactions.has_waiters(),
        "I-N4 whoever waited for a stopped partition has been answered");
  while (s.uses > 0) s.unused.wait_through(task);
  s.driver.remove(task, s.key);
  s.group = nullptr;
}

void Partition::set_machine(StateMachine* machine) { state_->machine = machine; }
void Partition::set_coordinators(TransactionCoordinators* coordinators) {
  state_->transactions.set_coordinators(coordinators);
}
void Partition::join(const TransactionRef& transaction,
                     std::function<void(std::optional<Fault>)> then) {
  state_->transactions.join(transaction, std::move(then));
}
void Partition::mark(const TransactionMark& mark, std::function<void(Marked)> done) {
  state_->transactions.mark(mark, std::move(done));
}
Queues& Partition::queues() const { return state_->queues; }
Mirroring& Partition::mirroring() const { return state_->mirroring; }
Tiering& Partition::tiering() const { return state_->tiering; }
Partition::CompactionView Partition::compaction() const { return state_->compaction.view(); }
const PartitionKey& Partition::key() const { return state_->key; }
const std::string& Partition::topic_name() const { return state_->topic_name; }
const TopicConfig& Partition::config() const { return state_->config; }
Clearances& Partition::clearances() const { return *state_->options.clearances; }
void Partition::set_config(const TopicConfig& config) {
  if (config == state_->config) return;
  state_->config = config;
  state_->configure_log();
  if (state_->group != nullptr) {
    state_->group->set_caching(config.caching_age_max());
    state_->group->set_relayed(config.is_relayed);
  }
  state_->acknowledger.wake_held();
  state_->prefetch_schema_ids();
  state_->retention.check_soon();
  state_->compaction.on_config_change();
  state_->queues.on_config_change();
}
bool Partition::is_leader() const {
  return state_->serving == state_->term && state_->role == Role::kLeader;
}
BrokerId Partition::leader() const { return state_->leader; }
Term Partition::epoch() const { return state_->term; }
std::vector<BrokerId> Partition::in_sync() const { return state_->in_sync; }
ByteCount Partition::size_bytes() const { return state_->log.size_bytes(); }
RaftGroup* Partition::group() const { return state_->group; }
Log& Partition::log() const { return state_->log; }
const ProducerTable& Partition::producer_table() const { return state_->producers; }
Slice Partition::encoded_state() const { return encode_state(*state_, Offset(0)); }
bool Partition::awaits_producer_table() const { return state_->snapshots.is_state_missing(); }
uint64_t Partition::entries_unsaved() const { return state_->snapshots.entries_unsaved(); }
EntryId Partition::applied() const { return state_->applier.last(); }

ReadView Partition::view(ReadLimit limit) const {
  const State& s = *state_;
  const Offset high =
      s.group == nullptr
          ? s.log.start_offset()
          : std::max({s.group->commit_offset(), s.log.start_offset(), s.log.prefix_offset()});
  ReadView now{s.log_start.visible(), s.last_stable(high), high, s.log.next_offset(), s.term};
  if (limit == ReadLimit::kHeld && s.acknowledger.delivered_end() > high)
    now.held_from = std::exchange(now.high_watermark, s.acknowledger.delivered_end());
  return now;
}

std::optional<Fault> Partition::check_leader(int32_t client_epoch) const {
  const State& s = *state_;
  if (s.stopping) return Fault{PartitionFault::kDeleted, {}, {}};
  if (client_epoch >= 0 && client_epoch < s.term.value)
    return Fault{PartitionFault::kFencedEpoch,
                 fmt::format("leader epoch {} is older than the current epoch {}", client_epoch,
                             s.term.value),
                 {}};
  if (client_epoch >= 0 && client_epoch > s.term.value)
    return Fault{PartitionFault::kUnknownEpoch,
                 fmt::format("leader epoch {} is newer than this broker's epoch", client_epoch),
                 {}};
  if (!is_leader()) return s.not_leader();
  return std::nullopt;
}

Faulty<Offset> Partition::delete_records(Task& task, Offset before, Instant deadline) {
  return state_->log_start.delete_records(task, before, deadline);
}

bool Partition::high_watermark_is_current() const {
  return state_->group != nullptr && state_->group->commit_is_current();
}

bool Partition::log_start_is_current() const {
  return high_watermark_is_current() && state_->applier.last().index >= state_->group->opened_at();
}

std::optional<Fault> Partition::confirm_leads(Task& task, Instant deadline) {
  return confirm_leads(task, state_->runtime.now(), deadline);
}

std::optional<Fault> Partition::confirm_leads(Task& task, Instant asked, Instant deadline) {
  return state_->confirm_leads(task, asked, deadline);
}

std::optional<Fault> PartitionState::confirm_leads(Task& task, Instant asked, Instant deadline) {
  const Use use(*this);
  // Wait in short steps, because stopping the partition waits for this call.
  constexpr Duration kStep = 100_ms;
  for (;;) {
    if (stopping || group == nullptr) return Fault{PartitionFault::kDeleted, {}, {}};
    const Result<> confirmed =
        group->confirm_leads(task, asked, std::min(deadline, runtime.now() + kStep));
    if (confirmed) return std::nullopt;
    if (confirmed.error().code != Errc::kTimedOut) return not_leader();
    runtime.note(kNoteLeadershipUnconfirmed, [&](Note& note) {
      note.says("withholds a response until a majority confirms that it leads {}", key.text())
          .about(subject::log(key.text()));
    });
    if (runtime.now() >= deadline) return Fault{PartitionFault::kTimedOut, {}, {}};
  }
}

// Once an entry of this epoch is committed, so is all before it.
bool Partition::leads_with_all_applied() const {
  return is_leader() && high_watermark_is_current() &&
         state_->applier.last().index >= state_->group->commit();
}

void Partition::watch(FetchWatch& watch) { state_->watches.push_back(&watch); }
void Partition::unwatch(FetchWatch& watch) { std::erase(state_->watches, &watch); }

void Partition::watch_once(std::weak_ptr<ChangeWatch> watch) {
  auto& all = state_->change_watches;
  if (all.size() == all.capacity())
    std::erase_if(all, [](const auto& one) { return one.expired(); });
  all.push_back(std::move(watch));
  if (state_->stopping) state_->wake_watches();
}

void PartitionState::wake_watches() {
  wake_watches(false);
  wake_watches(true);
  log_start.wake_waiters();
}

void PartitionState::wake_watches(bool committed_only) {
  for (FetchWatch* watch : watches)
    if (watch->committed_only() == committed_only) watch->wake();
  std::erase_if(change_watches, [committed_only](const std::weak_ptr<ChangeWatch>& one) {
    const std::shared_ptr<ChangeWatch> watch = one.lock();
    if (watch && watch->committed_only() != committed_only) return false;
    if (watch) watch->wake();
    return true;
  });
}

void PartitionState::leadership_changed() {
  if (owner.on_leadership) owner.on_leadership(owner);
  if (machine != nullptr) machine->on_leadership();
  wake_watches();
}

void PartitionState::on_role(Role new_role, Term new_term, BrokerId new_leader) {
  CHECK(new_term >= term, "I-R7 terms only rise");
  CHECK(serving <= term, "a replica serves no term before it has begun");
  const bool was_leader = role == Role::kLeader;
  const bool same = role == new_role && term == new_term && leader == new_leader;
  if (same) return;
  role = new_role;
  leader = new_leader;
  if (was_leader || new_role == Role::kLeader) {
    // Whatever was decided on top of uncommitted entries belongs to the term that is over.
    if (term != new_term || new_role != Role::kLeader) {
      serving = Term{};
      producers.drop_speculation();
      transactions.end_leadership(not_leader());
      queues.end_leadership();
      lock_drain.end_leadership();
      mirroring.end_leadership();
      retention.end_leadership();
      paces.clear();
      appender.end_leadership();
      in_sync.clear();
      acknowledger.end_leadership();
    }
  }
  term = new_term;
  if (role == Role::kLeader && !stopping) {
    begin_in_sync();
    appender.begin_leadership();
    runtime.spawn(scope, "partition/opener",
                  [this, opened = new_term](Task& task) { run_opener(task, opened); });
    return;  // Announced once the tail is replayed.
  }
  leadership_changed();
}

void PartitionState::on_commit(LogIndex index, Offset next_offset) {
  const Offset before = std::exchange(committed_offset, next_offset);
  // A repair reports the same entry again, and a term's first commit makes the watermark current.
  const bool concerns_readers = before != next_offset || index <= acknowledger.committed() ||
                                group == nullptr || group->opened_at() > acknowledger.committed();
  if (before < next_offset)
    runtime.note(kNoteHighWatermark, [&](Note& note) {
      note.says("moves the high watermark of {} to offset {} (entry {})", key.text(),
                next_offset.value, index.value)
          .about(subject::offsets(key.text(), before.value, next_offset.value - 1))
          .value("high_watermark", next_offset.value);
    });
  acknowledger.on_commit(index);
  applier.wake();
  // The last stable offset advances on apply.
  if (concerns_readers) wake_watches(false);
  log_start.wake_waiters();
}

}  // namespace taffrail
