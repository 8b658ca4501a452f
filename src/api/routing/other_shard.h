// A request, or a piece of one, that another shard of this node answers with the very handler that
// would have answered it here. Only ShardCallOf knows the type of the message, so the rest is
// compiled once for all APIs.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "api/handler.h"
#include "api/routing/jobs.h"
#include "protocol/fields.h"
#include "runtime/remote.h"

namespace taffrail::handlers {

/// A message and its handler. The call travels to another shard, and returns with the response.
class ShardCall {
 public:
  explicit ShardCall(const protocol::Api& of) : api(of) {}
  virtual ~ShardCall() = default;
  /// Runs the handler. Returns whether the handler has left work for finish().
  virtual bool begin(const Request& request) = 0;
  virtual void finish(Task& task) = 0;

  const protocol::Api& api;
  std::string close_because;
  Duration worked = {};  ///< Measured only where quotas are counted.
};
using ShardCallPtr = std::unique_ptr<ShardCall>;

template <class Message>
class ShardCallOf final : public ShardCall {
 public:
  using Response = typename Message::Response;

  static ShardCallPtr make(Message&& message, Handler<Message> handler) {
    // make_unique would compile one more unique_ptr for each API.
    return ShardCallPtr(new ShardCallOf(std::move(message), handler));
  }
  /// The response of a call from make(); nothing if none is due, or if `call` is null.
  static std::optional<Response> take_response(ShardCall* call) {
    if (call == nullptr) return std::nullopt;
    return std::move(static_cast<ShardCallOf*>(call)->response_);
  }

  bool begin(const Request& request) override {
    Outcome<Response> outcome = handler_(request, std::move(message_));
    response_ = std::move(outcome.now);
    later_ = std::move(outcome.finish);
    close_because = std::move(outcome.close_because);
    return static_cast<bool>(later_);
  }
  void finish(Task& task) override {
    response_ = later_(task);
    later_ = nullptr;  // Its captures belong to this shard.
  }

 private:
  ShardCallOf(Message&& message, Handler<Message> handler)
      : ShardCall(Message::kApi), message_(std::move(message)), handler_(handler) {}

  Message message_;
  Handler<Message> handler_;
  typename Outcome<Response>::Later later_;
  std::optional<Response> response_;
};

/// Receives a finished call, on the shard that ran it.
using ShardReply = std::function<void(Runtime&, ShardCallPtr)>;

/// Runs `call` on `shard`, and its deferred work in a fiber there. The handler gets a copy of the
/// connection, so its changes to that are lost. Calls for one shard keep their order.
void ask_other_shard(const Request& request, ShardId shard, const JobId& id, ShardCallPtr call,
                     ShardReply reply);

/// A whole message on its way to another shard, and its answer. Lives on the asker's shard for as
/// long as the request does.
class Forwarded {
 public:
  Forwarded(const Request& request, ShardId to, ShardCallPtr call);

  /// Returns the finished call, which this object owns. Returns null if the caller was cancelled,
  /// and then cancels the other shard's work too.
  ShardCall* wait(Task& task);

 private:
  BrokerContext& broker_;
  ConnectionInfo& connection_;
  ShardId to_;
  JobId job_;
  ShardCallPtr finished_;
  Event arrived_;
  Anchor<Forwarded> anchor_{*this};
};

/// Answers the whole of a request on `shard`, which may be this one.
template <class Message>
Outcome<typename Message::Response> on_shard(const Request& request, ShardId shard, Message message,
                                             Handler<Message> handler) {
  if (shard == request.broker.runtime().shard()) return handler(request, std::move(message));
  using Call = ShardCallOf<Message>;
  auto forwarded =
      std::make_unique<Forwarded>(request, shard, Call::make(std::move(message), handler));
  return Outcome<typename Message::Response>::later([forwarded = std::move(forwarded)](Task& task) {
    return Call::take_response(forwarded->wait(task));
  });
}

}  // namespace taffrail::handlers
