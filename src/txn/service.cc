// The coordinator's requests: how each is decided, kept waiting, and answered.
#include "txn/service.h"

#include <algorithm>

#include "base/check.h"
#include "txn/notes.h"

namespace taffrail::txn {

using protocol::ErrorCode;

namespace {

const NoteKind kNoteFence("txn.fence");
const NoteKind kNoteRefuse("txn.refuse");
const NoteKind kNoteReply("txn.reply");
const NoteKind kNotePermit("txn.permit");
const NoteKind kNoteHold("txn.hold");

constexpr Duration kCommitTimeout = 5_s;
/// The longest time that a request waits for markers or for a producer id.
constexpr Duration kParkedMax = 1_s;

JoinVerdict verdict_of(ErrorCode error) {
  switch (error) {
    case ErrorCode::kNone:
      return JoinVerdict::kJoined;
    case ErrorCode::kInvalidTxnState:
      return JoinVerdict::kNotJoined;
    case ErrorCode::kProducerFenced:
      return JoinVerdict::kFenced;
    case ErrorCode::kInvalidProducerIdMapping:
      return JoinVerdict::kUnknownProducer;
    case ErrorCode::kConcurrentTransactions:
      return JoinVerdict::kConcurrent;
    default:
      return JoinVerdict::kNoCoordinator;
  }
}

/// Binds a request to its function of txn/decide.h.
template <class Asked>
auto deciding(Decision (*decide)(const Transaction*, const Asked&, const Moment&), Asked asked) {
  return [decide, asked = std::move(asked)](const Transaction* known, const Moment& moment) {
    return decide(known, asked, moment);
  };
}

}  // namespace

Service::Service(Runtime& runtime, Partition& partition, const Options& options, Links& links)
    : Replica(runtime, partition,
              {.area = "txn",
               .kept = "transactions",
               .owner = "transactional id",
               .commit_timeout = kCommitTimeout,
               .expiry_interval = options.expiration_check,
               .check_record = check_new_record}),
      options_(options),
      links_(links) {}

void Service::init_producer(const std::string& id, InitRequest request, Callback reply) {
  request.first_epoch = ProducerEpoch(options_.first_epoch);
  ask({"InitProducerId", id, request.has, deciding(txn::init, request), std::move(reply)});
}

// A commit that a restore has made unsafe waits for the markers of its abort, and is then refused.
//
// I-T13: in version 1 nothing tells an EndTxn of the last transaction from one of this. A client
// repeats a request only on a new connection, so a delayed one arrives on an older connection than
// the producer has used since. Of the time before this leadership nothing is known.
void Service::end_transaction(const std::string& id, const EndRequest& request, Callback reply) {
  const auto decide = [this, id, request](const Transaction* known, const Moment& now) {
    const auto used = leading_.connection_of.find(id);
    const Instant newest = used == leading_.connection_of.end() ? leading_.began : used->second;
    if (request.version < 2 && request.connected_at < newest && known != nullptr &&
        known->status == Status::kOngoing && known->current() == request.producer)
      return Decision{kAbandoned, {}};
    if (request.version < 2) note_connection(id, request.producer, request.connected_at);
    return txn::end(known, request, now);
  };
  ask({"EndTxn", id, request.producer, decide, std::move(reply)});
}

void Service::note_connection(const std::string& id, const Identity& producer,
                              Instant connected_at) {
  const Transaction* known = leads() ? newest(id) : nullptr;
  if (known == nullptr || known->current() != producer || connected_at == Instant::never()) return;
  Instant& used = leading_.connection_of[id];
  used = std::max(used, connected_at);
}

std::optional<std::string> Service::seal(uint64_t token) {
  seals_[token] = runtime().now();
  const auto is_unfinished = [](const Transaction& known) {
    return known.status == Status::kOngoing || known.is_being_ended();
  };
  for (const auto& [id, pending] : leading_.pending)
    if (pending.transaction && is_unfinished(*pending.transaction)) return id;
  for (const auto& [id, known] : table_.all())
    if (is_unfinished(known) && !leading_.pending.contains(id)) return id;
  return std::nullopt;
}

void Service::lift_seals_before(Instant time) {
  std::erase_if(seals_, [time](const auto& one) { return one.second < time; });
}

void Service::add_partitions(const std::string& id, AddRequest request, Callback reply) {
  if (request.connected_at) note_connection(id, request.producer, *request.connected_at);
  const Identity producer = request.producer;
  ask({"AddPartitionsToTxn", id, producer, deciding(txn::add, std::move(request)),
       std::move(reply)});
}

void Service::join(const TransactionRef& transaction, Partitions partitions,
                   coordinator::Callback<Joined> reply) {
  AddRequest request{.producer = {transaction.producer, transaction.epoch},
                     .version = transaction.version,
                     .partitions = std::move(partitions),
                     .verify_only = transaction.version < 2};
  Callback translate = [reply = std::move(reply)](const Answer& answer) {
    reply({verdict_of(answer.error), answer.start_ms, answer.coordinator});
  };
  ask({"a partition's join",
       transaction.id,
       {transaction.producer, transaction.epoch},
       deciding(txn::add, std::move(request)),
       std::move(translate),
       /*from_partition=*/true});
}

void Service::begin_hold(int64_t cut, Instant until) {
  if (cut <= leading_.held_for) return;
  end_hold(leading_.held_for);
  if (!leads()) return;
  leading_.held_for = cut;
  leading_.held_until = until;
  wake_clock();
}

bool Service::has_marked_commits() const {
  const auto is_unmarked = [&](const auto& entry) {
    const Transaction* known = newest(entry.first);
    return known != nullptr && known->status == Status::kPrepareCommit;
  };
  return leads() && std::ranges::none_of(leading_.pending, is_unmarked) &&
         std::ranges::none_of(leading_.marking, is_unmarked);
}

bool Service::end_hold(int64_t cut) {
  if (cut == 0 || leading_.held_for != cut) return false;
  leading_.held_for = 0;
  std::vector<Token> delayed;
  for (const auto& [id, token] : leading_.parked_by_id)
    if (const Transaction* known = newest(id); known && known->status == Status::kOngoing)
      delayed.push_back(token);
  for (const Token token : delayed) decide(token);
  wake_clock();
  return true;
}

ErrorCode Service::refusal() const {
  if (leads()) return ErrorCode::kNone;
  return is_opening() && understands_log() ? ErrorCode::kCoordinatorLoadInProgress
                                           : ErrorCode::kNotCoordinator;
}

std::optional<Transaction> Service::describe(const std::string& id) const {
  const Transaction* known = table_.find(id);
  if (known == nullptr) return std::nullopt;
  Transaction described = *known;
  if (const auto missing = leading_.marking.find(id); missing != leading_.marking.end())
    std::erase_if(described.partitions, [&](const auto& partition) {
      return !missing->second.contains(partition.first);
    });
  return described;
}

void Service::ask(Request request) {
  if (!leads()) return request.reply({refusal()});
  request.until = runtime().now() + kParkedMax;
  const Token token = next_token_++;
  leading_.requests.emplace(token, std::move(request));
  decide(token);
  wake_clock();
}

void Service::decide(Token token) {
  const auto found = leading_.requests.find(token);
  if (found == leading_.requests.end()) return;
  Request& request = found->second;
  const std::string id = request.id;
  Decision decision = request.decide(newest(id), moment());
  if (decision.next && decision.next->status == Status::kOngoing && is_sealed())
    decision = {ErrorCode::kConcurrentTransactions, {}};
  if (decision.error != ErrorCode::kNone)
    runtime().note(
        decision.error == ErrorCode::kProducerFenced ? kNoteFence : kNoteRefuse, [&](Note& note) {
          const Transaction* known = newest(id);
          about_transaction(note, id, request.producer)
              .says("refuses {} for {} ({}) with {}: the id is {}", request.name, id,
                    text_of(request.producer), protocol::error_name(decision.error),
                    known == nullptr ? "unknown"
                                     : fmt::format("in state {} ({})", status_name(known->status),
                                                   text_of(known->current())));
        });
  if (leading_.held_for != 0 && decision.next && decision.next->status == Status::kPrepareCommit) {
    // The backup gives way before the client would get an error.
    leading_.held_until = std::min(leading_.held_until, request.until);
    runtime().note(kNoteHold, [&](Note& note) {
      about_transaction(note, id, request.producer)
          .says("delays the commit of {} for cut {}", id, leading_.held_for);
    });
    return set_waiting(token, request, Decision::Wait::kForMarkers);
  }
  const bool writes = decision.next.has_value();
  if (writes) {
    const ErrorCode refused = write(id, std::move(decision.next));
    if (refused != ErrorCode::kNone) return answer(token, {refused});
  }
  set_waiting(token, request, decision.wait);
  if (decision.wait == Decision::Wait::kForSpare) fetch_spare();
  if (decision.wait != Decision::Wait::kNo) return;

  Answer made{decision.error};
  if (decision.error == ErrorCode::kNone) {
    const Transaction* now = newest(id);
    CHECK(now != nullptr, "a request that succeeds leaves its id known");
    made = {ErrorCode::kNone, now->current(), now->start_ms, term()};
  }
  // A replaced coordinator may not know it yet, and has an old state. A commit proves leadership.
  // Permissions need no proof, because partitions fence old ones by epoch and term.
  const bool permits = request.from_partition && decision.error == ErrorCode::kNone;
  const bool proven = writes || permits;
  const auto pending = leading_.pending.find(id);
  const LogIndex gate = pending == leading_.pending.end() ? LogIndex{} : pending->second.index;
  const auto then = [this, token, made](ErrorCode why) {
    answer(token, why == ErrorCode::kNone ? made : Answer{why});
  };
  proven ? once_committed(gate, then) : once_confirmed(gate, then);
}

void Service::set_waiting(Token token, Request& request, Decision::Wait wait) {
  if (wait != Decision::Wait::kNo) {
    leading_.parked.insert(token);
    leading_.parked_by_id.insert({request.id, token});
  } else if (leading_.parked.erase(token) > 0) {
    leading_.parked_by_id.erase({request.id, token});
  }
  request.waits = wait;
}

void Service::answer(Token token, const Answer& answer) {
  auto request = leading_.requests.extract(token);
  if (request.empty()) return;  // The end of its leadership has answered it.
  Request& asked = request.mapped();
  set_waiting(token, asked, Decision::Wait::kNo);
  const bool permits = asked.from_partition && answer.error == ErrorCode::kNone;
  runtime().note(permits ? kNotePermit : kNoteReply, [&](Note& note) {
    const Transaction* committed = table_.find(asked.id);
    about_transaction(note, asked.id, asked.producer)
        .says("answers {} for {} with {}; the committed state is {} at entry {}", asked.name,
              asked.id,
              answer.error == ErrorCode::kNone
                  ? fmt::format("success ({})", text_of(answer.producer))
                  : std::string(protocol::error_name(answer.error)),
              committed == nullptr ? "unknown" : status_name(committed->status), applied().value);
  });
  asked.reply(answer);
}

void Service::fetch_spare() {
  if (std::exchange(fetches_spare_, true)) return;
  run("txn/producer-id", [this](Task& task) {
    const Result<ProducerId> fetched =
        links_.new_producer_id(task, runtime().now() + kCommitTimeout);
    fetches_spare_ = false;
    // Waiting requests run into their deadlines, and their clients ask again.
    if (!fetched) return;
    spare_ = *fetched;
    std::vector<Token> waiting;
    for (const Token token : leading_.parked)
      if (leading_.requests.at(token).waits == Decision::Wait::kForSpare) waiting.push_back(token);
    for (const Token token : waiting) decide(token);
    wake_clock();
  });
}

}  // namespace taffrail::txn
