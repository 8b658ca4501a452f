#include "partition/queues/queue_leader.h"

#include <fmt/core.h>

namespace taffrail {
namespace {

const NoteKind kNoteLeadQueues("queue.lead");
const NoteKind kNoteQueueOrder("queue.order");
const NoteKind kNoteQueueAppend("queue.append");
const NoteKind kNoteCensus("queue.census");

/// Raft takes no entries while it transfers the leadership, and may then keep it after all.
constexpr Duration kAppendRetry = 10_ms;
/// Other partitions free the shard's memory without a word.
constexpr Duration kMemoryPoll = 100_ms;
constexpr Duration kClearanceRetry = 50_ms;
constexpr Duration kRefusalKept = 1_min;
constexpr size_t kRefusalsMax = 16;
/// A queue counts as idle when it has not moved for this long.
constexpr Duration kIdlePoll = 1_s;
constexpr Duration kIdleReadRetry = 1_min;
constexpr Duration kCensusWarningPause = 10_min;

// The topic's taffrail.share.headers also decides which records a queue skips.
uint64_t queue_configs_digest(const queue::Config& config, bool obeys_headers) {
  return queue::digest_of(config) | (obeys_headers ? 32u : 0u);
}

void note_change(const PartitionState& s, const queue::Change& change) {
  s.runtime.note(kNoteQueueAppend, [&](Note& note) {
    const std::string id = s.key.text();
    const int64_t entry = s.log.last_index().value;
    note.says("appends entry {} of {} for the queue of {}: {}", entry, id, escaped(change.group),
              change.text())
        .about(subject::group(change.group))
        .about(subject::entries(id, entry, entry));
    for (const queue::Outcome& outcome : change.outcomes)
      note.about(subject::offsets(id, outcome.span.first.value, outcome.span.end.value - 1));
  });
}

void note_verdict(const PartitionState& s, const queue::Change& order,
                  queue::OrderBook::Verdict verdict) {
  constexpr std::array kVerbs{"obeys", "has already obeyed", "refuses as stale",
                              "has too many queues for"};
  s.runtime.note(kNoteQueueOrder, [&](Note& note) {
    note.says("{} the order that the queue of {} in {} be {}, given at entry {} of {}",
              kVerbs[static_cast<size_t>(verdict)], escaped(order.group), s.key.text(),
              order.text(), order.coordinator.applied.index.value,
              order.coordinator.partition.text())
        .about(subject::group(order.group))
        .about(subject::log(s.key.text()));
  });
}

// Transactions leave offsets that no member ever gets. If only fetches passed them, a queue without
// members would keep a lag, and would hold retention back. Returns when to look at this position
// again: never if a record is next, unless compaction may remove it.
Instant pass_markers(Task& task, PartitionState& s, QueueLeader& leader, LedQueue& led) {
  const auto is_for_nobody = [](const queue::Run& run) {
    using enum queue::Reason;
    return run.skip == kMarker || run.skip == kAborted || run.skip == kCompacted;
  };
  const Result<Mutex::Lock> turn = led.fetching.lock(task);
  if (!turn || led.is_closed) return s.runtime.now();
  led.decider.advance(leader.conditions());
  for (queue::Selection selection{{.records = 1}}; !selection.is_done;) {
    const queue::Queue& queue = led.decider.queue();
    const auto wanted = led.decider.wanted(selection, leader.conditions());
    if (!wanted || queue.first_unfinished() < queue.next || s.appender.refuse_all()) break;
    const Faulty<QueueReader::Read> read = led.reader.read(task, *wanted, led.decider);
    if (!read && read.error().what == PartitionFault::kTimedOut) break;
    if (!read || led.is_closed || task.cancelled()) return s.runtime.now() + kIdleReadRetry;
    if (!std::ranges::all_of(read->facts->runs, is_for_nobody)) {
      // No member has asked for these batches.
      led.reader.expire(Instant::never());
      return s.config.compacted ? s.runtime.now() + kIdleReadRetry : Instant::never();
    }
    led.decider.offer(selection, *read->facts, leader.conditions());
  }
  return s.runtime.now();
}

/// Where a queue stood at the last poll.
struct IdlePosition {
  std::shared_ptr<const queue::Rules> rules;  ///< A reset also gives a queue new rules.
  Offset next;
  Instant due;
};

// A busy queue costs no read here, and an idle one costs one for each position.
IdlePosition poll_idle(Task& task, PartitionState& s, QueueLeader& leader,
                       const QueueLeader::Led& led, const IdlePosition& last) {
  IdlePosition now{led->decider.rules(), led->decider.queue().next, s.runtime.now()};
  if (now.rules != last.rules || now.next != last.next) return now;
  if (last.due > now.due) return last;
  for (Offset before = kNoOffset; before != now.next && now.due <= s.runtime.now();) {
    before = now.next;
    now.due = pass_markers(task, s, leader, *led);
    if (led->is_closed) break;
    leader.follow_up(led, leader.conditions());
    now.next = led->decider.queue().next;
    if (now.next != before) task.scheduler().yield(task);
  }
  return now;
}

}  // namespace

// --- Beginning and ending. ---

void QueueLeader::start(const queue::Table& table) {
  p_.runtime.note(kNoteLeadQueues, [&](Note& note) {
    note.says("begins to lead {} queues of {} in term {}, after entry {}", table.queues().size(),
              p_.key.text(), term_.value, p_.applier.last().index.value)
        .about(subject::log(p_.key.text()));
    for (const auto& [group, queue] : table.queues()) note.about(subject::group(group));
  });
  // I-Q7: after an unclean election, any replica's table may hold changes that no log has, and the
  // leader cannot know whose. Updates alone would then make a replica skip records.
  for (const auto& [group, queue] : table.queues()) {
    if (queue.lost) continue;
    add_change(queue::restatement_of(group, queue, queue.configs));
    doubted_.insert(group);
  }
  take_over(/*is_cleared=*/false);
  p_.runtime.spawn(p_.scope, "partition/queues",
                   [self = shared_from_this()](Task& task) { self->run(task); });
  if (!doubted_.empty())
    p_.runtime.spawn(p_.scope, "partition/queue-configs",
                     [self = shared_from_this()](Task& task) { self->clear_doubts(task); });
}

void QueueLeader::add_change(queue::Change change) {
  changes_.push_back(std::move(change));
  has_decisions_ = true;
  wake_.notify_all();
}

// This broker's metadata may be older than the last leader's. So it serves a queue at once only if
// both have the same configs, and otherwise after a clearance (partition/cleanup/clearance.h).
void QueueLeader::take_over(bool is_cleared) {
  for (const std::string& group : std::exchange(doubted_, {})) {
    const queue::Queue& queue = *p_.queues.table().find(group);
    const uint64_t configs =
        queue_configs_digest(host_->config_of(group), p_.config.obeys_share_headers);
    if (configs != queue.configs && !is_cleared) {
      doubted_.insert(group);
      continue;
    }
    if (configs != queue.configs) add_change(queue::restatement_of(group, queue, configs));
    open(group, queue);
  }
}

void QueueLeader::clear_doubts(Task& task) {
  p_.runtime.note(kNoteLeadQueues, [&](Note& note) {
    note.says("waits for a clearance for {} queues of {}, whose last leader had other configs",
              doubted_.size(), p_.key.text())
        .about(subject::log(p_.key.text()));
    for (const std::string& group : doubted_) note.about(subject::group(group));
  });
  while (!doubted_.empty()) {
    if (p_.options.clearances->obtain(task)) return take_over(/*is_cleared=*/true);
    if (!p_.runtime.sleep_for(task, kClearanceRetry)) return;
  }
}

void QueueLeader::open(const std::string& group, queue::Queue queue) {
  const queue::Conditions at = conditions();
  queue::Decider decider(group, std::move(queue), host_->config_of(group),
                         p_.config.obeys_share_headers, at);
  const Led led(new LedQueue{group, std::move(decider), QueueReader(p_)});
  queues_[group] = led;
  follow_up(led, at);
  if (!std::exchange(polls_idle_, true))
    p_.runtime.spawn(p_.scope, "partition/idle-queues",
                     [self = shared_from_this()](Task& task) { self->poll_idle_queues(task); });
}

// The poll ends with the last queue, and therefore also with the leadership.
void QueueLeader::poll_idle_queues(Task& task) {
  std::map<std::string, IdlePosition> positions;
  while (p_.runtime.sleep_for(task, kIdlePoll) && !queues_.empty()) {
    std::erase_if(positions, [this](const auto& one) { return !find(one.first); });
    for (const auto& [group, led] : auto(queues_))
      positions[group] = poll_idle(task, p_, *this, led, positions[group]);
  }
  polls_idle_ = false;
}

void QueueLeader::close(LedQueue& led) {
  led.is_closed = true;
  for (const LedQueue::Waiter& waiter : std::exchange(led.waiters, {})) waiter.watch->wake();
  count_memory(led);
}

void QueueLeader::close_all() {
  doubted_.clear();
  for (const auto& [group, led] : std::exchange(queues_, {})) close(*led);
}

void QueueLeader::restate_all() {
  for (const std::string& group : doubted_) {
    const queue::Queue& queue = *p_.queues.table().find(group);
    add_change(queue::restatement_of(group, queue, queue.configs));
  }
  for (const auto& [group, led] : queues_) {
    const queue::Decider& decider = led->decider;
    add_change(queue::restatement_of(
        group, decider.queue(),
        queue_configs_digest(decider.config(), decider.rules()->obeys_headers)));
  }
}

void QueueLeader::end() {
  has_ended_ = true;
  close_all();
  applied_rounds_.fail_all();
  wake_.notify_all();
}

void QueueLeader::set_host(QueueHost& host) {
  for (const auto& [group, led] : queues_) {
    host_->budget.table_bytes -= std::exchange(led->counted_bytes, 0);
    host_->budget.kept_bytes -= std::exchange(led->counted_kept_bytes, 0);
  }
  host_ = &host;
  on_config_change();
}

void QueueLeader::reconfigure(const Led& led) {
  queue::Config config = host_->config_of(led->group);
  if (config.dead_letter_topic != led->decider.config().dead_letter_topic) led->letters_due = {};
  const uint64_t now = queue_configs_digest(config, p_.config.obeys_share_headers);
  if (now != queue_configs_digest(led->decider.config(), led->decider.rules()->obeys_headers))
    add_change(queue::restatement_of(led->group, led->decider.queue(), now));
  const queue::Conditions at = conditions();
  led->decider.reconfigure(std::move(config), p_.config.obeys_share_headers, at);
  follow_up(led, at);
}

void QueueLeader::on_config_change() {
  for (const auto& [group, led] : queues_) reconfigure(led);
  take_over(/*is_cleared=*/false);
}

// --- What follows from a decision. ---

QueueLeader::Led QueueLeader::find(std::string_view group) const {
  const auto it = queues_.find(group);
  return it == queues_.end() ? nullptr : it->second;
}

queue::Conditions QueueLeader::conditions() const {
  const ReadView view = p_.owner.view();
  return {.now = p_.runtime.now(),
          .wall = p_.options.clearances->agreed_time(),
          .log_start = view.log_start,
          .last_stable = view.last_stable,
          .high_watermark = view.high_watermark,
          .has_memory = host_->budget.table_bytes < host_->budget.table_bytes_max,
          .may_park = p_.driver.peers_read_level_5,
          .is_draining = p_.runtime.now() < drains_until_};
}

bool QueueLeader::drain(Instant until) {
  drains_until_ = until;
  wake_by(until);
  return !has_decisions_ && appended_.empty() && std::ranges::none_of(queues_, [](const auto& led) {
    return led.second->decider.has_holders();
  });
}

void QueueLeader::count_memory(LedQueue& led) {
  const auto count = [&](ByteCount& sum, ByteCount& counted, ByteCount now) {
    sum -= std::exchange(counted, led.is_closed ? 0 : now);
    sum += counted;
  };
  count(host_->budget.table_bytes, led.counted_bytes, led.decider.memory_bytes());
  count(host_->budget.kept_bytes, led.counted_kept_bytes, led.reader.kept_bytes());
}

void QueueLeader::wake_by(Instant time) {
  if (time >= advance_at_) return;
  advance_at_ = time;
  wake_.notify_all();
}

void QueueLeader::follow_up(const Led& led, const queue::Conditions& at) {
  if (led->is_closed) return;
  if (led->decider.has_update()) {
    if (!std::exchange(led->is_in_round, true)) open_round_.queues.push_back(led);
    if (!std::exchange(has_decisions_, true)) wake_.notify_all();
  }
  // A fetch that is reading follows up when it is done.
  if (!led->fetching.is_held()) {
    const bool has_space =
        host_->budget.kept_bytes - led->counted_kept_bytes + led->reader.kept_bytes() <=
        host_->budget.kept_bytes_max;
    led->reader.expire(has_space ? at.now : Instant::never());
    wake_by(led->reader.expires_at());
  }
  count_memory(*led);
  wake_next(*led, at);
  begin_letters(led, at.now);
  if (at.is_draining)
    wake_by(drains_until_);
  else
    begin_admitting(led, at);
  wake_by(led->decider.next_event(at));
  if (!at.has_memory && !led->waiters.empty()) wake_by(at.now + kMemoryPoll);
}

void QueueLeader::advance_all() {
  const queue::Conditions at = conditions();
  seen_offsets_ = {at.log_start, at.last_stable, at.high_watermark};
  for (const auto& [group, led] : queues_) {
    led->decider.advance(at);
    follow_up(led, at);
  }
}

// --- Rounds. ---

QueueTicket QueueLeader::ticket() const {
  return {term_, open_round_.number - (has_decisions_ ? 0 : 1)};
}

void QueueLeader::collect_updates() {
  for (const Led& led : open_round_.queues)
    if (led->decider.has_update()) changes_.push_back(led->decider.take_update(open_round_.number));
}

// Returns false if Raft takes no entries now.
bool QueueLeader::append_round() {
  if (!p_.group->raft().accepts_appends()) return false;
  for (collect_updates(); !changes_.empty();) {
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kQueue;
    command.change = std::move(changes_.front());
    const bool appended = p_.propose(command).has_value();
    changes_.front() = std::move(command.change);
    if (!appended || has_ended_) return false;
    note_change(p_, changes_.front());
    changes_.pop_front();
    // A proposal calls the partition's events, which may lead to more decisions.
    if (changes_.empty()) collect_updates();
  }
  for (const Led& led : open_round_.queues) led->is_in_round = false;
  open_round_.last = p_.log.last_index();
  appended_.push_back(std::exchange(open_round_, {.number = open_round_.number + 1}));
  has_decisions_ = false;
  return true;
}

void QueueLeader::run(Task& task) {
  while (!has_ended_ && !task.cancelled()) {
    if (advance_at_ <= p_.runtime.now()) {
      advance_at_ = Instant::never();
      advance_all();
    }
    const bool is_refused = has_decisions_ && !append_round();
    if (has_ended_) return;
    (void)wake_.wait(
        task, is_refused ? std::min(advance_at_, p_.runtime.now() + kAppendRetry) : advance_at_);
  }
}

// A leader's log is not truncated during its term, so the entries that were applied are the
// round's.
void QueueLeader::on_applied() {
  const queue::Conditions at = conditions();
  for (; !appended_.empty() && appended_.front().last <= p_.applier.last().index;
       appended_.pop_front()) {
    const Round& round = appended_.front();
    for (const Led& led : round.queues) {
      led->decider.on_committed(round.number, at.now);
      follow_up(led, at);
    }
    applied_rounds_.raise(LogIndex(static_cast<int64_t>(round.number)));
  }
  if (seen_offsets_ != std::array{at.log_start, at.last_stable, at.high_watermark}) advance_all();
}

Queued<> QueueLeader::wait_for_round(Task& task, uint64_t round, Instant deadline) {
  const LogIndex number(static_cast<int64_t>(round));
  const Result<bool> applied =
      has_ended_ ? Result<bool>(false) : applied_rounds_.wait(task, number, deadline);
  if (!applied)
    return std::unexpected(
        QueueError{QueueFault::kTimedOut, "the change of the queue was not replicated in time"});
  if (*applied) return {};
  if (p_.stopping) return std::unexpected(QueueError{QueueFault::kDeleted, {}});
  return std::unexpected(QueueError{QueueFault::kNotLeader, p_.not_leader().message});
}

// --- Orders. ---

bool QueueLeader::owes_letters(const std::string& group) const {
  if (const Led led = find(group)) return !led->decider.queue().dying.empty();
  return awaits_configs(group) && !p_.queues.table().find(group)->dying.empty();
}

Queued<QueueOrdered> QueueLeader::carry_out(queue::Change order, bool adopts) {
  using Verdict = queue::OrderBook::Verdict;
  const size_t queues_max = host_->budget.partition_queues_max;
  const Verdict verdict = orders_.judge(order, queues_max, adopts);
  // I-Q5: the coordinator repeats its order.
  if (verdict == Verdict::kAppend && owes_letters(order.group))
    return std::unexpected(
        QueueError{QueueFault::kNotReady,
                   "the queue must first write its dead letters, or have them switched off"});
  note_verdict(p_, order, verdict);
  if (verdict == Verdict::kStale)
    return std::unexpected(QueueError{
        QueueFault::kStale, "the partition has had a newer order from the same coordinator"});
  const Instant now = p_.runtime.now();
  std::erase_if(refused_, [&](const auto& refused) {
    return refused.first == order.group || refused.second + kRefusalKept < now;
  });
  if (verdict == Verdict::kTooMany) {
    if (refused_.size() < kRefusalsMax) refused_[order.group] = now;
    return std::unexpected(QueueError{
        QueueFault::kTooMany,
        fmt::format("{} has reached its limit of {} share groups (share.groups_per_partition)",
                    p_.name(), queues_max)});
  }
  if (verdict == Verdict::kAppend) {
    // The last update of the old queue must not follow the order.
    collect_updates();
    if (const auto old = queues_.extract(order.group)) close(*old.mapped());
    doubted_.erase(order.group);
    orders_.record(order);
    if (order.makes_queue())
      order.configs =
          queue_configs_digest(host_->config_of(order.group), p_.config.obeys_share_headers);
    add_change(order);
    if (order.kind == queue::Change::Kind::kOpen)
      open(order.group, {.serial = order.serial, .next = order.next});
  }
  const Led led = find(order.group);
  return QueueOrdered{
      ticket(),
      led ? std::max(led->decider.queue().first_unfinished(), p_.log_start.visible()) : kNoOffset};
}

// I-Q2: a purge may come late or twice while members work, so it must not reset the queue.
Queued<QueueOrdered> QueueLeader::purge(const queue::Change& order) {
  if (awaits_configs(order.group))
    return std::unexpected(QueueError{QueueFault::kNotReady, "the queue awaits its configs"});
  const Led led = find(order.group);
  if (!led) return carry_out(order, /*adopts=*/false);
  TRY(carry_out(order, /*adopts=*/true));
  led->decider.discard_below(order.next);
  follow_up(led, conditions());
  // Even an empty update is appended, because a deposed leader may lack the records.
  add_change(led->decider.take_update(open_round_.number));
  return QueueOrdered{ticket(), led->decider.queue().first_unfinished()};
}

std::vector<std::string> QueueLeader::refused_groups() const {
  std::vector<std::string> groups;
  for (const auto& [group, time] : refused_)
    if (time + kRefusalKept >= p_.runtime.now()) groups.push_back(group);
  return groups;
}

Offset QueueLeader::oldest_needed() const {
  Offset oldest = queue::kOffsetLimit;
  for (const auto& [group, led] : queues_)
    oldest = std::min(oldest, led->decider.queue().first_unfinished());
  return oldest;
}

bool QueueLeader::take_census(Task& task) {
  std::vector<uint64_t> groups;
  for (const auto& [group, queue] : p_.queues.table().queues())
    groups.push_back(queue::group_hash(group));
  const Result<> confirmed = host_->take_census(task, p_.key, groups);
  if (has_ended_ || task.cancelled()) return false;
  p_.runtime.note(kNoteCensus, [&](Note& note) {
    note.says("has asked the coordinators whether {} has only its {} queues: {}", p_.key.text(),
              groups.size(), confirmed ? "it has" : confirmed.error().text())
        .about(subject::log(p_.key.text()));
  });
  if (confirmed || p_.runtime.now() < census_warning_due_) return confirmed.has_value();
  census_warning_due_ = p_.runtime.now() + kCensusWarningPause;
  p_.runtime.log().warn("partition", "{}: taffrail.share.retain keeps all records: {}", p_.name(),
                        confirmed.error().message);
  return false;
}

}  // namespace taffrail
