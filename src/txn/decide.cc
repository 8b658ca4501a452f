#include "txn/decide.h"

#include <algorithm>

namespace taffrail::txn {

using protocol::ErrorCode;
using Wait = Decision::Wait;

namespace {

Decision answer(ErrorCode error) { return {error, {}, Wait::kNo}; }
Decision as_it_is() { return {}; }
Decision wait_for(Wait what) { return {ErrorCode::kNone, {}, what}; }
Decision write(Transaction next, const Moment& moment) {
  next.updated_ms = moment.wall.ms;
  return {ErrorCode::kNone, std::move(next), Wait::kNo};
}

/// Another producer has the id now, or the same one in a newer epoch.
ErrorCode error_of_other(const Transaction& known, const Identity& producer) {
  const bool same = producer.producer == known.current().producer ||
                    producer.producer == known.producer.producer ||
                    producer.producer == known.last.producer;
  return same ? ErrorCode::kProducerFenced : ErrorCode::kInvalidProducerIdMapping;
}

/// Whether `producer` is retrying a request that already bumped its epoch.
bool is_repeated(const Transaction& known, const Identity& producer) {
  return known.last != Identity{} && producer == known.last;
}

bool predates_restore(const Transaction& known, const Moment& moment) {
  return known.producer.producer < moment.first_after_restore;
}

/// The producer has its next epoch, or the next id where its epochs have run out or may repeat.
Decision raise_epoch(Transaction next, const Identity& last, const Moment& moment,
                     ProducerId least = ProducerId(0)) {
  const Identity had = next.current();
  if (had.epoch >= kEpochMax || had.producer < least) {
    if (moment.spare == kNoProducer) return wait_for(Wait::kForSpare);
    next.producer = {moment.spare, ProducerEpoch(0)};
  } else {
    next.producer.epoch = ProducerEpoch(static_cast<int16_t>(had.epoch.value + 1));
  }
  next.last = last;
  return write(std::move(next), moment);
}

/// Decides the transaction's outcome. With `raise` its markers have an epoch of their own, above
/// all that was written in it.
Decision prepare(Transaction next, bool commit, bool raise, const Identity& last,
                 const Moment& moment) {
  next.status = commit ? Status::kPrepareCommit : Status::kPrepareAbort;
  next.version = raise ? 2 : 1;
  if (!raise) {
    next.last = {};  // This epoch has been used, so no request of an earlier one is retried.
    return write(std::move(next), moment);
  }
  if (next.producer.epoch >= kEpochMax) {
    if (moment.spare == kNoProducer) return wait_for(Wait::kForSpare);
    next.next_producer = moment.spare;
  }
  next.producer.epoch = ProducerEpoch(static_cast<int16_t>(next.producer.epoch.value + 1));
  next.last = last;
  return write(std::move(next), moment);
}

/// EndTxn of what has ended already, or is being ended.
ErrorCode error_of_repeated(const Transaction& known, const EndRequest& request) {
  // In version 1 only a timeout ends an epoch here, and no answer could tell the client the next.
  if (request.version < 2) return ErrorCode::kProducerFenced;
  // A commit after the timeout gets the same codes as from Kafka. Flink goes on after these two,
  // and restarts its job without end after any other.
  return known.is_committed() == request.commit ? ErrorCode::kNone : ErrorCode::kInvalidTxnState;
}

}  // namespace

Decision init(const Transaction* known, const InitRequest& request, const Moment& moment) {
  if (known == nullptr) {
    if (moment.spare == kNoProducer) return wait_for(Wait::kForSpare);
    Transaction first;
    first.producer = {moment.spare, request.first_epoch};
    first.timeout_ms = request.timeout_ms;
    return write(std::move(first), moment);
  }
  const Identity had = known->current();
  const bool same = request.has != Identity{};
  const bool repeated = same && is_repeated(*known, request.has);
  if (same && !repeated && request.has != had) return answer(error_of_other(*known, request.has));
  if (known->is_being_ended()) return wait_for(Wait::kForMarkers);
  if (repeated && !predates_restore(*known, moment)) return as_it_is();
  const Identity last = request.has;
  if (known->status == Status::kOngoing) {
    Decision aborts = prepare(*known, false, true, last, moment);
    if (aborts.next) aborts.wait = Wait::kForMarkers;
    return aborts;
  }
  Transaction next = *known;
  next.status = Status::kEmpty;
  next.timeout_ms = request.timeout_ms;
  return raise_epoch(std::move(next), last, moment, request.least_producer);
}

Decision end(const Transaction* known, const EndRequest& request, const Moment& moment) {
  if (known == nullptr) return answer(ErrorCode::kInvalidProducerIdMapping);
  const bool repeated = is_repeated(*known, request.producer);
  if (!repeated && request.producer != known->current())
    return answer(error_of_other(*known, request.producer));
  if (repeated) {
    const bool ended = known->status != Status::kEmpty && known->status != Status::kOngoing;
    return answer(ended ? error_of_repeated(*known, request) : ErrorCode::kProducerFenced);
  }
  if (request.commit && predates_restore(*known, moment)) {
    // The producer is answered as after a timeout.
    if (known->status != Status::kOngoing)
      return answer(request.version < 2 ? ErrorCode::kProducerFenced : ErrorCode::kInvalidTxnState);
    Decision aborts = abort(*known, moment);
    if (aborts.next) aborts.wait = Wait::kForMarkers;
    return aborts;
  }
  if (known->status == Status::kOngoing)
    return prepare(*known, request.commit, request.version >= 2, known->producer, moment);
  if (request.version < 2) {
    if (known->status == Status::kEmpty) return answer(ErrorCode::kInvalidTxnState);
    return answer(known->is_committed() == request.commit ? ErrorCode::kNone
                                                          : ErrorCode::kInvalidTxnState);
  }
  if (known->is_being_ended()) return wait_for(Wait::kForMarkers);
  if (request.commit) return answer(ErrorCode::kInvalidTxnState);
  // Nothing was written, but bump the epoch so that a batch in flight cannot begin a transaction.
  Transaction next = *known;
  next.status = Status::kCompleteAbort;
  next.version = 2;
  return raise_epoch(std::move(next), known->current(), moment);
}

Decision add(const Transaction* known, const AddRequest& request, const Moment& moment) {
  if (known == nullptr) return answer(ErrorCode::kInvalidProducerIdMapping);
  if (request.producer != known->current()) return answer(error_of_other(*known, request.producer));
  // Clients know this error from an expired id.
  if (predates_restore(*known, moment)) return answer(ErrorCode::kInvalidProducerIdMapping);
  if (request.partitions.empty()) return as_it_is();
  const bool ongoing = known->status == Status::kOngoing;
  const bool all = ongoing && std::ranges::all_of(request.partitions, [&](const auto& partition) {
                     return known->partitions.contains(partition.first);
                   });
  if (all) return as_it_is();
  if (request.verify_only) return answer(ErrorCode::kInvalidTxnState);
  if (known->is_being_ended()) return wait_for(Wait::kForMarkers);
  Transaction next = *known;
  if (!ongoing) {
    next.status = Status::kOngoing;
    next.version = request.version;
    next.start_ms = std::max(moment.wall.ms, known->start_ms + 1);
  }
  next.partitions.insert(request.partitions.begin(), request.partitions.end());
  return write(std::move(next), moment);
}

Decision abort(const Transaction& known, const Moment& moment) {
  if (known.status != Status::kOngoing) return answer(ErrorCode::kInvalidTxnState);
  // With version 1, too: a producer that does not know it would commit the rest alone.
  return prepare(known, false, true, known.producer, moment);
}

Transaction complete(const Transaction& known, const Moment& moment) {
  Transaction next = known;
  next.status = known.is_committed() ? Status::kCompleteCommit : Status::kCompleteAbort;
  next.producer = known.current();
  next.next_producer = kNoProducer;
  next.partitions.clear();
  next.updated_ms = moment.wall.ms;
  return next;
}

bool may_follow(const Transaction* known, const Transaction* next) {
  if (known == nullptr) return next != nullptr && next->status == Status::kEmpty;
  if (known->is_being_ended())
    return next != nullptr && next->producer == known->current() &&
           next->status ==
               (known->is_committed() ? Status::kCompleteCommit : Status::kCompleteAbort);
  if (known->status == Status::kOngoing)
    return next != nullptr && (next->status == Status::kOngoing || next->is_being_ended()) &&
           next->producer.producer == known->producer.producer &&
           next->producer.epoch >= known->producer.epoch && next->start_ms == known->start_ms &&
           std::ranges::includes(next->partitions, known->partitions);
  if (next == nullptr) return true;
  if (next->status == Status::kOngoing)
    return next->producer == known->producer && next->start_ms > known->start_ms;
  return (next->status == Status::kEmpty || next->status == Status::kCompleteAbort) &&
         (next->producer.producer != known->producer.producer ||
          next->producer.epoch > known->producer.epoch);
}

bool is_over(const Transaction& known, WallTime wall, Duration expiration) {
  return known.status != Status::kOngoing && !known.is_being_ended() &&
         wall.ms - known.updated_ms >= expiration.ms();
}

}  // namespace taffrail::txn
