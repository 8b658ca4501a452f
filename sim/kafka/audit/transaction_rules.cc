// Rules for transactions. Each step in a coordinator's log needs a request or a timer that allows
// it, each response needs a step, and the partitions have to follow the steps.
#include "base/internal_topics.h"
#include "sim/kafka/audit/items.h"
#include "txn/records.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;
using txn::Identity;
using txn::Status;
using txn::Transaction;

struct TxnStep : Applied {
  std::optional<Transaction> state;  ///< None: the id is not known.
  bool is_lost = false;              ///< The coordinator may have any earlier state in its place.
};

/// The steps of one transactional id. The first stands for the time before it was known.
struct TxnSteps {
  const Ledger* log = nullptr;
  std::vector<TxnStep> steps{TxnStep{}};

  std::span<const TxnStep> within(const Window& window) const {
    const auto after = [&](LogIndex index) {
      return std::ranges::upper_bound(steps, index, {}, &Applied::index);
    };
    return {std::prev(after(window.first)), after(window.last)};
  }
};

/// One transaction, as its coordinator has recorded it.
struct Recorded {
  Identity producer;
  std::map<PartitionKey, Instant> added;
  bool commits = false;
  Instant prepared = Instant::never();
  Instant completed = Instant::never();
};

auto decode_step(const LedgerRecord& record) {
  std::optional<ByteView> value;
  if (record.value) value = as_bytes(*record.value);
  return txn::decode(as_bytes(record.key.value_or("")), value).value_or(std::nullopt);
}

std::string text_of_step(const TxnStep& step) {
  if (!step.state) return "no state";
  return fmt::format("{} with producer {} and epoch {}", txn::status_name(step.state->status),
                     step.state->producer.producer.value, step.state->producer.epoch.value);
}

bool succeeded(const auto& call) {
  return call.response && call.response->error_code == ErrorCode::kNone;
}

Identity identity_in(const auto& message) { return {message.producer_id, message.producer_epoch}; }

// Returns why no request or timer may lead from `before` to `after`, which is none for an expiry.
const char* why_no_successor(const Transaction& before, const std::optional<Transaction>& after) {
  const bool is_ongoing = before.status == Status::kOngoing;
  if (!after)
    return is_ongoing || before.is_being_ended() ? "its transaction has not ended" : nullptr;
  if (after->producer.producer == before.producer.producer &&
      after->producer.epoch < before.producer.epoch)
    return "an epoch must not fall";
  const bool is_open = after->status == Status::kOngoing;
  if (before.is_being_ended() && (is_open || after->status == Status::kEmpty ||
                                  after->is_committed() != before.is_committed()))
    return "the prepared outcome has to be completed";
  if (!is_ongoing) return nullptr;
  if (!is_open && !after->is_being_ended()) return "its transaction needs markers";
  for (const auto& [key, topic] : before.partitions)
    if (!after->partitions.contains(key)) return "that drops a partition of its transaction";
  return nullptr;
}

class TransactionRules {
 public:
  explicit TransactionRules(const Evidence& evidence);
  Verdict check();

 private:
  using Fits = std::function<bool(const TxnStep&, const Transaction&)>;

  bool is_ended_by_request(const std::string& id, const TxnStep& step, const Identity& by,
                           bool commit) const;
  bool is_initialised(const std::string& id, const TxnStep& step, const TxnStep& before) const;
  Verdict check_step(const std::string& id, const TxnSteps& of, size_t at, size_t began) const;
  Verdict check_steps(const std::string& id, const TxnSteps& of);
  void note_broken(const Ledger& log, const LedgerBatch& batch);
  Verdict check_markers(const Ledger& log) const;
  /// After a success some step in the window has to fit. A current producer must not be fenced.
  Verdict check_answer(const Exchange& call, std::string_view api, const std::string& id,
                       const Identity& from, ErrorCode code, const Fits& fits) const;
  Verdict check_inits() const;
  Verdict check_adds() const;
  Verdict check_ends() const;
  Verdict check_descriptions() const;

  const Evidence& evidence_;
  std::map<std::string, TxnSteps> ids_;
  std::vector<Recorded> recorded_;
  /// The producers and epochs whose transactions have lost a step, a batch or a marker.
  std::set<std::pair<ProducerId, int32_t>> broken_;
};

TransactionRules::TransactionRules(const Evidence& evidence) : evidence_(evidence) {
  for (const auto& [key, log] : evidence.logs) {
    for (const LedgerBatch& batch : log.cut_off) note_broken(log, batch);
    for (const LedgerBatch& batch : log.batches)
      if (batch.is_lost || batch.is_broken) note_broken(log, batch);
    if (log.topic != kTransactionsTopic) continue;
    for (const LedgerRecord& record : log.records) {
      const auto decoded = decode_step(record);
      if (!decoded) continue;
      TxnSteps& of = ids_[decoded->id];
      of.log = &log;
      const LedgerBatch& batch = log.batches[record.batch];
      of.steps.push_back({batch, decoded->transaction, batch.is_lost});
    }
  }
}

// A marker, and the step that decides it, may have the epoch after that of the transaction.
void TransactionRules::note_broken(const Ledger& log, const LedgerBatch& batch) {
  const auto add = [this](const Identity& of, bool is_ending) {
    broken_.emplace(of.producer, of.epoch.value);
    if (is_ending) broken_.emplace(of.producer, of.epoch.value - 1);
  };
  if (log.topic != kTransactionsTopic)
    return add({batch.producer, batch.epoch}, batch.marker.has_value());
  for (const LedgerRecord& record : records_of(BatchView::parse(batch.bytes).value()))
    if (const auto step = decode_step(record); step && step->transaction)
      add(step->transaction->producer, step->transaction->status != Status::kOngoing);
}

bool TransactionRules::is_ended_by_request(const std::string& id, const TxnStep& step,
                                           const Identity& by, bool commit) const {
  return std::ranges::any_of(evidence_.calls<protocol::EndTxnRequest>(), [&](const auto& call) {
    return call.request.transactional_id == id && identity_in(call.request) == by &&
           call.request.committed == commit && call.may_cause(step, succeeded(call));
  });
}

bool TransactionRules::is_initialised(const std::string& id, const TxnStep& step,
                                      const TxnStep& before) const {
  const auto is_cause = [&](const Call<protocol::InitProducerIdRequest>& call) {
    const Identity has = identity_in(call.request);
    const int32_t timeout_ms = call.request.transaction_timeout_ms;
    return call.request.transactional_id == id && call.may_cause(step, succeeded(call)) &&
           (has == Identity{} || !before.state || has == before.state->current()) &&
           timeout_ms > 0 && timeout_ms <= evidence_.config.transactions.timeout_max.ms() &&
           (step.state->status != Status::kEmpty || timeout_ms == step.state->timeout_ms);
  };
  return std::ranges::any_of(evidence_.calls<protocol::InitProducerIdRequest>(), is_cause);
}

// `began` is the first Ongoing step of the transaction, if the step before `at` is Ongoing.
Verdict TransactionRules::check_step(const std::string& id, const TxnSteps& of, size_t at,
                                     size_t began) const {
  const TxnStep& step = of.steps[at];
  const TxnStep& before = of.steps[at - 1];
  if (before.is_lost) return std::nullopt;
  const auto wrong = [&](Rule rule, std::string why) {
    return refuted(
               rule, *of.log, step,
               fmt::format("takes {} from {} to {}", id, text_of_step(before), text_of_step(step)),
               std::move(why))
        .about(subject::transactional_id(id));
  };
  if (const char* why = before.state ? why_no_successor(*before.state, step.state) : nullptr)
    return wrong(Rule::kNotRefused, why);
  if (!step.state) {
    const int64_t limit_ms = evidence_.config.transactions.id_expiration.ms();
    if (!before.state || evidence_.agreed_wall_ms(step.by) - before.state->updated_ms >= limit_ms)
      return std::nullopt;
    return wrong(Rule::kTooEarly, fmt::format("the id was used within {} ms", limit_ms));
  }
  const Status status = step.state->status;
  if (status == Status::kEmpty && !is_initialised(id, step, before))
    return wrong(Rule::kUnasked, "no valid InitProducerId with that timeout was under way");
  if (!before.state || before.state->status != Status::kOngoing) return std::nullopt;
  const Identity producer = before.state->producer;
  if (status == Status::kPrepareCommit && !is_ended_by_request(id, step, producer, true))
    return wrong(Rule::kUnasked, "its producer had not asked for a commit");

  if (status == Status::kPrepareAbort && step.state->current() == producer &&
      !is_ended_by_request(id, step, producer, false))
    return wrong(Rule::kUnasked, "its producer had not asked for the abort, and keeps its epoch");
  const TxnStep& first = of.steps[began];
  const Duration timeout = Duration::from_ms(first.state->timeout_ms);
  const Duration spread = evidence_.clock_spread(step.by);
  const Duration age = Duration::from_ms(step.state->updated_ms - first.state->updated_ms);
  const bool knows_start = began == 0 || !of.steps[began - 1].is_lost;
  if (status == Status::kPrepareAbort && knows_start && age + spread < at_least(timeout) &&
      evidence_.is_prompt(first.after, step.by) &&
      !is_ended_by_request(id, step, producer, false) && !is_initialised(id, step, before))
    return wrong(Rule::kTooEarly, fmt::format("nobody asked for it, and only {} of {} ms are over",
                                              age.ms(), timeout.ms()));
  // A new coordinator grants a second, and the last epoch has to wait for a new producer id.
  Instant due = first.by + at_most(timeout);
  if (step.term != first.term)
    due = std::max(due + spread, of.log->opened(step.term) + at_most(1_s));
  if (step.state->updated_ms > evidence_.latest_wall_ms(due) + spread.ms() &&
      producer.epoch.value < INT16_MAX - 1 && evidence_.is_prompt(first.after, step.by))
    return wrong(Rule::kTooLate, fmt::format("the transaction is {} ms old, and its timeout is {}",
                                             age.ms(), timeout.ms()));
  return std::nullopt;
}

Verdict TransactionRules::check_steps(const std::string& id, const TxnSteps& of) {
  size_t began = 0;
  for (size_t at = 1; at < of.steps.size(); ++at) {
    if (Verdict wrong = check_step(id, of, at, began)) return wrong;
    const TxnStep& step = of.steps[at];
    const std::optional<Transaction>& before = of.steps[at - 1].state;
    const bool is_after_loss = of.steps[at - 1].is_lost;
    if (!step.state || (!before && !is_after_loss)) continue;
    if (step.state->status == Status::kOngoing &&
        (is_after_loss || before->status != Status::kOngoing)) {
      began = at;
      recorded_.push_back({step.state->producer, {}});
    }
    // That step may end an earlier transaction than the last one here.
    if (is_after_loss && began != at) began = 0;
    if (began == 0) continue;
    Recorded& transaction = recorded_.back();
    if (step.state->status == Status::kOngoing) {
      for (const auto& [key, topic] : step.state->partitions)
        transaction.added.try_emplace(key, step.by);
    } else if (step.state->is_being_ended()) {
      transaction.commits = step.state->is_committed();
      transaction.prepared = step.by;
    } else if (before->is_being_ended()) {
      transaction.completed = step.by;
    }
  }
  return std::nullopt;
}

// The order is: Ongoing with the partition, the batch, Prepare, the marker, Complete. A batch may
// also come between Prepare and the marker.
Verdict TransactionRules::check_markers(const Ledger& log) const {
  for (const LedgerBatch& batch : log.batches) {
    if (!batch.transactional) continue;
    const LedgerBatch* end = batch.ended_by ? &log.batches[*batch.ended_by] : nullptr;
    std::string why = "its coordinator had no transaction of that epoch with this partition";
    // After a loss, the partitions of a transaction may disagree. None may commit it unasked.
    const bool is_broken = broken_.contains({batch.producer, batch.epoch.value});
    if (is_broken) {
      if (!end || !end->marker->commit || batch.is_lost || batch.may_vanish ||
          is_asked_to_commit(evidence_, batch.producer, batch.epoch))
        continue;
      why = "its producer had not asked for a commit";
    }
    for (const Recorded& transaction : is_broken ? std::span<const Recorded>() : recorded_) {
      const auto added = transaction.added.find(log.key);
      if (transaction.producer != Identity{batch.producer, batch.epoch} ||
          added == transaction.added.end() || added->second > batch.by)
        continue;
      if (transaction.completed < (end ? end->by : Instant::never()))
        why = "its coordinator had completed the transaction without a marker after the batch";
      else if (end && transaction.prepared > end->by)
        why = "its coordinator had not decided the outcome when the marker was written";
      else if (end && transaction.commits != end->marker->commit)
        why = "its coordinator decided the opposite";
      else
        why.clear();
      if (why.empty()) break;
    }
    if (why.empty()) continue;
    const char* fate = !end ? "leaves open" : end->marker->commit ? "commits" : "aborts";
    return refuted(Rule::kBadMarker, log, end ? *end : batch,
                   fmt::format("{} the batch at offset {} of producer {} with epoch {}", fate,
                               batch.base.value, batch.producer.value, batch.epoch.value),
                   why)
        .about(subject::producer(batch.producer.value, batch.epoch.value, batch.epoch.value + 1))
        .about(offsets_in(log, batch.base, batch.next - 1));
  }
  return std::nullopt;
}

Verdict TransactionRules::check_answer(const Exchange& call, std::string_view api,
                                       const std::string& id, const Identity& from, ErrorCode code,
                                       const Fits& fits) const {
  const auto known = ids_.find(id);
  if (known == ids_.end()) return std::nullopt;
  const Ledger& log = *known->second.log;
  const std::span<const TxnStep> steps = known->second.within(call.window(log));
  const auto is_fitting = [&](const TxnStep& step) {
    return step.is_lost || (step.state && fits(step, *step.state));
  };
  const auto is_current = [&](const TxnStep& step) {
    return !step.is_lost && step.state && step.state->current() == from;
  };
  const bool is_fenced = code == ErrorCode::kProducerFenced ||
                         code == ErrorCode::kInvalidProducerEpoch ||
                         code == ErrorCode::kInvalidProducerIdMapping;
  if (code == ErrorCode::kNone ? std::ranges::any_of(steps, is_fitting)
                               : !is_fenced || !std::ranges::all_of(steps, is_current))
    return std::nullopt;
  return refuted(is_fenced ? Rule::kWronglyRefused : Rule::kFalseAck, call,
                 fmt::format("answers {} v{} of {} from producer {} with epoch {} with {}", api,
                             call.version, id, from.producer.value, from.epoch.value,
                             protocol::error_name(code)),
                 log, "has " + text_of_step(steps.back()))
      .about(subject::transactional_id(id));
}

Verdict TransactionRules::check_inits() const {
  for (const auto& call : evidence_.answered<protocol::InitProducerIdRequest>()) {
    if (!call.request.transactional_id) continue;
    const Identity has = identity_in(call.request);
    const auto fits = [&](const TxnStep& step, const Transaction& state) {
      if (state.current() != identity_in(*call.response) || state.is_being_ended()) return false;
      // A retry gets the epoch of its first attempt. Any other request gets a new one.
      if (has != Identity{} && state.last == has) return true;
      return state.status == Status::kEmpty && state.last == Identity{} && step.by > call.sent;
    };
    if (Verdict wrong = check_answer(call, "InitProducerId", *call.request.transactional_id, has,
                                     call.response->error_code, fits))
      return wrong;
  }
  return std::nullopt;
}

Verdict TransactionRules::check_adds() const {
  const auto check_add = [&](const Exchange& call, const std::string& id, const Identity& from,
                             const auto& results) -> Verdict {
    for (const auto& item : items_of(results)) {
      const Ledger* log = item.log(evidence_);
      const auto fits = [&](const TxnStep&, const Transaction& state) {
        return state.status == Status::kOngoing && state.producer == from &&
               (log == nullptr || state.partitions.contains(log->key));
      };
      if (Verdict wrong = check_answer(call, "AddPartitionsToTxn", id, from,
                                       item.fields->partition_error_code, fits))
        return wrong;
    }
    return std::nullopt;
  };
  for (const auto& call : evidence_.answered<protocol::AddPartitionsToTxnRequest>()) {
    const protocol::AddPartitionsToTxnRequest& request = call.request;
    if (Verdict wrong =
            check_add(call, request.v3_and_below_transactional_id,
                      {request.v3_and_below_producer_id, request.v3_and_below_producer_epoch},
                      call.response->results_by_topic_v3_and_below))
      return wrong;
    const auto& results = call.response->results_by_transaction;
    for (size_t i = 0; i < std::min(results.size(), request.transactions.size()); ++i)
      if (Verdict wrong = check_add(call, request.transactions[i].transactional_id,
                                    identity_in(request.transactions[i]), results[i].topic_results))
        return wrong;
  }
  for (const auto& call : evidence_.answered<protocol::AddOffsetsToTxnRequest>()) {
    const auto fits = [&](const TxnStep&, const Transaction& state) {
      return state.status == Status::kOngoing && state.producer == identity_in(call.request);
    };
    if (Verdict wrong = check_answer(call, "AddOffsetsToTxn", call.request.transactional_id,
                                     identity_in(call.request), call.response->error_code, fits))
      return wrong;
  }
  return std::nullopt;
}

Verdict TransactionRules::check_ends() const {
  for (const auto& call : evidence_.answered<protocol::EndTxnRequest>()) {
    const Identity from = identity_in(call.request);
    const auto fits = [&](const TxnStep&, const Transaction& state) {
      if (state.status == Status::kEmpty || state.status == Status::kOngoing ||
          state.is_committed() != call.request.committed)
        return false;
      if (call.version < 5) return state.current() == from;
      return state.last == from && state.current() == identity_in(*call.response);
    };
    if (Verdict wrong =
            check_answer(call, call.request.committed ? "a commit" : "an abort",
                         call.request.transactional_id, from, call.response->error_code, fits))
      return wrong;
  }
  return std::nullopt;
}

Verdict TransactionRules::check_descriptions() const {
  for (const auto& call : evidence_.answered<protocol::DescribeTransactionsRequest>()) {
    for (const auto& told : call.response->transaction_states) {
      const auto known = ids_.find(told.transactional_id);
      const bool is_absent = told.error_code == ErrorCode::kTransactionalIdNotFound;
      if (known == ids_.end() || (told.error_code != ErrorCode::kNone && !is_absent)) continue;
      const auto fits = [&](const TxnStep& step) {
        if (step.is_lost) return true;
        if (!step.state || is_absent) return !step.state && is_absent;
        return txn::status_name(step.state->status) == told.transaction_state &&
               step.state->producer == identity_in(told) &&
               step.state->timeout_ms == told.transaction_timeout_ms &&
               (step.state->is_being_ended() ||
                step.state->partitions.size() == items_of(told.topics).size());
      };
      const Ledger& log = *known->second.log;
      const auto steps = known->second.within(call.window(log));
      if (std::ranges::any_of(steps, fits)) continue;
      return refuted(Rule::kFalseDescription, call,
                     fmt::format("describes {} as {} with epoch {}", told.transactional_id,
                                 is_absent ? "unknown" : told.transaction_state,
                                 told.producer_epoch.value),
                     log, "has " + text_of_step(steps.back()))
          .about(subject::transactional_id(told.transactional_id));
    }
  }
  return std::nullopt;
}

Verdict TransactionRules::check() {
  for (const auto& [id, of] : ids_)
    if (Verdict wrong = check_steps(id, of)) return wrong;
  for (const auto& [key, log] : evidence_.logs)
    if (Verdict wrong = check_markers(log)) return wrong;
  if (Verdict wrong = check_inits()) return wrong;
  if (Verdict wrong = check_adds()) return wrong;
  if (Verdict wrong = check_ends()) return wrong;
  return check_descriptions();
}

}  // namespace

bool is_asked_to_commit(const Evidence& evidence, ProducerId producer, ProducerEpoch epoch) {
  return std::ranges::any_of(evidence.calls<protocol::EndTxnRequest>(), [&](const auto& call) {
    return call.request.committed && identity_in(call.request) == Identity{producer, epoch};
  });
}

Verdict check_transactions(const Evidence& evidence) { return TransactionRules(evidence).check(); }

}  // namespace taffrail::sim
