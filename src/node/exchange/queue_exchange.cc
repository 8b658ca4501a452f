#include "node/exchange/queue_exchange.h"

#include <fmt/core.h>

#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "node/exchange/queue_requests.h"
#include "runtime/log.h"

namespace taffrail {
namespace {

const NoteKind kNoteSendQueueOrder("queue.send_order");

/// These two are long enough for an election.
constexpr Duration kQueueQuestionTimeout = 3_s;
constexpr Duration kDeadLettersTimeout = 5_s;
/// The pause after a refused order doubles between these bounds. A partition reports a refusal for
/// a minute.
constexpr Duration kRefusedOrderPauseMin = 2_s;
constexpr Duration kRefusedOrderPauseMax = 45_s;

void note_queue_order(Runtime& runtime, const QueueOrderMessage& message, BrokerId to) {
  runtime.note(kNoteSendQueueOrder, [&](Note& note) {
    const EntryId applied = message.coordinator.applied;
    note.says("orders n{} to {} the queue of {} in {} with serial {}, at entry {} of term {}",
              to.value, message.order.drops ? "drop" : "open", escaped(message.group),
              message.partition.text(), message.order.serial, applied.index.value,
              applied.term.value)
        .about(subject::group(message.group))
        .value("to", to.value);
  });
}

// The membership is a committed one, so no later leader of that log has an older one.
int64_t revision_of_coordinator(BrokerContext& broker, const queue::Coordinator& coordinator) {
  Partition* partition = broker.find_partition(coordinator.partition);
  if (partition == nullptr || partition->group() == nullptr ||
      feature_level(broker.controller().image(), kFormatVersion) < kOperationsFormatLevel)
    return 0;
  const LogView& log = partition->group()->raft().log();
  return log.configuration_at(std::max(coordinator.applied.index, log.prefix().index)).revision;
}

}  // namespace

// --- Asking.

uint64_t QueueExchange::send_order(const std::string& group, const PartitionKey& key,
                                   const group::QueueOrder& order, Source source,
                                   std::function<void()> done) {
  return add({.to = key,
              .message = {0, QueueOrderMessage{key, group, order}},
              .waiter = {.source = std::move(source),
                         .decided = [done = std::move(done)](const QueueVerdict&) { done(); }}});
}

void QueueExchange::describe_queue(const std::string& group, const PartitionKey& key,
                                   bool in_detail, std::function<void(group::QueueReport)> done) {
  add({.to = key,
       .message = {0, QueueQuestion{key, group, in_detail}},
       .waiter = {.reported = std::move(done)},
       .give_up = broker_.runtime().now() + kQueueQuestionTimeout});
}

Result<std::vector<QueueVerdict>> QueueExchange::await_verdicts(Task& task,
                                                                std::vector<Request> asked,
                                                                Duration timeout) {
  const Instant deadline = broker_.runtime().now() + timeout;
  std::vector<QueueVerdict> verdicts(asked.size());
  std::vector<uint64_t> tickets;
  size_t missing = asked.size();
  Event known;
  for (size_t i = 0; i < asked.size(); ++i) {
    asked[i].give_up = deadline;
    asked[i].waiter.decided = [&, i](const QueueVerdict& verdict) {
      verdicts[i] = verdict;
      if (--missing == 0) known.set();
    };
    tickets.push_back(add(std::move(asked[i])));
  }
  // The second deadline acts only if the exchange has stopped.
  const Result<> waited = known.wait(task, deadline + 1_s);
  for (const uint64_t ticket : tickets) take(ticket);
  TRY(waited);
  return verdicts;
}

Result<> QueueExchange::send_dead_letters(Task& task, const PartitionKey& key, Slice batch) {
  TRY(await_space(task, key));
  std::vector<Request> asked;
  asked.push_back({key, {0, DeadLettersMessage{key, std::move(batch)}}, {}});
  const auto verdicts = TRY(await_verdicts(task, std::move(asked), kDeadLettersTimeout));
  if (verdicts[0].kind == QueueVerdict::Kind::kCommitted) return {};
  return fail(Errc::kUnavailable, verdicts[0].why);
}

Result<> QueueExchange::take_census(Task& task, TopicId coordinators, int32_t count,
                                    PartitionKey partition, const std::vector<uint64_t>& groups) {
  std::vector<Request> asked;
  for (PartitionKey key{coordinators, 0}; key.partition < count; ++key.partition)
    asked.push_back({key, {0, QueueCensus{key, partition, groups}}, {}});
  const auto verdicts = TRY(await_verdicts(task, std::move(asked), kQueueQuestionTimeout));
  for (size_t i = 0; i < verdicts.size(); ++i)
    if (verdicts[i].kind != QueueVerdict::Kind::kCommitted)
      return fail(Errc::kUnavailable, fmt::format("{}-{}: {}", kOffsetsTopic, i, verdicts[i].why));
  return {};
}

Result<> QueueExchange::report_use(Task& task, const QueueUse& use) {
  std::vector<Request> asked;
  asked.push_back({use.coordinator, {0, use}, {}});
  const auto verdicts = TRY(await_verdicts(task, std::move(asked), kQueueQuestionTimeout));
  if (verdicts[0].kind == QueueVerdict::Kind::kCommitted) return {};
  return fail(Errc::kUnavailable, verdicts[0].why);
}

void QueueExchange::prepare(Request& request) {
  if (!request.sent) return;
  if (auto* order = std::get_if<QueueOrderMessage>(&request.message.body)) {
    std::tie(order->coordinator.partition, order->coordinator.applied) = request.waiter.source();
    order->coordinator.revision = revision_of_coordinator(broker_, order->coordinator);
    note_queue_order(broker_.runtime(), *order, request.sent->first.first);
  }
  // Each copy of dead letters would be appended. They go again only after a verdict, or by a new
  // route.
  if (is_large(request.message)) schedule(request, request.give_up);
}

void QueueExchange::on_given_up(Request request) {
  const std::string why = !request.sent ? "the partition has no leader within reach"
                          : request.waiter.why.empty()
                              ? "the partition's leader did not answer in time"
                              : request.waiter.why;
  if (request.waiter.reported)
    request.waiter.reported(
        {.error_code = protocol::ErrorCode::kLeaderNotAvailable, .error_message = why});
  else
    request.waiter.decided({QueueVerdict::Kind::kRetry, why});
}

void QueueExchange::on_reply(QueueMessage reply) {
  Request* request = find(reply.ticket);
  if (request == nullptr) return;
  if (auto* report = std::get_if<group::QueueReport>(&reply.body)) {
    if (request->waiter.reported) take(reply.ticket)->waiter.reported(std::move(*report));
    return;
  }
  const QueueVerdict& verdict = std::get<QueueVerdict>(reply.body);
  if (verdict.kind == QueueVerdict::Kind::kRetry || !request->waiter.decided) {
    request->waiter.why = verdict.why;
    on_refused(*request);
  } else if (verdict.kind == QueueVerdict::Kind::kRefused && request->waiter.source) {
    request->pause = std::clamp(request->pause * 2, kRefusedOrderPauseMin, kRefusedOrderPauseMax);
    schedule(*request, broker_.runtime().now() + request->pause);
  } else {
    take(reply.ticket)->waiter.decided(verdict);
  }
}

// --- Answering.

// The orders of one round share a fiber, and so do its questions, and its censuses for one
// coordinator.
void QueueExchange::serve(std::vector<Received> round) {
  std::vector<Asker> askers;
  std::vector<QueueOrderMessage> orders;
  std::vector<std::pair<Asker, QueueQuestion>> questions;
  std::map<PartitionKey, std::pair<std::vector<Asker>, std::vector<QueueCensus>>> censuses;
  for (auto& [from, message] : round) {
    const Asker asker{from, message.ticket};
    if (auto* order = std::get_if<QueueOrderMessage>(&message.body)) {
      if (!serving_.insert(asker).second) continue;
      askers.push_back(asker);
      orders.push_back(std::move(*order));
    } else if (auto* question = std::get_if<QueueQuestion>(&message.body)) {
      if (serving_.insert(asker).second) questions.emplace_back(asker, std::move(*question));
    } else if (auto* census = std::get_if<QueueCensus>(&message.body)) {
      if (!serving_.insert(asker).second) continue;
      auto& [its_askers, its] = censuses[census->coordinator];
      its_askers.push_back(asker);
      its.push_back(std::move(*census));
    } else if (const auto* letters = std::get_if<DeadLettersMessage>(&message.body)) {
      if (!serving_.insert(asker).second) continue;
      broker_.run("queue/dead-letters", [this, asker, own = *letters](Task& task) {
        answer(asker, append_dead_letters(task, broker_, own));
      });
    } else if (const auto* use = std::get_if<QueueUse>(&message.body)) {
      if (!serving_.insert(asker).second) continue;
      broker_.run("queue/use", [this, asker, own = *use](Task& task) {
        answer(asker, mark_queue_used(task, broker_, own));
      });
    } else {
      on_reply(std::move(message));
    }
  }
  if (!orders.empty()) serve_orders(std::move(askers), std::move(orders));
  if (!questions.empty()) serve_questions(std::move(questions));
  for (auto& [key, its] : censuses) serve_censuses(std::move(its.first), std::move(its.second));
}

void QueueExchange::serve_orders(std::vector<Asker> askers, std::vector<QueueOrderMessage> orders) {
  broker_.run(
      "queue/orders", [this, askers = std::move(askers), orders = std::move(orders)](Task& task) {
        obey_queue_orders(task, broker_, host_, orders, [&](size_t i, QueueVerdict verdict) {
          answer(askers[i], std::move(verdict));
        });
      });
}

void QueueExchange::serve_questions(std::vector<std::pair<Asker, QueueQuestion>> questions) {
  broker_.run("queue/questions", [this, questions = std::move(questions)](Task& task) {
    for (const auto& [asker, question] : questions) {
      if (auto report = report_on_queue(task, broker_, question))
        answer(asker, *std::move(report));
      else
        answer(asker, QueueVerdict{QueueVerdict::Kind::kRetry,
                                   "the partition has no leader that is ready"});
    }
  });
}

void QueueExchange::serve_censuses(std::vector<Asker> askers, std::vector<QueueCensus> censuses) {
  broker_.run("queue/censuses",
              [this, askers = std::move(askers), censuses = std::move(censuses)](Task& task) {
                auto verdicts = answer_censuses(task, broker_, censuses[0].coordinator, censuses);
                for (size_t i = 0; i < askers.size(); ++i)
                  answer(askers[i], std::move(verdicts[i]));
              });
}

void QueueExchange::answer(const Asker& asker, decltype(QueueMessage::body) body) {
  serving_.erase(asker);
  post(asker.first, {asker.second, std::move(body)});
}

}  // namespace taffrail
