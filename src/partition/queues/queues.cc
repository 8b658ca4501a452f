#include "partition/queues/queues.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "partition/queues/queue_index.h"
#include "partition/queues/queue_leader.h"
#include "partition/tier/cold.h"

namespace taffrail {
namespace {

const NoteKind kNoteQueueAcknowledge("queue.acknowledge");
const NoteKind kNoteRenew("queue.renew");
const NoteKind kNoteEndSession("queue.end_session");

QueueError queue_error_of(Fault fault) {
  const QueueFault what = fault.what == PartitionFault::kDeleted     ? QueueFault::kDeleted
                          : fault.what == PartitionFault::kNotLeader ? QueueFault::kNotLeader
                          : fault.what == PartitionFault::kTimedOut  ? QueueFault::kTimedOut
                                                                     : QueueFault::kStorage;
  return {what, std::move(fault.message)};
}

std::unexpected<QueueError> not_open(const queue::Table& table, std::string_view group) {
  const queue::Queue* queue = table.find(group);
  const char* why = queue == nullptr ? "the share group has no queue in this partition"
                    : queue->lost    ? "the share group's state in this partition is lost; reset it"
                                     : "the partition's leader does not serve the share group yet";
  return std::unexpected(QueueError{QueueFault::kNotOpen, why});
}

std::string explain_unreadable(const QueueReader& reader) {
  const std::optional<Offset> batch = reader.oversized();
  if (!batch)
    return "the leader cannot read the next records; they are delivered once they are repaired";
  const std::string need =
      fmt::format("order per key needs the keys of the batch at offset {}", batch->value);
  if (reader.lacks_memory()) return need + "; raise the broker's limits.decompressed_bytes";
  return fmt::format(
      "{}; raise the topic's max.message.bytes above its decompressed size, which exceeds {} MiB",
      need, kUnpackedMax >> 20);
}

std::string explain_stall(queue::Stall stall, const LedQueue* led) {
  using queue::Stall;
  switch (stall) {
    case Stall::kNone:
      return {};
    case Stall::kLocks:
      return fmt::format(
          "its members hold {} locks, the limit of share.partition.max.record.locks; raise it, or "
          "acknowledge sooner",
          led->decider.config().locks_max);
    case Stall::kWaiting:
      return fmt::format(
          "too many records are waiting for their time, their key or their dead letter, so later "
          "records are late; taffrail.share.max.waiting is {}",
          led->decider.config().waiting_max);
    case Stall::kMemory:
      return "the unfinished records of all queues on the leader's shard have used up "
             "share.memory_bytes, so new records wait until this queue has finished some";
    case Stall::kTransaction:
      return "the group reads committed records, and waits for a transaction that is open";
    case Stall::kUnknownKey:
      return "a locked record was deleted or compacted, so its key is unknown; later records wait "
             "until its lock ends";
    case Stall::kFilter:
      return fmt::format("taffrail.share.filter is invalid: {}",
                         led->decider.rules()->filter_error);
    case Stall::kUnreadable:
      return explain_unreadable(led->reader);
    case Stall::kDiskFull:
      return "the leader's disk is full; free some space";
    case Stall::kDeadLetters:
      return fmt::format("its dead letters cannot be written, and are kept until they can ({})",
                         led->letters_error);
    case Stall::kConfigs:
      return "its new leader has other configs for it than the last one, and waits until the "
             "leader of the cluster's metadata confirms them; start the brokers that are down";
    case Stall::kLastAttempt:
      return "a record's last attempt waits for a worker that holds no other record; other records "
             "pass it";
    case Stall::kParked:
      return fmt::format("records that were waiting for their time or their key are late: {}",
                         led->parked_error);
    case Stall::kHandOver:
      return "the leadership is about to move, so no record is delivered until the running jobs "
             "have ended";
    case Stall::kLost:
      return "its state is lost, because a snapshot or an entry was unreadable; choose where it "
             "goes on with `taffrail queue seek`";
  }
  return {};
}

// The table also calls the rest of a batch waiting once a fetch has taken a part of it.
int64_t records_held_back(const queue::Queue& queue, WallTime now) {
  int64_t count = queue.parking.rule.records;
  queue.waiting.for_each(queue::kAllOffsets, [&](queue::Span span, const queue::Status& status) {
    if (status.deliveries > 0 || status.time_ms > now.ms) count += span.size();
  });
  return count;
}

// Gives the offsets for which the timestamp holds. Metrics and health must not wait for the bucket,
// so until a cold batch is loaded, the newest timestamp of its row stands for it.
Queued<std::pair<queue::Span, int64_t>> time_of_batch_at(Task& task, Partition& partition,
                                                         Offset offset) {
  if (const auto tiers = partition.tiering().applied();
      tiers && ask_to_load(partition, offset) != ColdReads::Load::kReady)
    for (const TierRow& row : tiers->rows)
      if (row.end > offset) return std::pair(queue::Span{}, row.newest_ms);
  const auto batches = partition.read(task, offset, partition.view(), 1, /*at_least_one=*/true);
  if (!batches) return std::unexpected(queue_error_of(batches.error()));
  const Result<BatchView> batch = BatchView::parse(batches->empty() ? Slice() : batches->front());
  if (!batch) return std::pair(queue::Span{}, int64_t{-1});
  return std::pair(queue::Span{offset, batch->next_offset()}, batch->max_timestamp());
}

Faulty<Offset> start_of(Task& task, Partition& partition, const QueueOrder& order) {
  const ReadView view = partition.view();
  if (order.start == QueueOrder::Start::kEarliest) return view.log_start;
  if (order.start == QueueOrder::Start::kOffset) return std::max(Offset(order.at), view.log_start);
  if (order.start == QueueOrder::Start::kPurge)
    return std::max(std::min(Offset(order.at), view.log_end), view.log_start);
  if (order.start == QueueOrder::Start::kLatest) return view.high_watermark;
  const Offset found = TRY(partition.find_by_time(task, std::max<int64_t>(order.at, 0))).offset;
  return found == kNoOffset ? view.high_watermark : found;
}

}  // namespace

QueueError queue_error_of(const queue::Refusal& refusal) {
  const bool is_invalid = refusal.kind == queue::Refusal::Kind::kInvalid;
  return {is_invalid ? QueueFault::kInvalid : QueueFault::kNotHeld, refusal.message};
}

// --- Leadership. ---

// Later entries about queues are this leader's own.
bool Queues::has_all_applied() const {
  return !p_.stopping && p_.owner.is_leader() && p_.owner.log_start_is_current();
}

std::optional<QueueError> Queues::refuse_reading() const {
  if (auto fault = p_.owner.check_leader(-1)) return queue_error_of(*std::move(fault));
  if (host_ != nullptr && has_all_applied()) return std::nullopt;
  return QueueError{QueueFault::kNotReady, "the partition's new leader is not ready yet"};
}

Queued<std::shared_ptr<QueueLeader>> Queues::appending_leader() {
  if (auto fault = p_.appender.refuse_all())
    return std::unexpected(queue_error_of(*std::move(fault)));
  if (auto refused = refuse_reading()) return std::unexpected(*std::move(refused));
  return leader_;
}

void Queues::begin_leadership() {
  leader_ = std::make_shared<QueueLeader>(p_, *host_, table_);
  leader_->start(table_);
}

void Queues::end_leadership() {
  if (leader_) std::exchange(leader_, nullptr)->end();
  count_memory();
}

void Queues::count_memory() {
  if (host_ == nullptr) return;
  host_->budget.table_bytes -=
      std::exchange(counted_bytes_, p_.stopping ? 0 : table_.memory_bytes());
  host_->budget.table_bytes += counted_bytes_;
}

void Queues::follow_parking() {
  if (host_ == nullptr || p_.stopping || p_.group == nullptr) return;
  for (const queue::ParkedBy by : {queue::ParkedBy::kTime, queue::ParkedBy::kKey}) {
    queue::Span parked{queue::kOffsetLimit, Offset(0)};
    for (const auto& [group, queue] : table_.queues())
      if (!queue.lost && queue.parking.rule.by == by)
        parked = {std::min(parked.first, queue.parking.rule.from),
                  std::max(parked.end, queue.next)};
    std::shared_ptr<QueueIndex>& index = indexes_[by == queue::ParkedBy::kKey];
    if (parked.first == queue::kOffsetLimit) {
      if (index) std::exchange(index, nullptr)->close();
      continue;
    }
    if (!index) {
      index = std::make_shared<QueueIndex>(p_, *host_, by);
      p_.runtime.spawn(p_.scope, "partition/queue-index",
                       [index](Task& task) { index->run(task); });
    }
    index->need(parked);
  }
}

bool Queues::drain(Instant until) { return !leader_ || leader_->drain(until); }

void Queues::restore(queue::Table table, QueueOpenings openings) {
  CHECK(!leader_, "a leader keeps the table that it decides on");
  table_ = std::move(table);
  openings_ = std::move(openings);
  // The log may now have other records at the same offsets.
  for (std::shared_ptr<QueueIndex>& index : indexes_)
    if (index) std::exchange(index, nullptr)->close();
  count_memory();
}

void Queues::apply(const queue::Change& change, LogIndex entry) {
  table_.apply(change);
  if (change.kind == queue::Change::Kind::kOpen) openings_[change.group] = {entry, change.next};
  if (change.kind == queue::Change::Kind::kDrop) openings_.erase(change.group);
}

void Queues::lose_all() {
  table_.lose_all();
  if (leader_) leader_->close_all();
}

void Queues::restate_all() {
  if (leader_) leader_->restate_all();
}

void Queues::on_applied() {
  if (!leader_ && table_.empty()) return;
  count_memory();
  follow_parking();
  if (leader_)
    leader_->on_applied();
  else if (host_ != nullptr && has_all_applied())
    begin_leadership();
}

void Queues::set_host(QueueHost& host) {
  if (host_ != nullptr) host_->budget.table_bytes -= std::exchange(counted_bytes_, 0);
  host_ = &host;
  if (leader_) leader_->set_host(host);
  on_applied();
}

void Queues::on_config_change() {
  if (leader_) leader_->on_config_change();
}

Offset Queues::oldest_needed() const {
  // An entry that opens a queue may not be applied yet. A partition that knows of no order may be
  // new, or have lost its queues with a damaged snapshot or in an unclean election.
  if (!has_all_applied() || table_.empty()) return Offset(0);
  Offset oldest = leader_ ? leader_->oldest_needed() : queue::kOffsetLimit;
  for (const auto& [group, queue] : table_.queues())
    oldest = std::min(oldest, queue.first_unfinished());
  return oldest;
}

bool Queues::take_census(Task& task) {
  const std::shared_ptr<QueueLeader> leader = leader_;
  return leader && leader->take_census(task);
}

// --- Requests. ---

Queued<QueueOrdered> Queues::order(Task& task, const QueueOrder& order) {
  const PartitionState::Use use(p_);
  TRY(appending_leader());
  queue::Change change{
      .kind = queue::Change::Kind::kDrop, .group = order.group, .coordinator = order.coordinator};
  if (order.kind == QueueOrder::Kind::kOpen) {
    const Faulty<Offset> start = start_of(task, p_.owner, order);
    TRY(appending_leader());
    if (!start) return std::unexpected(queue_error_of(start.error()));
    if (*start >= queue::kOffsetLimit || order.serial == 0)
      return std::unexpected(QueueError{
          QueueFault::kInvalid, fmt::format("a queue cannot start at offset {} with serial {}",
                                            start->value, order.serial)});
    change.kind = queue::Change::Kind::kOpen;
    change.next = *start;
    change.serial = order.serial;
  }
  if (!leader_) begin_leadership();
  if (change.makes_queue() && order.start == QueueOrder::Start::kPurge)
    return leader_->purge(change);
  return leader_->carry_out(std::move(change),
                            order.adopts && order.kind == QueueOrder::Kind::kOpen);
}

Queued<QueueTicket> Queues::acknowledge(std::string_view group, std::string_view member,
                                        std::span<const queue::Acknowledgement> all,
                                        bool may_renew) {
  const std::shared_ptr<QueueLeader> leader = TRY(appending_leader());
  const QueueLeader::Led led = leader ? leader->find(group) : nullptr;
  if (!led) return not_open(table_, group);
  const queue::Conditions at = leader->conditions();
  const auto renewed = led->decider.acknowledge(queue::member_of(member), all, may_renew, at);
  leader->follow_up(led, at);
  p_.runtime.note(kNoteQueueAcknowledge, [&](Note& note) {
    note.says("{} the acknowledgements of {} ({:x}) of {} in {}{}", renewed ? "takes" : "refuses",
              escaped(member), queue::member_of(member).value, escaped(group), p_.key.text(),
              renewed ? "" : ": " + renewed.error().message)
        .about(subject::group(std::string(group)));
    for (const queue::Acknowledgement& one : all)
      note.about(subject::offsets(p_.key.text(), one.first.value, one.last.value));
  });
  if (!renewed) return std::unexpected(queue_error_of(renewed.error()));
  QueueTicket ticket = leader->ticket();
  if (!*renewed) return ticket;
  ticket.renewed_at = at.now;
  p_.runtime.note(kNoteRenew, [&](Note& note) {
    note.says("renews locks of {} of {} in {}, and must confirm that it still leads in term {}",
              escaped(member), escaped(group), p_.key.text(), ticket.term.value)
        .about(subject::group(std::string(group)));
  });
  return ticket;
}

Queued<QueueDelivery> Queues::acquire(Task& task, std::string_view group, std::string_view member,
                                      const queue::FetchLimits& limits) {
  const PartitionState::Use use(p_);
  // A queue that is closed during the reads may have a successor, or else gives the fault.
  for (;;) {
    const std::shared_ptr<QueueLeader> leader = TRY(appending_leader());
    const QueueLeader::Led led = leader ? leader->find(group) : nullptr;
    if (!led) return not_open(table_, group);
    Queued<QueueDelivery> delivery = leader->acquire(task, led, queue::member_of(member), limits);
    if (!led->is_closed) return delivery;
  }
}

void Queues::give_back(std::string_view group, std::string_view member, queue::Span span) {
  const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr;
  if (!led) return;
  led->decider.give_back(queue::member_of(member), span, leader_->conditions());
  leader_->follow_up(led, leader_->conditions());
}

Queued<QueueTicket> Queues::cancel(Task& task, std::string_view group, Offset offset) {
  const PartitionState::Use use(p_);
  const std::shared_ptr<QueueLeader> leader = TRY(appending_leader());
  const QueueLeader::Led led = leader ? leader->find(group) : nullptr;
  if (!led) return not_open(table_, group);
  return leader->cancel(task, led, offset);
}

void Queues::end_session(std::string_view group, std::string_view member, queue::SessionEnd how) {
  const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr;
  if (!led) return;
  p_.runtime.note(kNoteEndSession, [&](Note& note) {
    note.says("learns that the session of {} ({:x}) of {} is {}, for {}", escaped(member),
              queue::member_of(member).value, escaped(group),
              how == queue::SessionEnd::kClosed ? "closed" : "disconnected", p_.key.text())
        .about(subject::group(std::string(group)));
  });
  led->decider.end_session(queue::member_of(member), how, leader_->conditions());
  leader_->pass_turn(led, queue::member_of(member));
}

bool Queues::holds_locks(std::string_view group, std::string_view member) const {
  const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr;
  return led && led->decider.is_holder(queue::member_of(member));
}

Queued<> Queues::wait(Task& task, const QueueTicket& ticket, Instant deadline) {
  if (ticket.term == Term{}) return {};
  const PartitionState::Use use(p_);
  const std::shared_ptr<QueueLeader> leader = leader_;
  if (p_.stopping) return std::unexpected(QueueError{QueueFault::kDeleted, {}});
  if (!leader || leader->term() != ticket.term)
    return std::unexpected(queue_error_of(p_.not_leader()));
  // I-Q2, I-Q3: a new leader knows only what is committed.
  TRY(leader->wait_for_round(task, ticket.round, deadline));
  // A renewal seldom writes, so no commit shows that a new leader has not freed the lock.
  if (!ticket.renewed_at) return {};
  if (leader != leader_) return std::unexpected(queue_error_of(p_.not_leader()));
  if (auto fault = p_.confirm_leads(task, *ticket.renewed_at, deadline))
    return std::unexpected(queue_error_of(*std::move(fault)));
  return {};
}

bool Queues::watch(std::string_view group, std::string_view member, FetchWatch& watch,
                   Instant since) {
  const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr;
  if (led) leader_->watch(led, {&watch, queue::member_of(member), since});
  return led != nullptr;
}

void Queues::unwatch(std::string_view group, FetchWatch& watch) {
  if (const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr)
    std::erase_if(led->waiters, [&](const auto& waiter) { return waiter.watch == &watch; });
}

void Queues::pass_turn(std::string_view group, std::string_view member) {
  if (const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr)
    leader_->pass_turn(led, queue::member_of(member));
}

// --- Describing. ---

QueueDescription Queues::describe(const std::string& group, const queue::Queue& queue) const {
  using queue::Stall;
  const ReadView view = p_.owner.view();
  QueueDescription out;
  out.group = group;
  out.serial = queue.serial;
  out.start = std::max(queue.first_unfinished(), view.log_start);
  out.next = std::max(queue.next, view.log_start);
  out.waiting = records_held_back(queue, p_.options.clearances->agreed_time());
  out.locked = queue.locked.offsets();
  out.dying = queue.dying.offsets();
  out.lag = queue::Span{out.next, view.high_watermark}.size() + queue.waiting.offsets() +
            queue.parking.rule.records + out.locked + out.dying;
  queue.parking.cancelled.for_each(
      {out.next, view.high_watermark},
      [&](queue::Span span, queue::NoValue) { out.lag -= span.size(); });
  const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr;
  if (queue.lost) {
    out.stall = Stall::kLost;
  } else if (leader_ && leader_->awaits_configs(group)) {
    out.stall = Stall::kConfigs;
  } else if (led) {
    out.counters = led->decider.counters();
    out.stall = p_.log.disk_full()                  ? Stall::kDiskFull
                : leader_->conditions().is_draining ? Stall::kHandOver
                : led->is_unreadable && out.lag > 0 ? Stall::kUnreadable
                : !led->letters_error.empty()       ? Stall::kDeadLetters
                : !led->parked_error.empty()        ? Stall::kParked
                                                    : led->decider.stall(leader_->conditions());
  }
  out.why = explain_stall(out.stall, led.get());
  return out;
}

Queued<QueueDescription> Queues::describe(std::string_view group) const {
  if (auto refused = refuse_reading()) return std::unexpected(*std::move(refused));
  const auto it = table_.queues().find(group);
  if (it == table_.queues().end()) return not_open(table_, group);
  return describe(it->first, it->second);
}

std::vector<QueueDescription> Queues::describe_all() const {
  std::vector<QueueDescription> all;
  if (table_.empty() || refuse_reading()) return all;
  for (const auto& [group, queue] : table_.queues()) all.push_back(describe(group, queue));
  return all;
}

Queued<Duration> Queues::oldest_age(Task& task, std::string_view group) {
  const PartitionState::Use use(p_);
  const QueueDescription now = TRY(describe(group));
  const QueueLeader::Led led = leader_ ? leader_->find(group) : nullptr;
  const ReadView view = p_.owner.view();
  if (!led || now.start >= view.high_watermark) return Duration{};
  if (now.start < led->oldest.first.first || now.start >= led->oldest.first.end) {
    led->oldest = TRY(time_of_batch_at(task, p_.owner, now.start));
  }
  const int64_t timestamp_ms = led->oldest.second;
  const int64_t now_ms = p_.options.clearances->agreed_time().ms;
  return Duration::from_ms(timestamp_ms < 0 || timestamp_ms > now_ms ? 0 : now_ms - timestamp_ms);
}

Queued<ScheduledRecords> Queues::scheduled(Task& task, std::string_view group, Offset from,
                                           size_t most) {
  const PartitionState::Use use(p_);
  if (auto refused = refuse_reading()) return std::unexpected(*std::move(refused));
  const std::shared_ptr<QueueLeader> leader = leader_;
  const QueueLeader::Led led = leader ? leader->find(group) : nullptr;
  if (!led) return not_open(table_, group);
  return leader->scheduled(task, led, from, most);
}

std::vector<std::string> Queues::refused_groups() const {
  return leader_ ? leader_->refused_groups() : std::vector<std::string>{};
}

}  // namespace taffrail
