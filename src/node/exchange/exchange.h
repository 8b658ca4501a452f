// Carries messages between this shard and the leaders of partitions on all shards, on this broker
// and on others. TxnExchange and QueueExchange derive from it.
//
// Requests are sent, not called: a call holds one of a link's limited places, and a partition
// without a majority would take them all. A request is repeated until it is answered. One fiber
// does all the work, so what one round of the loop has for a shard travels together.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "api/context.h"
#include "net/peer_channel.h"
#include "runtime/sync.h"

namespace taffrail {

/// `Envelope` has the shards `from` and `to`, and `messages`, each with a `ticket`. `Waiter` is
/// what a request keeps until its answer.
template <class Envelope, class Waiter>
class Exchange {
 public:
  /// Hands an envelope to receive() of another shard of this broker.
  using ToShard = std::function<void(Envelope)>;

  /// Works until it is cancelled. Envelopes that come before or after are dropped.
  void run(Task& task) {
    running_ = true;
    while (!task.cancelled()) {
      serve(std::exchange(inbox_, {}));
      if (std::exchange(routes_changed_, false)) reroute();
      send_due();
      flush();
      if (inbox_.empty())
        (void)wake_.wait(task, due_.empty() ? Instant::never() : due_.begin()->first);
    }
    running_ = false;
  }

  void receive(BrokerId from, Envelope envelope) {
    if (!running_) return;
    for (Message& message : envelope.messages)
      inbox_.emplace_back(Address{from, envelope.from}, std::move(message));
    wake_.notify_all();
  }

  /// A leader or a link has changed: requests that have a new way go at once.
  void on_routes_changed() {
    if (requests_.empty()) return;
    routes_changed_ = true;
    wake_.notify_all();
  }

 protected:
  using Message = typename decltype(Envelope::messages)::value_type;
  using Address = std::pair<BrokerId, ShardId>;
  /// The leader of a partition, and its term.
  using Route = std::pair<Address, Term>;
  using Received = std::pair<Address, Message>;
  struct Request {
    PartitionKey to;  ///< Its leader is asked.
    Message message;
    Waiter waiter;
    Instant give_up = Instant::never();
    Instant due = {};
    Duration pause = {};  ///< After the last refusal.
    std::optional<Route> sent = {};
  };
  struct Channel {
    PeerKind kind;
    size_t messages_max;  ///< In one envelope.
    Duration repeat_after;
  };

  Exchange(BrokerContext& broker, PeerChannel& peers, ToShard to_shard, Channel channel)
      : broker_(broker), peers_(peers), to_shard_(std::move(to_shard)), channel_(channel) {}
  virtual ~Exchange() = default;

  // None of these waits.
  /// Takes the requests and replies that have come since the last round.
  virtual void serve(std::vector<Received> round) = 0;
  /// Called before each attempt, which is made only if `request.sent` holds a route.
  virtual void prepare(Request& request) = 0;
  /// The request has reached its `give_up`, and is removed.
  virtual void on_given_up(Request request) = 0;
  /// A large message begins a new envelope, so that no frame holds two of them. It does not
  /// count towards the limit of a link's queue, so call await_space() before adding it.
  virtual bool is_large(const Message&) const { return false; }

  /// Returns the request's ticket.
  uint64_t add(Request request) {
    // A reply to an earlier run of this broker must match no ticket of this run.
    if (next_ticket_ == 0) next_ticket_ = broker_.runtime().random().next() >> 1;
    const uint64_t ticket = request.message.ticket = next_ticket_++;
    schedule(requests_.emplace(ticket, std::move(request)).first->second, broker_.runtime().now());
    wake_.notify_all();
    return ticket;
  }

  /// Null if the request is finished.
  Request* find(uint64_t ticket) {
    const auto found = requests_.find(ticket);
    return found == requests_.end() ? nullptr : &found->second;
  }

  std::optional<Request> take(uint64_t ticket) {
    auto found = requests_.extract(ticket);
    if (found.empty()) return std::nullopt;
    due_.erase({found.mapped().due, ticket});
    return std::move(found.mapped());
  }

  void schedule(Request& request, Instant due) {
    due_.erase({request.due, request.message.ticket});
    request.due = due;
    due_.emplace(due, request.message.ticket);
  }

  /// A refused request is repeated sooner at first: a new leader is ready within a round trip.
  void on_refused(Request& request) {
    request.pause = std::min(std::max(request.pause * 2, 2_ms), channel_.repeat_after);
    schedule(request, std::min(request.due, broker_.runtime().now() + request.pause));
  }

  /// Sends a message in this round.
  void post(const Address& to, Message message) {
    std::vector<Envelope>& envelopes = outbox_[to];
    if (envelopes.empty() || envelopes.back().messages.size() == channel_.messages_max ||
        is_large(message))
      envelopes.push_back({broker_.runtime().shard(), to.second, {}});
    envelopes.back().messages.push_back(std::move(message));
    wake_.notify_all();
  }

  /// Waits until the link to the partition's leader, if there is one, has space.
  Result<> await_space(Task& task, const PartitionKey& key) {
    constexpr ByteCount kWindow = 1_MiB;
    const std::optional<Route> route = find_route(key);
    if (!route || route->first.first == broker_.id()) return {};
    return peers_.await_space(task, route->first.first, kWindow);
  }

  const std::map<uint64_t, Request>& requests() const { return requests_; }
  uint64_t next_ticket() const { return next_ticket_; }

  BrokerContext& broker_;

 private:
  std::optional<Route> find_route(const PartitionKey& key) const {
    const Leadership* known = broker_.leaders().find(key);
    if (known == nullptr || known->leader == kNoBroker) return std::nullopt;
    const bool here = known->leader == broker_.id();
    if (!here && !peers_.connected(known->leader)) return std::nullopt;
    const NodeShape shape = here ? broker_.runtime().shape() : peers_.shape_of(known->leader);
    return Route{{known->leader, shard_of(key, shape)}, known->epoch};
  }

  void reroute() {
    for (auto& [ticket, request] : requests_)
      if (find_route(request.to) != request.sent) schedule(request, broker_.runtime().now());
  }

  void send_due() {
    const Instant now = broker_.runtime().now();
    while (!due_.empty() && due_.begin()->first <= now) {
      const uint64_t ticket = due_.begin()->second;
      Request& request = requests_.at(ticket);
      if (request.give_up <= now) {
        on_given_up(*take(ticket));
        continue;
      }
      schedule(request, now + channel_.repeat_after);
      request.sent = find_route(request.to);
      prepare(request);
      if (request.sent) post(request.sent->first, request.message);
    }
  }

  void flush() {
    for (auto& [to, envelopes] : std::exchange(outbox_, {}))
      for (Envelope& envelope : envelopes) {
        if (to.first != broker_.id() && is_large(envelope.messages.front()))
          peers_.send_paced(to.first, channel_.kind, {encode_envelope(envelope)});
        else if (to.first != broker_.id())
          peers_.send(to.first, channel_.kind, {encode_envelope(envelope)});
        else if (envelope.to != envelope.from)
          to_shard_(std::move(envelope));
        else
          receive(to.first, std::move(envelope));
      }
  }

  PeerChannel& peers_;
  const ToShard to_shard_;
  const Channel channel_;
  std::map<uint64_t, Request> requests_;  ///< By ticket.
  std::set<std::pair<Instant, uint64_t>> due_;
  uint64_t next_ticket_ = 0;
  std::vector<Received> inbox_;
  std::map<Address, std::vector<Envelope>> outbox_;
  bool running_ = false;
  bool routes_changed_ = false;
  WaitQueue wake_;
};

}  // namespace taffrail
