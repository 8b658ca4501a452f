// How a handler asks a coordinator of any kind, and waits for the answer (coordinator/callback.h).
// api/routing/groups.h and api/routing/transactions.h find the coordinator.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "api/common.h"
#include "coordinator/callback.h"
#include "coordinator/kinds.h"
#include "runtime/sync.h"

namespace taffrail::handlers {

/// An answer that a handler waits for. It is shared, because the handler or the coordinator may end
/// first. Only the handler's shard reads and writes it.
template <class Answer>
struct Awaited {
  Event done;
  Answer answer;

  void set(Answer given) {
    if (done.is_set()) return;  // The first answer counts.
    answer = std::move(given);
    done.set();
  }
  /// Errors: kTimedOut, kCancelled.
  Result<Answer> take(Task& task, Instant deadline = Instant::never()) {
    TRY(done.wait(task, deadline));
    return std::move(answer);
  }
};
template <class Answer>
using Asked = std::shared_ptr<Awaited<Answer>>;

/// Calls a request method of a coordinator on this shard. The answer may be there on return.
template <class Service, class Method, class... Args>
Asked<typename Service::Answer> ask_coordinator(Service& service, Method method, Args&&... args) {
  auto asked = std::make_shared<Awaited<typename Service::Answer>>();
  (service.*method)(std::forward<Args>(args)...,
                    [asked](typename Service::Answer answer) { asked->set(std::move(answer)); });
  return asked;
}

/// Runs `ask(BrokerContext&, Callback<Answer>)` on any shard of this broker, and brings the answer
/// back. A shard that is stopping does not answer.
template <class Answer, class Ask>
Asked<Answer> ask_shard(BrokerContext& broker, ShardId shard, Ask ask) {
  auto asked = std::make_shared<Awaited<Answer>>();
  const ShardId home = broker.runtime().shard();
  auto run = [ask = std::move(ask), asked, home](BrokerContext& there) mutable {
    ask(there, [asked, home, &runtime = there.runtime()](Answer answer) {
      runtime.post(
          home, [asked, answer = std::move(answer)]() mutable { asked->set(std::move(answer)); });
    });
  };
  if (shard == home)
    run(broker);
  else
    broker.post(shard, std::move(run));
  return asked;
}

/// Waits for the answer, and makes the response from it with `finish(Answer&) -> Response`.
template <class Response, class Answer, class Finish>
Outcome<Response> when_answered(Asked<Answer> asked, Finish finish) {
  if (asked->done.is_set()) return Outcome<Response>(finish(asked->answer));
  return Outcome<Response>::later([asked = std::move(asked), finish = std::move(finish)](
                                      Task& task) mutable -> std::optional<Response> {
    if (!asked->done.wait(task)) return std::nullopt;
    return finish(asked->answer);
  });
}

}  // namespace taffrail::handlers
