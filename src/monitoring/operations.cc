#include "monitoring/operations.h"

#include "monitoring/broker_facts.h"

namespace taffrail::http {

Response Operations::answer(Task& task, const Request& request) const {
  if (request.path == "/metrics") return print_metrics(task);
  if (request.path == "/health/live") return {200, "alive\n"};
  if (request.path == "/health/ready") {
    if (state_ == State::kServing) return {200, "ready\n"};
    return {503, state_ == State::kStarting ? "starting\n" : "stopping\n"};
  }
  return {404, "not found; the paths are /metrics, /health/live and /health/ready\n"};
}

Response Operations::print_metrics(Task& task) const {
  Exposition out;
  print_program(program_, state_ == State::kServing, out);
  if (broker_ != nullptr) {
    const Result<BrokerFacts> facts = facts_of(task, *broker_, program_);
    if (!facts) return {503, facts.error().text() + "\n"};
    print_broker(task, *facts, out);
  }
  return {200, out.take(), "text/plain; version=0.0.4; charset=utf-8"};
}

}  // namespace taffrail::http
