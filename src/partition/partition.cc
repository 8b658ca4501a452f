#include "partition/partition.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/plant.h"
#include "partition/partition_state.h"
#include "storage/store.h"

namespace taffrail {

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

Result<> Partition::State::load_table(Task& task, const Configuration& bootstrap) {
  if (!log.snapshot_id()) return load_note(task);
  const Result<Snapshot> snapshot = log.read_snapshot(task);
  if (snapshot) {
    TRY(load_snapshot(snapshot->state));
    return load_note(task);
  }
  if (snapshot.error().code != Errc::kCorrupt) return std::unexpected(snapshot.error());
  // A snapshot is a shortcut as long as the log reaches back to its beginning.
  std::string remedy = "the log is replayed from its start";
  if (log.prefix().index > LogIndex(0)) {
    // What was before the start is in it and nowhere else here; the others know it, too.
    const Result<> fetched = fetch_table(task, bootstrap);
    const bool alone = !fetched && fetched.error().code == Errc::kNotFound;
    const bool bug_e12 = PLANT("E12 a damaged snapshot keeps a replica out of its group");
    if (fetched) {
      remedy = "it was replaced by the leader's";
    } else if (alone && log.compacted()) {
      TRY(replay_compacted(task));
    } else if (alone || task.cancelled() || bug_e12) {
      return fail(fetched.error().code,
                  fmt::format("{}; {}", snapshot.error().text(), fetched.error().text()));
    } else {
      // The others may need this replica's vote before one of them can answer.
      table_missing = true;
      remedy = fmt::format("this replica stands by until another one gives it a snapshot: {}",
                           fetched.error().text());
    }
    snapshot_damaged = true;
  }
  runtime.log().error("partition", "{}-{}: {}; {}", topic_name, key.partition,
                      snapshot.error().text(), remedy);
  return table_missing ? Result<>() : load_note(task);
}

Result<> Partition::State::fetch_table(Task& task, const Configuration& bootstrap) {
  const auto theirs = TRY(driver.ask_for_snapshot(task, key, log, bootstrap));
  TRY(load_snapshot(theirs.second.view()));
  if (table_reaches.index < log.prefix().index)
    return fail(Errc::kUnavailable, "the leader has not applied as much yet");
  return {};
}

void Partition::State::run_standby(Task& task, const Configuration& bootstrap) {
  constexpr Duration kOthersElectWithin = 10_s;
  Instant campaigns_at = runtime.now() + kOthersElectWithin;
  // Raft may install a snapshot meanwhile, which serves as well.
  while (table_reaches.index < log.prefix().index) {
    if (!fetch_table(task, bootstrap) && !runtime.sleep_for(task, 200_ms)) return;
    if (group->raft().leader()) campaigns_at = runtime.now() + kOthersElectWithin;
    if (runtime.now() < campaigns_at || stopping) continue;
    // The others may have nothing to give until a leader commits, and this log may be the only one
    // that can win. As the leader it serves no client before it has the table.
    group->stand_by(false);
    campaigns_at = Instant::never();
  }
  while (!load_note(task))
    if (!runtime.sleep_for(task, 1_s)) return;
  if (stopping) return log.set_note_source(nullptr);
  table_missing = false;
  runtime.log().info("partition", "{}-{}: its damaged snapshot was replaced by the leader's",
                     topic_name, key.partition);
  skip_known_entries();
  group->stand_by(false);
  begin_applying();
}

// What the table has in it is not read again.
void Partition::State::skip_known_entries() {
  const LogIndex known = std::min(table_reaches.index, log.committed());
  const auto known_term = log.term_at(known);
  if (known > applied.index && known_term) applied = {known, *known_term};
}

void Partition::State::begin_applying() {
  runtime.spawn(scope, "partition/applier", [this](Task& t) { run_applier(t); });
  runtime.spawn(scope, "partition/housekeeping", [this](Task& t) { run_housekeeping(t); });
  wake_compactor();
}

Result<> Partition::start(Task& task, const Configuration& bootstrap) {
  State& s = *state_;
  CHECK(s.group == nullptr, "a partition starts once");
  CHECK(s.options.clearances != nullptr && s.options.scans != nullptr, "a partition has a shard");
  s.configure_log();
  s.expiry.began = s.runtime.now();
  s.applied = s.log.prefix();
  s.applied_offset = s.log.prefix_offset();
  TRY(s.load_table(task, bootstrap));
  if (!s.table_missing) s.skip_known_entries();
  // The applier replays the entries known to be committed, and the rest as Raft commits them. A
  // leader waits for all before it serves; a follower need not.
  s.committed.raise(s.log.committed());
  s.replays_to = s.log.committed();
  s.group = TRY(s.driver.add(task, s.key, s.log, bootstrap, s));
  if (!s.table_missing) {
    s.stand_by_for_time();
    s.begin_applying();
    return {};
  }
  s.group->stand_by(true);
  s.runtime.spawn(s.scope, "partition/standby",
                  [&s, bootstrap](Task& t) { s.run_standby(t, bootstrap); });
  return {};
}

std::shared_ptr<void> Partition::hold() { return std::make_shared<State::Use>(*state_); }

void Partition::stop(Task& task) {
  State& s = *state_;
  s.stopping = true;
  s.serving = Term{};
  s.drop_transactions({PartitionFault::kDeleted, {}, {}});
  s.committed.fail_all();
  s.durable.fail_all();
  s.progress.notify_all();
  s.wake_watches();
  s.log.set_note_source(nullptr);
  s.log.store().wal().set_erasable(s.key, false);
  if (s.machine != nullptr) s.machine->on_leadership();
  s.scope.cancel();
  s.scope.join(task);
  CHECK(s.waiting.empty() && s.joining.empty() && s.marking.empty(),
        "I-N4 whoever waited for a stopped partition has been answered");
  while (s.uses > 0) s.unused.wait_through(task);
  s.driver.remove(task, s.key);
  s.group = nullptr;
}

void Partition::set_machine(StateMachine* machine) { state_->machine = machine; }
void Partition::set_coordinators(TransactionCoordinators* coordinators) {
  state_->coordinators = coordinators;
}
const PartitionKey& Partition::key() const { return state_->key; }
const std::string& Partition::topic_name() const { return state_->topic_name; }
const TopicConfig& Partition::config() const { return state_->config; }
Clearances& Partition::clearances() const { return *state_->options.clearances; }
void Partition::set_config(const TopicConfig& config) {
  if (config == state_->config) return;
  state_->config = config;
  state_->configure_log();
  state_->look_at_retention_soon();
  state_->compaction.planned.reset();
  state_->wake_compactor();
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
bool Partition::awaits_producer_table() const { return state_->table_missing; }
uint64_t Partition::entries_unsaved() const { return state_->entries_unsaved; }
EntryId Partition::applied() const {
  return std::max(state_->applied, state_->table_reaches,
                  [](EntryId a, EntryId b) { return a.index < b.index; });
}

ReadView Partition::view() const {
  const State& s = *state_;
  const Offset high =
      s.group == nullptr
          ? s.log.start_offset()
          : std::max({s.group->commit_offset(), s.log.start_offset(), s.log.prefix_offset()});
  const bool bug_t06 = PLANT("T06 the last stable offset is the end of the log");
  return {s.reading_starts(), bug_t06 ? s.log.next_offset() : s.last_stable(high), high,
          s.log.next_offset(), s.term};
}

std::optional<Fault> Partition::check_leader(int32_t client_epoch) const {
  const State& s = *state_;
  if (s.stopping) return Fault{PartitionFault::kDeleted, {}, {}};
  if (client_epoch >= 0 && client_epoch < s.term.value)
    return Fault{PartitionFault::kFencedEpoch,
                 fmt::format("epoch {} is over, {} is now", client_epoch, s.term.value),
                 {}};
  if (client_epoch >= 0 && client_epoch > s.term.value)
    return Fault{PartitionFault::kUnknownEpoch,
                 fmt::format("epoch {} is not known here yet", client_epoch),
                 {}};
  if (!is_leader()) return s.not_leader();
  return std::nullopt;
}

Faulty<Offset> Partition::delete_records(Task& task, Offset before, Instant deadline) {
  return state_->delete_records(task, before, deadline);
}

Faulty<Appended> Partition::append(Slice batch, Acks acks, bool allow_zstd) {
  return state_->append(std::move(batch), acks, allow_zstd, Writer::kBroker);
}

std::optional<Fault> Partition::wait_acknowledged(Task& task, const Appended& appended, Acks acks,
                                                  Instant deadline) {
  return state_->wait(task, appended, acks, deadline);
}

bool Partition::high_watermark_is_current() const {
  return state_->group != nullptr && state_->group->commit_is_current();
}

bool Partition::log_start_is_current() const {
  return high_watermark_is_current() && state_->applied.index >= state_->group->opened_at();
}

std::optional<Fault> Partition::confirm_leads(Task& task, Instant deadline) {
  State& s = *state_;
  const State::Use use(s);
  // Wait in short steps, because stopping the partition waits for this call.
  constexpr Duration kStep = 100_ms;
  const Instant asked = s.runtime.now();
  for (;;) {
    if (s.stopping || s.group == nullptr) return Fault{PartitionFault::kDeleted, {}, {}};
    const Result<> confirmed =
        s.group->confirm_leads(task, asked, std::min(deadline, s.runtime.now() + kStep));
    if (confirmed) return std::nullopt;
    if (confirmed.error().code != Errc::kTimedOut) return s.not_leader();
    if (s.runtime.now() >= deadline) return Fault{PartitionFault::kTimedOut, {}, {}};
  }
}

// Once an entry of this epoch is committed, so is all before it.
bool Partition::leads_with_all_applied() const {
  return is_leader() && high_watermark_is_current() &&
         state_->applied.index >= state_->group->commit();
}

void Partition::watch(FetchWatch& watch) { state_->watches.push_back(&watch); }
void Partition::unwatch(FetchWatch& watch) { std::erase(state_->watches, &watch); }

void Partition::State::wake_watches() {
  for (FetchWatch* watch : watches) watch->wake();
  start_moved.notify_all();
}

void Partition::State::wake_watches(bool committed_only) {
  if (PLANT("P51 a commit wakes no long poll")) return;
  for (FetchWatch* watch : watches)
    if (watch->committed_only() == committed_only) watch->wake();
}

void Partition::State::leadership_changed() {
  if (owner.on_leadership) owner.on_leadership(owner);
  if (machine != nullptr) machine->on_leadership();
  wake_watches();
}

void Partition::State::on_role(Role new_role, Term new_term, BrokerId new_leader) {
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
      drop_transactions(not_leader());
      arrivals.reset();
      paces.clear();
      first_batches.clear();
      in_sync.clear();
      committed.fail_all();
      durable.fail_all();
      progress.notify_all();
    }
  }
  term = new_term;
  if (role == Role::kLeader && !stopping) {
    begin_in_sync();
    const bool bug_s64 = PLANT("S64 a leader whose disk is slow a second time keeps leading");
    if (!log.disk_slow() && !log.disk_full() && !bug_s64) handed_over.reset();
    runtime.spawn(scope, "partition/opener",
                  [this, opened = new_term](Task& task) { run_opener(task, opened); });
    return;  // Announced once the tail is replayed.
  }
  leadership_changed();
}

void Partition::State::on_commit(LogIndex index, Offset) {
  committed.raise(index);
  apply_wake.notify_all();
  // The last stable offset advances on apply.
  wake_watches(false);
  start_moved.notify_all();
}

void Partition::State::on_durable(LogIndex index) { durable.raise(index); }

void Partition::State::on_truncate(LogIndex from) { durable.lower(from - 1); }

void Partition::State::on_appended(LogIndex) {}

}  // namespace taffrail
