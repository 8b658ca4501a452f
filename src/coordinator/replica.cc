#include "coordinator/replica.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "record/builder.h"

namespace taffrail::coordinator {

using protocol::ErrorCode;

namespace {

const NoteKind kNoteLoad("coordinator.load");
const NoteKind kNoteResign("coordinator.resign");
const NoteKind kNoteAppend("coordinator.append");
const NoteKind kNoteAppendFailed("coordinator.append_failed");
const NoteKind kNoteTimeout("coordinator.timeout");
const NoteKind kNoteBroken("coordinator.broken");

/// A decision of up to this size is one batch, whatever max.message.bytes is. A failover can keep
/// only the first batches of a decision, such as the removal of a member without the new epoch.
constexpr size_t kBatchBytes = 16 << 20;
/// The most bytes that a batch and each of its records take, apart from keys and values.
constexpr size_t kBatchOverhead = 61;
constexpr size_t kRecordOverhead = 24;
/// A smaller value cannot exhaust protocol::kDecodeBudgetFloor, however dense it is.
constexpr size_t kAlwaysDecodes = 4 << 10;

size_t stored_size(const KeyValue& record) {
  return kRecordOverhead + record.first.size() + (record.second ? record.second->size() : 0);
}

// A tombstone shares its batch with a value that follows it. The value may take its place, as when
// a group changes its protocol, and a failover must leave one of the two.
bool needs_next(const std::vector<KeyValue>& records, size_t i) {
  return !records[i].second && i + 1 < records.size() && records[i + 1].second;
}

size_t space_for(const std::vector<KeyValue>& records, size_t i) {
  return stored_size(records[i]) + (needs_next(records, i) ? stored_size(records[i + 1]) : 0);
}

// The removal of members is a run of tombstones and the new epoch. It begins a batch unless it
// fits.
size_t space_after(const std::vector<KeyValue>& records, size_t i) {
  if (!records[i].second) return space_for(records, i + 1);
  size_t bytes = 0;
  do bytes += stored_size(records[++i]);
  while (!records[i].second && i + 1 < records.size());
  return bytes;
}

Result<> check_batch_size(size_t size, int32_t max_message_bytes) {
  if (size <= static_cast<size_t>(max_message_bytes)) return {};
  return fail(Errc::kTooLarge, fmt::format("{} bytes exceed the topic's max.message.bytes", size));
}

}  // namespace

ErrorCode error_of(PartitionFault fault) {
  switch (fault) {
    case PartitionFault::kNotLeader:
    case PartitionFault::kDeleted:
    case PartitionFault::kStorage:
      return ErrorCode::kNotCoordinator;
    case PartitionFault::kBatch:
      return ErrorCode::kUnknownServerError;
    case PartitionFault::kInvalidProducerEpoch:
      return ErrorCode::kInvalidProducerEpoch;
    case PartitionFault::kNoTransaction:
      return ErrorCode::kInvalidTxnState;
    case PartitionFault::kUnknownProducer:
      return ErrorCode::kInvalidProducerIdMapping;
    case PartitionFault::kConcurrent:
      return ErrorCode::kConcurrentTransactions;
    default:
      return ErrorCode::kCoordinatorNotAvailable;
  }
}

Replica::Replica(Runtime& runtime, Partition& partition, ReplicaOptions options)
    : runtime_(runtime), partition_(partition), options_(options) {
  CHECK(options.check_record != nullptr, "a coordinator checks its records before it appends them");
}

void Replica::stop(Task& task) {
  stopped_ = true;
  close("the replica stops");
  scope_.cancel();
  scope_.join(task);
}

Result<> Replica::check(const KeyValue& record) const {
  if (!record.second || record.second->size() <= kAlwaysDecodes) return {};
  return options_.check_record(record.first, *record.second);
}

std::expected<LogIndex, ErrorCode> Replica::append(
    std::string_view owner, const std::vector<KeyValue>& records,
    const std::optional<TransactionRef>& transaction) {
  CHECK(leads_, "only a leader appends");
  CHECK(!records.empty(), "an append has a record");
  for (size_t i = 0; i < records.size(); ++i) {
    Result<> fits = check_batch_size(kBatchOverhead + stored_size(records[i]),
                                     partition_.config().max_message_bytes);
    if (fits) fits = check(records[i]);
    if (fits) continue;
    runtime_.log().warn(options_.area, "{}-{}: cannot store a record of {} {}: {}",
                        partition_.topic_name(), partition_.key().partition, options_.owner,
                        escaped(owner), fits.error().text());
    return std::unexpected(error_of(PartitionFault::kBatch));
  }
  const int64_t now_ms = runtime_.wall_now().ms;
  LogIndex last;
  BatchOptions header;
  if (transaction)
    header = {.producer_id = transaction->producer,
              .producer_epoch = transaction->epoch,
              .transactional = true};
  BatchBuilder batch(header);
  size_t bytes = kBatchOverhead;
  size_t batch_begin = 0;
  for (size_t i = 0; i < records.size(); ++i) {
    const auto& [key, value] = records[i];
    bytes += stored_size(records[i]);
    batch.add(now_ms, key.view(), value ? std::optional<ByteView>(value->view()) : std::nullopt);
    if (needs_next(records, i)) continue;
    if (i + 1 < records.size() && bytes + space_after(records, i) <= kBatchBytes) continue;
    const Faulty<Appended> appended = partition_.append(batch.finish(), Acks::kAll, true);
    if (!appended) {
      runtime_.note(kNoteAppendFailed, [&](Note& note) {
        note.says("cannot append {} records to {}: {}", records.size(), partition_.key().text(),
                  protocol::error_name(error_of(appended.error().what)))
            .about(subject::log(partition_.key().text()));
      });
      // The log holds an incomplete decision, so rebuild the state from the log.
      if (last != LogIndex{}) {
        torn_ = last;
        close("only a part of a decision was appended");
      }
      return std::unexpected(error_of(appended.error().what));
    }
    last = appended->entry.index;
    runtime_.note(kNoteAppend, [&](Note& note) {
      const std::string log = partition_.key().text();
      const auto index = static_cast<int64_t>(last.value);
      const int64_t first = appended->base_offset.value;
      const int64_t end = first + static_cast<int64_t>(i - batch_begin);
      note.says("appends records of its {} to {} at offsets {}..{} (entry {} of term {})",
                options_.kept, log, first, end, index, appended->entry.term.value)
          .about(subject::entries(log, index, index))
          .about(subject::offsets(log, first, end));
    });
    batch_begin = i + 1;
    batch = BatchBuilder(header);
    bytes = kBatchOverhead;
  }
  return last;
}

void Replica::once_committed(LogIndex gate, OnCommit then) {
  CHECK(leads_, "only a leader waits for a commit");
  if (gate <= applied_.index) return then(ErrorCode::kNone);
  due_.emplace(gate, Due{std::move(then), runtime_.now() + options_.commit_timeout});
}

void Replica::once_confirmed(LogIndex gate, OnCommit then) {
  once_committed(gate, [this, then = std::move(then)](ErrorCode why) mutable {
    if (why != ErrorCode::kNone) return then(why);
    unconfirmed_.push_back(std::move(then));
    if (!std::exchange(confirms_, true))
      run("coordinator/confirm", [this](Task& task) { run_confirmations(task); });
  });
}

// All answers that gather during one round trip to the followers share the next one.
void Replica::run_confirmations(Task& task) {
  while (!unconfirmed_.empty()) {
    const uint64_t in = reign_;
    std::vector<OnCommit> round = std::exchange(unconfirmed_, {});
    const bool confirmed = confirm(task, runtime_.now() + options_.commit_timeout);
    for (OnCommit& then : round)
      if (in == reign_) then(confirmed ? ErrorCode::kNone : ErrorCode::kNotCoordinator);
  }
  confirms_ = false;
}

void Replica::run(std::string name, std::function<void(Task&)> body) {
  CHECK(leads_, "only a leader starts a fiber, so none starts after stop()");
  runtime_.spawn(scope_, std::move(name), std::move(body));
}

void Replica::apply(const BatchView& batch, EntryId entry) {
  if (!broken_.empty()) return;
  const Result<> applied = apply_records(batch, entry);
  if (applied) return;
  broken_ = applied.error().text();
  runtime_.note(kNoteBroken, [&](Note& note) {
    const auto index = static_cast<int64_t>(entry.index.value);
    note.says("cannot decode entry {} of {}, and will not coordinate its {}: {}", index,
              partition_.key().text(), options_.kept, broken_)
        .about(subject::entries(partition_.key().text(), index, index));
  });
  runtime_.log().error(
      options_.area,
      "{}-{}: cannot decode entry {}: {}. This broker does not coordinate the {} of this partition",
      partition_.topic_name(), partition_.key().partition, entry.index.value, broken_,
      options_.kept);
}

void Replica::on_applied(EntryId entry) {
  applied_ = entry;
  open_or_close();
  if (!leads_) return;
  advance();
  while (!due_.empty() && due_.begin()->first <= entry.index) {
    Due due = std::move(due_.begin()->second);
    due_.erase(due_.begin());
    due.then(ErrorCode::kNone);
  }
}

Result<> Replica::load(ByteView bytes) {
  TRY(load_table(bytes));
  broken_.clear();
  return {};
}

void Replica::open_or_close() {
  if (leads_ && (!partition_.is_leader() || partition_.epoch() != term_ || !broken_.empty()))
    close(broken_.empty() ? "it no longer leads in that term" : "it cannot decode an entry");
  if (leads_ || !broken_.empty() || stopped_ || is_torn()) return;
  if (!partition_.leads_with_all_applied()) return;
  CHECK(due_.empty(), "no request waits for a commit of an earlier leadership");
  term_ = partition_.epoch();
  applied_ = partition_.applied();
  leads_ = true;
  const uint64_t reign = ++reign_;
  runtime_.note(kNoteLoad, [&](Note& note) {
    const std::string log = partition_.key().text();
    describe_table(note);
    note.says("begins to coordinate {} in term {} with entry {} applied, and finds {}", log,
              term_.value, applied_.index.value, note.text)
        .about(subject::log(log))
        .value("term", term_.value);
  });
  begin();
  clock_next_ = Instant::never();
  runtime_.spawn(scope_, fmt::format("{}/clock", options_.area),
                 [this, reign](Task& task) { run_clock(task, reign); });
}

void Replica::close(std::string_view why) {
  if (!leads_) return;
  runtime_.note(kNoteResign, [&](Note& note) {
    const std::string log = partition_.key().text();
    note.says(
            "stops coordinating the {} of {} in term {}, because {}; {} answers were waiting for a "
            "commit",
            options_.kept, log, term_.value, why, due_.size())
        .about(subject::log(log))
        .value("term", term_.value);
  });
  leads_ = false;
  ++reign_;
  due_.clear();
  unconfirmed_.clear();
  end();
  CHECK(!leads_, "no leadership begins while the last one ends");
  clock_wake_.notify_all();
}

void Replica::wake_clock() {
  if (!leads_) return;
  Instant next = next_deadline();
  if (!due_.empty()) next = std::min(next, runtime_.now() + options_.commit_timeout);
  if (next < clock_next_) clock_wake_.notify_all();
}

void Replica::time_out_commits(Instant now) {
  for (auto it = due_.begin(); it != due_.end();) {
    const auto next = std::next(it);
    if (it->second.until <= now) {
      runtime_.note(kNoteTimeout, [&](Note& note) {
        const auto index = static_cast<int64_t>(it->first.value);
        note.says("fails a request, because entry {} of {} was not committed within {} ms", index,
                  partition_.key().text(), options_.commit_timeout.ms())
            .about(subject::entries(partition_.key().text(), index, index));
      });
      // The write may still commit. The client's retry finds out.
      OnCommit then = std::move(it->second.then);
      due_.erase(it);
      then(ErrorCode::kCoordinatorNotAvailable);
    }
    it = next;
  }
}

void Replica::run_clock(Task& task, uint64_t reign) {
  Instant expiry_check = runtime_.now() + options_.expiry_interval;
  while (!task.cancelled() && reign == reign_) {
    const Instant now = runtime_.now();
    time_out_commits(now);
    on_time(now);
    if (reign != reign_) return;
    if (expiry_check <= now) {
      expiry_check = now + options_.expiry_interval;
      check_expiry();
      if (reign != reign_) return;
    }
    Instant next = std::min(expiry_check, next_deadline());
    for (const auto& [index, due] : due_) next = std::min(next, due.until);
    // A deadline that is still overdue must not make this loop spin.
    clock_next_ = std::max(next, now + 1_ms);
    const Result<> woken = clock_wake_.wait(task, clock_next_);
    if (!woken && woken.error().code == Errc::kCancelled) return;
  }
}

}  // namespace taffrail::coordinator
