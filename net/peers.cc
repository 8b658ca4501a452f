#include "net/peers.h"

#include <fmt/core.h>

#include <map>
#include <set>

#include "base/check.h"
#include "crypto/tls_context.h"
#include "net/lane_acceptor.h"
#include "net/peer_inbound.h"
#include "net/peer_link.h"
#include "net/peer_wire.h"

namespace taffrail {

namespace {

constexpr Duration kPeerAcceptPause = 100_ms;
constexpr Duration kLogAgainAfter = 60_s;
/// Includes unidentified peers. Brokers are few, and each has one link and a few calls here.
constexpr size_t kInboundMax = 10'000;
/// With a secret: connections that have not greeted yet. Each may hold the memory of a handshake.
constexpr size_t kUngreetedMax = 1024;
/// However their reasons and addresses vary, so many refusals are logged in kLogAgainAfter.
constexpr size_t kRefusalLinesMax = 64;

}  // namespace

struct Peers::State {
  PeerContext context;
  std::unique_ptr<Listener> listener = nullptr;
  bool stopped = false;
  std::map<BrokerId, std::unique_ptr<PeerLink>> links = {};
  // Forgotten, with fibers that are ending.
  std::map<BrokerId, std::unique_ptr<PeerLink>> retired = {};
  uint64_t next_inbound = 1;
  std::map<uint64_t, std::unique_ptr<PeerInbound>> inbound = {};
  std::set<uint64_t> ungreeted = {};
  std::set<std::string> refusals = {};  // Logged since refusals_since.
  Instant refusals_since{};
  Scope scope{};

  void accept_all(Task& task);
  void take_in(std::unique_ptr<Connection> socket);
  void attend(Task& task, uint64_t id, PeerInbound& connection);
  std::string admit_lane(uint64_t id, const PeerInbound& connection, const Greeting& hello);
  void end_lanes_of(uint64_t link);
  void supersede(uint64_t by, const PeerInbound& connection);
  void report_sender_gone(uint64_t id, const PeerInbound& connection);
  void log_refusal(const PeerInbound& connection, const Error& error);
  void sweep();
  PeerLink* link(BrokerId node);
};

void Peers::State::accept_all(Task& task) {
  Logger& log = context.runtime.log();
  for (;;) {
    Result<std::unique_ptr<Connection>> socket = listener->accept(task);
    if (socket) {
      take_in(std::move(*socket));
      continue;
    }
    if (socket.error().code != Errc::kUnavailable) {
      if (!task.cancelled())
        log.error("peers", "stopped accepting connections: {}", socket.error().text());
      return;
    }
    if (!context.runtime.sleep_for(task, kPeerAcceptPause)) return;
  }
}

void Peers::State::take_in(std::unique_ptr<Connection> socket) {
  if (inbound.size() >= kInboundMax) return;  // Closes it.
  // A node greets within two round trips, so the oldest is the least likely to be one.
  if (context.secret != nullptr && ungreeted.size() >= kUngreetedMax)
    inbound.at(ungreeted.extract(ungreeted.begin()).value())->close({});
  const uint64_t id = next_inbound++;
  ungreeted.insert(id);
  auto owned = std::make_unique<PeerInbound>(context, id, std::move(socket));
  PeerInbound* connection = owned.get();
  inbound.emplace(id, std::move(owned));
  context.runtime.spawn(scope, connection->name(), [this, id, connection](Task& task) {
    attend(task, id, *connection);
    inbound.erase(id);
  });
}

void Peers::State::attend(Task& task, uint64_t id, PeerInbound& connection) {
  const Result<> greeted = connection.greet(
      task, [&](const Greeting& hello) { return admit_lane(id, connection, hello); });
  ungreeted.erase(id);
  if (connection.is_lane()) {
    // Refusals are routine while a node starts, and the dialler logs those that last.
    if (greeted) connection.hand_over_lane(task);
  } else if (greeted) {
    supersede(id, connection);
    // A node that dials is up: our own link to it need not wait for its turn, which may be a second
    // away.
    if (PeerLink* back = connection.is_link() ? link(connection.peer().replica.node) : nullptr) {
      if (!connection.is_plain() && back->is_plain())
        back->drop("the node has proved the secret, so the link is dialled again with TLS");
      back->retry_now();
    }
    connection.run(task);
    end_lanes_of(id);
    report_sender_gone(id, connection);
  } else if (greeted.error().code != Errc::kClosed && greeted.error().code != Errc::kCancelled) {
    log_refusal(connection, greeted.error());
  }
  connection.finish(task);
}

// Returns the reason for a refusal, or else nothing.
std::string Peers::State::admit_lane(uint64_t id, const PeerInbound& connection,
                                     const Greeting& hello) {
  if (context.lanes == nullptr) return "this node does not accept lanes yet";
  const auto found = inbound.find(hello.lane->link);
  const PeerInbound* its_link = found == inbound.end() ? nullptr : found->second.get();
  if (its_link == nullptr || !its_link->is_link() || its_link->is_closed() ||
      !is_same_process(its_link->peer(), hello.from))
    return "the link that the lane belongs to is not up";
  if (its_link->is_plain() != connection.is_plain())
    return "a lane must use TLS exactly if its link does";
  if (connection.has_scarce_descriptor()) return std::string(kNoDescriptorForLane);
  return context.lanes->admit(id, *hello.lane, connection.secret_id());
}

void Peers::State::end_lanes_of(uint64_t link) {
  if (context.lanes != nullptr) context.lanes->end_lanes_of(link);
}

// A node has one link to us. The sender counts an older link's unread data as lost, so it must not
// be delivered after the new link's.
void Peers::State::supersede(uint64_t by, const PeerInbound& connection) {
  if (!connection.is_link()) return;
  for (auto& [id, other] : inbound) {
    if (id != by && other->is_link() &&
        other->peer().replica.node == connection.peer().replica.node) {
      other->close("a newer connection from the same node replaced it");
      end_lanes_of(id);
    }
  }
}

void Peers::State::report_sender_gone(uint64_t id, const PeerInbound& connection) {
  const BrokerId node = connection.peer().replica.node;
  if (stopped || !connection.is_link() || !context.peers.on_sender_gone) return;
  for (const auto& [other_id, other] : inbound)
    if (other_id > id && other->is_link() && other->peer().replica.node == node) return;
  context.peers.on_sender_gone(node);
}

// A refused node retries every second, so each host and reason is logged once a minute.
void Peers::State::log_refusal(const PeerInbound& connection, const Error& error) {
  const Instant now = context.runtime.now();
  if (refusals.empty() || now >= refusals_since + kLogAgainAfter) {
    refusals.clear();
    refusals_since = now;
  }
  if (refusals.size() >= kRefusalLinesMax ||
      !refusals.insert(fmt::format("{}: {}", connection.endpoint().host, error.text())).second)
    return;
  context.runtime.log().warn("peers", "refused {}: {}", connection.endpoint().text(), error.text());
}

void Peers::State::sweep() {
  std::erase_if(retired, [](const auto& item) { return item.second->ended(); });
}

PeerLink* Peers::State::link(BrokerId node) {
  const auto found = links.find(node);
  return found == links.end() ? nullptr : found->second.get();
}

Peers::Peers(Runtime& runtime, PeerOptions options)
    : state_(new State{{runtime, options.counting_in(*this), *this, {}, {}, 1, {}}}) {}

Peers::~Peers() = default;

Result<> Peers::start(Task& task, const Endpoint& at, const PeerIdentity& self) {
  State& state = *state_;
  CHECK(state.listener == nullptr && !state.stopped, "peers start once");
  state.context.self = self;
  state.listener = TRY(state.context.runtime.net().listen(task, at));
  state.context.runtime.spawn(state.scope, "peers/accept",
                              [&state](Task& inner) { state.accept_all(inner); });
  for (auto& [node, link] : state.links) link->start();
  return {};
}

Endpoint Peers::local() const {
  return state_->listener == nullptr ? Endpoint{} : state_->listener->local();
}

void Peers::stop(Task& task) {
  State& state = *state_;
  state.stopped = true;
  if (state.listener != nullptr) state.listener->close();
  state.scope.cancel();
  for (auto& [node, link] : state.links) link->stop();
  for (auto& [node, link] : state.retired) link->stop();
  state.scope.join(task);
  // The maps are stable now: nothing is added, and sweep() is no longer called.
  for (auto& [node, link] : state.links) link->join(task);
  for (auto& [node, link] : state.retired) link->join(task);
  state.links.clear();
  state.retired.clear();
}

void Peers::set_identity(const PeerIdentity& self) {
  state_->context.self = self;
  for (auto& [node, link] : state_->links) link->drop_if_foreign();
  for (auto& [id, connection] : state_->inbound) {
    if (std::string why = cluster_mismatch(self, connection->peer()); !why.empty())
      connection->close(std::move(why));
  }
}

const PeerIdentity& Peers::identity() const { return state_->context.self; }

void Peers::advertise(const Endpoint& at) { state_->context.advertised = at; }

void Peers::set_restore_id(uint64_t id) {
  state_->context.restore_id = id;
  for (auto& [node, link] : state_->links) link->drop_if_forbidden();
  for (auto& [number, connection] : state_->inbound) connection->close_if_forbidden();
}

void Peers::set_secret(crypto::TlsContextPtr secret, bool allow_plain) {
  PeerContext& context = state_->context;
  const bool is_new =
      secret != nullptr && (context.secret == nullptr ||
                            crypto::secret_ids(*secret) != crypto::secret_ids(*context.secret));
  context.secret = std::move(secret);
  context.allow_plain = allow_plain;
  for (auto& [node, link] : state_->links) {
    link->drop_if_forbidden();
    if (is_new && link->is_plain()) link->drop("the link is dialled again with the new secret");
  }
  for (auto& [id, connection] : state_->inbound) connection->close_if_forbidden();
  if (context.lanes != nullptr) context.lanes->keep_secrets(context.secret.get());
}

std::vector<BrokerId> Peers::plain_links() const {
  std::set<BrokerId> nodes;
  for (const auto& [node, link] : state_->links)
    if (link->is_plain()) nodes.insert(node);
  for (const auto& [id, connection] : state_->inbound)
    if (connection->is_link() && connection->is_plain() && !connection->is_closed())
      nodes.insert(connection->peer().replica.node);
  return {nodes.begin(), nodes.end()};
}

void Peers::set_address(BrokerId node, const Endpoint& at) {
  State& state = *state_;
  if (state.stopped) return;
  state.sweep();
  std::unique_ptr<PeerLink>& place = state.links[node];
  if (place != nullptr && place->at() == at) return;
  std::unique_ptr<PeerLink> before = std::move(place);
  if (const auto old = state.retired.find(node); old != state.retired.end()) {
    CHECK(before == nullptr, "a node has one link, or the rest of one");
    before = std::move(old->second);
    state.retired.erase(old);
  }
  if (before != nullptr) before->stop();
  place = std::make_unique<PeerLink>(state.context, node, at, std::move(before));
  if (state.listener != nullptr) place->start();
}

void Peers::forget(BrokerId node) {
  State& state = *state_;
  if (state.stopped) return;
  state.sweep();
  const auto found = state.links.find(node);
  if (found == state.links.end()) return;
  found->second->stop();
  state.retired[node] = std::move(found->second);
  state.links.erase(found);
  state.sweep();
}

std::shared_ptr<const LaneRoute> Peers::lane_route(BrokerId node) const {
  const PeerLink* link = state_->link(node);
  return link == nullptr ? nullptr : link->lane_route();
}

void Peers::accept_lanes(LaneAcceptor& acceptor) { state_->context.lanes = &acceptor; }

void Peers::send(BrokerId to, PeerKind kind, Chain parts) {
  if (PeerLink* link = state_->link(to)) link->send(kind, std::move(parts), Pacing::kNone);
}

void Peers::send_paced(BrokerId to, PeerKind kind, Chain parts) {
  if (PeerLink* link = state_->link(to)) link->send(kind, std::move(parts), Pacing::kPaced);
}

Result<> Peers::await_space(Task& task, BrokerId to, ByteCount window) {
  PeerLink* link = state_->link(to);
  return link == nullptr ? Result<>() : link->await_space(task, window);
}

bool Peers::connected(BrokerId node) const {
  const PeerLink* link = state_->link(node);
  return link != nullptr && link->up();
}

NodeShape Peers::shape_of(BrokerId node) const {
  const PeerLink* link = state_->link(node);
  return link == nullptr ? NodeShape() : link->peer_shape();
}

std::optional<uint64_t> Peers::incarnation_of(BrokerId node) const {
  if (!connected(node)) return std::nullopt;
  return state_->link(node)->peer_incarnation();
}

ByteCount Peers::queued(BrokerId node) const {
  const PeerLink* link = state_->link(node);
  return link == nullptr ? 0 : link->queued();
}

Result<Slice> Peers::call(Task& task, BrokerId to, std::string_view service, Chain body,
                          Instant deadline) {
  PeerLink* link = state_->link(to);
  if (link == nullptr) return fail(Errc::kClosed, fmt::format("no link to node {}", to.value));
  const PeerLink::CallTicket ticket = TRY(link->begin_call(service, std::move(body)));
  Result<> settled = ticket.call->settled.wait(task, deadline);
  // Asking again would only queue another copy behind this one. The wait ends, because a link that
  // carries nothing is given up.
  if (!settled && ticket.call->answer_follows) settled = ticket.call->settled.wait(task);
  if (ticket.call->answer) return std::move(*ticket.call->answer);
  // The link may be another one by now, or none.
  link = state_->link(to);
  if (link != nullptr) link->end_call(ticket.id);
  return std::unexpected(settled.error());
}

Result<Slice> Peers::call_address(Task& task, const Endpoint& to, std::string_view service,
                                  Chain body, Instant deadline) {
  constexpr uint64_t kOnlyCall = 1;
  Welcome welcome;
  const auto stream = TRY(dial_peer(task, state_->context, to, kNoBroker, deadline, welcome));
  const Slice call = encode_call_head(kOnlyCall, service);
  const size_t size = 1 + call.size() + chain_size(body);
  if (size > state_->context.options.frame_size_max)
    return fail(Errc::kTooLarge, fmt::format("a call of {} bytes is too large", size));
  body.insert(body.begin(), call);
  TRY(stream->write_frame(task, PeerKind::kCall, std::move(body), deadline));
  Slice frame = TRY(stream->read(task, deadline));
  if (!frame.empty() && frame.view()[0] == static_cast<uint8_t>(PeerKind::kAnswerFollows))
    frame = TRY(stream->read(task, deadline));
  if (frame.empty() || frame.view()[0] != static_cast<uint8_t>(PeerKind::kAnswer))
    return fail(Errc::kCorrupt, fmt::format("{} did not answer the call", to.text()));
  const Slice answer = frame.sub(1, frame.size() - 1);
  AnswerHead outcome = TRY(decode_answer_head(answer));
  if (!outcome.outcome) return std::unexpected(std::move(outcome.outcome.error()));
  return answer.sub(outcome.size, answer.size() - outcome.size);
}

void Peers::serve(std::string name, PeerService service) {
  CHECK(!name.empty(), "a service has a name");
  state_->context.services.insert_or_assign(std::move(name), std::move(service));
}

}  // namespace taffrail
