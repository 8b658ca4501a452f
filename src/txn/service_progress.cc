// The coordinator's background work: it orders markers, completes transactions, aborts transactions
// that time out, and expires unused ids.
#include <algorithm>

#include "base/check.h"
#include "txn/notes.h"
#include "txn/service.h"

namespace taffrail::txn {

using protocol::ErrorCode;

namespace {

const NoteKind kNoteOrder("txn.order_markers");
const NoteKind kNoteConfirmed("txn.marker_confirmed");
const NoteKind kNoteTimeout("txn.timeout");
const NoteKind kNoteExpire("txn.expire");

/// A record that the log refused is tried again after this.
constexpr Duration kWriteRetry = 250_ms;
/// After a failover a producer has at least so long to find its new coordinator.
constexpr Duration kFailoverGrace = 1_s;

// Failovers must not prolong a transaction without end, and only the wall clock shows how much time
// it has had. A wrong clock costs an early abort or one more timeout, and nothing else.
Duration time_left(const Transaction& ongoing, WallTime wall) {
  const int64_t timeout_ms = std::max(ongoing.timeout_ms, 0);
  const int64_t start_ms = std::clamp(ongoing.start_ms, wall.ms - timeout_ms, wall.ms);
  return std::max(Duration::from_ms(start_ms + timeout_ms - wall.ms), kFailoverGrace);
}

}  // namespace

Result<> Service::load_table(ByteView bytes) {
  table_ = TRY(Table::load(bytes));
  return {};
}

void Service::begin() {
  leading_.began = runtime().now();
  for (const auto& [id, transaction] : table_.all()) {
    if (transaction.is_being_ended()) order_markers(id);
    if (transaction.status == Status::kOngoing)
      set_timer(id, runtime().now() + time_left(transaction, moment().wall));
  }
}

void Service::describe_table(Note& note) const {
  std::string unfinished;
  for (const auto& [id, transaction] : table_.all()) {
    about_transaction(note, id, transaction.producer);
    if (transaction.status == Status::kOngoing || transaction.is_being_ended())
      unfinished += fmt::format("; {} is in state {} ({})", id, status_name(transaction.status),
                                text_of(transaction.producer));
  }
  note.says("{} transactional ids{}", table_.all().size(), unfinished);
}

void Service::advance() {
  while (!leading_.written.empty() && leading_.written.front().first <= applied()) {
    const auto [index, id] = std::move(leading_.written.front());
    leading_.written.pop_front();
    const auto pending = leading_.pending.find(id);
    CHECK(pending != leading_.pending.end(), "an id is pending until its last record is applied");
    if (pending->second.index != index) continue;
    leading_.pending.erase(pending);
    const Transaction* committed = table_.find(id);
    if (committed != nullptr && committed->is_being_ended()) order_markers(id);
  }
}

void Service::end() {
  const Leading over = std::exchange(leading_, {});
  for (const auto& [id, missing] : over.marking)
    for (const auto& [partition, ticket] : missing) links_.cancel(ticket);
  for (const auto& [token, request] : over.requests) request.reply({ErrorCode::kNotCoordinator});
}

const Transaction* Service::newest(const std::string& id) const {
  const auto pending = leading_.pending.find(id);
  if (pending == leading_.pending.end()) return table_.find(id);
  return pending->second.transaction ? &*pending->second.transaction : nullptr;
}

ErrorCode Service::write(const std::string& id, std::optional<Transaction> next) {
  CHECK(may_follow(newest(id), next ? &*next : nullptr), "I-T11 legal transitions");
  // The id is spent even if the append fails: the record may stand in the log all the same (I-T8).
  if (next && next->current().producer == spare_) spare_ = kNoProducer;
  const uint64_t in = reign();
  const auto place = append(id, {encode(id, next)});
  if (in != reign()) return ErrorCode::kNotCoordinator;
  if (!place)
    return place.error() == ErrorCode::kNotCoordinator ? place.error()
                                                       : ErrorCode::kCoordinatorNotAvailable;
  if (next) note_transition(runtime(), partition().key(), *place, id, newest(id), *next);
  if (!next || next->status != Status::kOngoing)
    set_timer(id, Instant::never());
  else if (!leading_.timer_of.contains(id))
    set_timer(id, runtime().now() + Duration::from_ms(next->timeout_ms));
  if (!next) leading_.connection_of.erase(id);
  leading_.pending[id] = {std::move(next), *place};
  leading_.written.emplace_back(*place, id);
  return ErrorCode::kNone;
}

void Service::order_markers(const std::string& id) {
  const auto [missing, fresh] = leading_.marking.try_emplace(id);
  if (!fresh) return;
  const Transaction& ending = *newest(id);
  const TransactionMark mark{.producer = ending.producer.producer,
                             .epoch = ending.producer.epoch,
                             .commit = ending.is_committed(),
                             .version = ending.version,
                             .start = ending.start_ms,
                             .coordinator = term(),
                             .leader = {}};
  runtime().note(kNoteOrder, [&](Note& note) {
    const Transaction* committed = table_.find(id);
    about_transaction(note, id, ending.producer)
        .says("orders {} markers for {} ({}) in {}; the committed state is {} at entry {}",
              mark.commit ? "commit" : "abort", id, text_of(ending.producer),
              text_of(ending.partitions),
              committed == nullptr ? "unknown" : status_name(committed->status), applied().value);
  });
  for (const auto& [partition, topic] : ending.partitions)
    missing->second[partition] = links_.write_marker(partition, mark, [this, id, key = partition] {
      auto& left = leading_.marking.at(id);
      left.erase(key);
      runtime().note(kNoteConfirmed, [&](Note& note) {
        about_transaction(note, id, newest(id)->producer)
            .says("counts the marker of {} in {} as written; {} are missing", id, key.text(),
                  left.size());
      });
      if (left.empty()) finish(id);
    });
  // This broker never writes a transaction without partitions, but Kafka's format allows one.
  if (ending.partitions.empty()) set_timer(id, runtime().now());
}

// Waiting requests are decided at once, so Complete and the next Ongoing share a sync.
void Service::finish(const std::string& id) {
  CHECK(leading_.marking.at(id).empty(), "I-T4 every partition has its marker before Complete");
  if (write(id, complete(*newest(id), moment())) == ErrorCode::kNone) {
    leading_.marking.erase(id);
    std::vector<Token> waiting;
    const auto& parked = leading_.parked_by_id;
    for (auto it = parked.lower_bound({id, 0}); it != parked.end() && it->first == id; ++it)
      waiting.push_back(it->second);
    for (const Token token : waiting) decide(token);
  } else if (leads()) {
    set_timer(id, runtime().now() + kWriteRetry);
  }
  wake_clock();
}

void Service::time_out(const std::string& id) {
  const Transaction ongoing = *newest(id);
  CHECK(ongoing.status == Status::kOngoing, "only an ongoing transaction times out");
  set_timer(id, runtime().now() + kWriteRetry);
  Decision decision = txn::abort(ongoing, moment());
  if (decision.wait == Decision::Wait::kForSpare) return fetch_spare();
  runtime().note(kNoteTimeout, [&](Note& note) {
    about_transaction(note, id, ongoing.producer)
        .says("times out the transaction of {} ({}): it began {} ms ago, and its timeout is {} ms",
              id, text_of(ongoing.producer), runtime().wall_now().ms - ongoing.start_ms,
              ongoing.timeout_ms);
  });
  if (write(id, std::move(decision.next)) != ErrorCode::kNone) return;
  runtime().log().info("txn",
                       "aborting the transaction of transactional id {} (producer {}), because it "
                       "exceeded its timeout of {} ms",
                       escaped(id), ongoing.producer.producer.value, ongoing.timeout_ms);
}

void Service::set_timer(const std::string& id, Instant at) {
  if (const auto old = leading_.timer_of.extract(id)) leading_.timers.erase({old.mapped(), id});
  if (at == Instant::never()) return;
  leading_.timer_of.emplace(id, at);
  leading_.timers.emplace(at, id);
}

Instant Service::next_deadline() const {
  Instant timer = leading_.timers.empty() ? Instant::never() : leading_.timers.begin()->first;
  if (leading_.held_for != 0) timer = std::min(timer, leading_.held_until);
  if (leading_.parked.empty()) return timer;
  return std::min(timer, leading_.requests.at(*leading_.parked.begin()).until);
}

void Service::on_time(Instant now) {
  if (leading_.held_until <= now) end_hold(leading_.held_for);
  while (!leading_.parked.empty()) {
    const Token token = *leading_.parked.begin();
    const Request& request = leading_.requests.at(token);
    if (request.until > now) break;
    const bool for_markers = request.waits == Decision::Wait::kForMarkers;
    answer(token, {for_markers ? ErrorCode::kConcurrentTransactions
                               : ErrorCode::kCoordinatorLoadInProgress});
  }
  while (!leading_.timers.empty() && leading_.timers.begin()->first <= now) {
    const std::string id = leading_.timers.begin()->second;
    if (leading_.marking.contains(id))
      finish(id);
    else
      time_out(id);
  }
}

Duration Service::id_expiration() {
  return std::max(options_.id_expiration, partition().clearances().expiries().transactional_ids);
}

void Service::check_expiry() {
  const Duration expiration = id_expiration();
  const WallTime own = runtime().wall_now();
  const bool due = std::ranges::any_of(
      table_.all(), [&](const auto& known) { return is_over(known.second, own, expiration); });
  if (!due || std::exchange(expires_, true)) return;
  run("txn/expiry", [this](Task& task) {
    // Without a clearance the next check tries again.
    const Result<Clearance> cleared = partition().clearances().obtain(task);
    if (cleared && leads()) forget_unused(cleared->time);
    expires_ = false;
  });
}

void Service::forget_unused(WallTime wall) {
  const Duration expiration = id_expiration();
  for (const auto& [id, transaction] : table_.all()) {
    if (leading_.pending.contains(id) || !is_over(transaction, wall, expiration)) continue;
    runtime().note(kNoteExpire, [&](Note& note) {
      about_transaction(note, id, transaction.producer)
          .says(
              "expires transactional id {} ({}): it was last used {} ms ago, and "
              "transactional.id.expiration.ms is {}",
              id, text_of(transaction.producer), wall.ms - transaction.updated_ms, expiration.ms());
    });
    // If the log refuses a record, the next check continues here.
    if (write(id, std::nullopt) != ErrorCode::kNone) return;
  }
}

}  // namespace taffrail::txn
