// A request, or a piece of one, that another shard of this node answers with the very handler that
// would have answered it here.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "api/handler.h"
#include "api/jobs.h"
#include "base/check.h"
#include "protocol/api_key.h"
#include "runtime/remote.h"
#include "runtime/work_meter.h"

namespace taffrail::handlers {

/// What a shard made of the message that it was sent.
template <class Response>
struct ShardAnswer {
  std::optional<Response> response;  ///< None: none is due.
  std::string close_because;
  Duration worked = {};  ///< Where quotas are counted.
};

template <class Message>
using ShardReply = std::function<void(Runtime&, ShardAnswer<typename Message::Response>)>;

/// Runs the handler on the target shard, and its deferred work in a fiber. `connection` is a copy,
/// so the handler's changes to it are lost.
template <class Message>
void answer_other_shard(BrokerContext& broker, const JobId& id, ConnectionInfo connection,
                        int16_t version, Message message, Handler<Message> handler,
                        ShardReply<Message> reply) {
  using Response = typename Message::Response;
  Jobs& jobs = broker.jobs();
  // A stopping shard need not answer: the connection is closing too.
  if (!jobs.admit(id)) return;
  Runtime& runtime = broker.runtime();
  const bool counted = !broker.controller().image().settings().quotas.empty();
  const Instant began = counted ? runtime.fine_now() : Instant{};
  struct Job {
    ConnectionInfo connection;
    Duration worked;
    typename Outcome<Response>::Later later;
  };
  auto job = std::make_shared<Job>();
  job->connection = std::move(connection);
  job->connection.close_because.clear();
  Outcome<Response> outcome =
      handler({broker, job->connection, version, &jobs.nudge_of(id)}, std::move(message));
  if (counted) job->worked = runtime.fine_now() - began;
  if (auto& later = outcome.finish) {
    job->later = std::move(later);
    jobs.run(id, "broker/piece", [job, &runtime, counted, reply](Task& task) {
      std::optional<WorkMeter> meter;
      if (counted) meter.emplace(runtime, task);
      std::optional<Response> response = job->later(task);
      job->later = nullptr;
      if (counted) job->worked = job->worked + meter->worked();
      reply(runtime, {std::move(response), std::move(job->connection.close_because), job->worked});
    });
    return;
  }
  ShardAnswer<Response> answer;
  answer.close_because = std::move(outcome.close_because);
  if (outcome.now) answer.response = std::move(*outcome.now);
  answer.worked = job->worked;
  jobs.done(id);
  reply(runtime, std::move(answer));
}

/// Sends a message to answer_other_shard(). Messages for one shard keep their order.
template <class Message>
void ask_other_shard(const Request& request, ShardId shard, const JobId& id, Message message,
                     Handler<Message> handler, ShardReply<Message> reply) {
  Runtime& runtime = request.broker.runtime();
  CHECK(shard.value < runtime.shard_count(), "a request goes to a shard of this node");
  CHECK(id.first == runtime.shard(), "a job's id names the shard that waits for it");
  if (Message::kApi.key != protocol::ApiKey::kFetch)
    note_crossing(runtime, Message::kApi.name, shard, id);
  auto ask = [id, connection = request.connection, version = request.version,
              message = std::move(message), handler,
              reply = std::move(reply)](BrokerContext& there) mutable {
    answer_other_shard<Message>(there, id, std::move(connection), version, std::move(message),
                                handler, std::move(reply));
  };
  request.broker.post(shard, std::move(ask));
}

/// A whole message on its way to another shard, and its answer. Lives on the asker's shard for as
/// long as the request does.
template <class Message>
class Forwarded {
 public:
  using Response = typename Message::Response;

  Forwarded(const Request& request, ShardId to, Message message, Handler<Message> handler)
      : broker_(request.broker),
        connection_(request.connection),
        to_(to),
        job_(broker_.runtime().shard(), broker_.next_job()) {
    const auto reply = [anchor = anchor_.from(broker_.runtime().shard())](
                           Runtime& there, ShardAnswer<Response> answer) {
      anchor.post(there, [answer = std::move(answer)](Forwarded& f) mutable {
        CHECK(!f.answer_, "a shard answers a request once");
        f.answer_.emplace(std::move(answer));
        f.arrived_.set();
      });
    };
    ask_other_shard(request, to, job_, std::move(message), handler, reply);
  }

  /// Returns nothing if the caller was cancelled, and then cancels the other shard's work too.
  std::optional<Response> wait(Task& task) {
    if (arrived_.wait(task)) {
      connection_.worked_elsewhere = connection_.worked_elsewhere + answer_->worked;
      if (!answer_->close_because.empty()) connection_.close_because = answer_->close_because;
      return std::move(answer_->response);
    }
    broker_.post(to_, [id = job_](BrokerContext& there) { there.jobs().cancel(id); });
    return std::nullopt;
  }

 private:
  BrokerContext& broker_;
  ConnectionInfo& connection_;
  ShardId to_;
  JobId job_;
  std::optional<ShardAnswer<Response>> answer_;
  Event arrived_;
  Anchor<Forwarded> anchor_{*this};
};

/// Answers the whole of a request on `shard`, which may be this one.
template <class Message>
Outcome<typename Message::Response> on_shard(const Request& request, ShardId shard, Message message,
                                             Handler<Message> handler) {
  if (shard == request.broker.runtime().shard()) return handler(request, std::move(message));
  auto forwarded =
      std::make_unique<Forwarded<Message>>(request, shard, std::move(message), handler);
  return Outcome<typename Message::Response>::later(
      [forwarded = std::move(forwarded)](Task& task) { return forwarded->wait(task); });
}

}  // namespace taffrail::handlers
