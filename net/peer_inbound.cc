#include "net/peer_inbound.h"

#include <fmt/core.h>

#include "net/lane_acceptor.h"
#include "runtime/descriptors.h"

namespace taffrail {

namespace {

constexpr ByteCount kAnswerWindow = 1_MiB;

}  // namespace

PeerInbound::PeerInbound(PeerContext& context, uint64_t id, std::unique_ptr<Connection> socket)
    : context_(context),
      id_(id),
      name_(fmt::format("peers/from/{}", id)),
      has_scarce_descriptor_(taffrail::has_scarce_descriptor(*socket)),
      stream_(context.runtime, context.options, std::move(socket)) {}

Result<> PeerInbound::greet(Task& task, const LaneJudge& admit_lane) {
  const Instant deadline = context_.runtime.now() + context_.options.dial_timeout;
  if (context_.secret != nullptr) TRY(stream_.accept_with(task, context_.secret, deadline));
  const Slice frame = TRY(stream_.read(task, deadline));
  // The peer learns why it is refused, but nothing about this node, and its frame is not decoded.
  if (std::string why = context_.forbids(stream_); !why.empty()) {
    Greeting anonymous;
    anonymous.kind = GreetingKind::kRefusal;
    anonymous.reason = why;
    TRY(stream_.write(task, encode_greeting(anonymous), deadline));
    return fail(Errc::kRefused, std::move(why));
  }
  heard_ = true;
  const Result<Greeting> hello = decode_greeting(frame, context_.options.damaged);
  // Answer a peer with an unsupported version, but not one that speaks another protocol.
  if (!hello && hello.error().code != Errc::kUnsupported) return std::unexpected(hello.error());
  const PeerOffer offer = hello ? decode_offer(hello->reason) : PeerOffer{};
  stream_.restore_id = offer.restore_id;
  Greeting back;
  back.from = context_.self;
  back.summed = context_.options.sums && (!hello || hello->summed);
  back.reason = hello ? refusal(*hello) : hello.error().message;
  if (hello) lane_ = hello->lane;
  if (lane_ && back.reason.empty()) back.reason = admit_lane(*hello);
  if (back.reason.empty()) back.reason = context_.check_position(hello->from, offer.seen);
  const bool welcome = back.reason.empty();
  back.kind = welcome ? GreetingKind::kWelcome : GreetingKind::kRefusal;
  const bool is_link = welcome && hello->meant != kNoBroker && !lane_;
  const bool offers_lanes = is_link && context_.options.offers_lanes && hello->from.shards > 1;
  if (welcome) back.reason = context_.offer(hello->from.replica.node, offers_lanes ? id_ : 0);
  if (hello && !lane_ &&
      (hello->meant == context_.self.replica.node || (hello->meant == kNoBroker && !welcome))) {
    PeerIdentity met = hello->from;
    // The owner treats another restore as the other generation that it should have been.
    if (met.cluster == context_.self.cluster && context_.is_other_restore(offer.restore_id))
      met.cluster.low ^= offer.restore_id;
    context_.meet(met, offer.at);
  }
  // Record the peer before waiting: our identity, and so the peers we accept, may change meanwhile.
  if (welcome) peer_ = hello->from;
  TRY(stream_.write(task, encode_greeting(back), deadline));
  if (!welcome) return fail(Errc::kRefused, std::move(back.reason));
  is_link_ = is_link;
  stream_.trust(offer.takes_pieces, back.summed);
  return {};
}

void PeerInbound::hand_over_lane(Task& task) {
  if (stream_.closed()) return;
  context_.lanes->hand_over(task, id_, *lane_, peer_, stream_.detach(),
                            context_.runtime.now() + quiet_max(context_.options));
}

void PeerInbound::close_if_forbidden() {
  if (std::string why = context_.forbids(stream_); heard_ && !why.empty()) close(std::move(why));
}

// Empty: welcome.
std::string PeerInbound::refusal(const Greeting& hello) const {
  const BrokerId here = context_.self.replica.node;
  if (hello.kind != GreetingKind::kHello) return "the connection did not begin with a greeting";
  if (hello.meant != kNoBroker && hello.meant != here)
    return fmt::format("the connection is meant for node {}, but this is node {}",
                       hello.meant.value, here.value);
  const std::string why = cluster_mismatch(context_.self, hello.from);
  return why.empty() ? context_.forbids(stream_) : why;
}

void PeerInbound::run(Task& task) {
  context_.runtime.spawn(scope_, name_ + "/writer",
                         [this](Task& writer) { stream_.write_queued(writer); });
  for (;;) {
    Result<Slice> frame = stream_.read(task, context_.runtime.now() + quiet_max(context_.options));
    if (frame) {
      const Result<> taken = on_frame(std::move(*frame));
      if (taken) continue;
      return log_close(taken.error().text());
    }
    const Errc code = frame.error().code;
    // A peer that waits for our answer is not expected to say anything meanwhile.
    if (code == Errc::kTimedOut && calls_ > 0) continue;
    if (stream_.closed()) return log_close(stream_.why());
    // A peer that left, or our own stop, is not news.
    if (code == Errc::kTimedOut || code == Errc::kCorrupt) log_close(frame.error().text());
    return;
  }
}

void PeerInbound::log_close(std::string_view why) {
  context_.runtime.log().warn("peers", "closed the connection of node {} from {}: {}",
                              peer_.replica.node.value, stream_.peer().text(), why);
}

void PeerInbound::finish(Task& task) {
  stream_.close({});
  scope_.cancel();
  scope_.join(task);
}

// Errors: kCorrupt: the other side does not keep to the protocol.
Result<> PeerInbound::on_frame(Slice frame) {
  if (frame.empty()) return fail(Errc::kCorrupt, "a frame is empty");
  const auto kind = static_cast<PeerKind>(frame.view()[0]);
  Slice body = frame.sub(1, frame.size() - 1);
  switch (kind) {
    case PeerKind::kRaft:
    case PeerKind::kHeartbeat:
    case PeerKind::kLeaders:
    case PeerKind::kTxn:
    case PeerKind::kQueue:
    case PeerKind::kRelay:
      if (context_.peers.on_message) context_.peers.on_message(peer_, kind, std::move(body));
      return {};
    case PeerKind::kCall:
      return on_call(body);
    case PeerKind::kLaneSwitch: {
      const LaneSwitch change = TRY(decode_lane_switch(body));
      if (context_.lanes != nullptr) context_.lanes->on_switch(id_, change);
      return {};
    }
    case PeerKind::kAnswer:
    case PeerKind::kPiece:
    case PeerKind::kAnswerFollows:
      break;
  }
  return fail(Errc::kCorrupt,
              fmt::format("a frame has the unexpected kind {}", static_cast<int>(kind)));
}

Result<> PeerInbound::on_call(const Slice& body) {
  const CallHead head = TRY(decode_call_head(body));
  if (head.service == kPingService) {
    answer(head.id, Chain{});
    return {};
  }
  const auto service = context_.services.find(head.service);
  if (service == context_.services.end()) {
    answer(head.id, fail(Errc::kNotFound,
                         fmt::format("this node has no service \"{}\"", escaped(head.service))));
    return {};
  }
  if (calls_ >= kPeerCallsMax) {
    answer(head.id,
           fail(Errc::kBusy, fmt::format("{} calls are under way, which is the limit", calls_)));
    return {};
  }
  ++calls_;
  // A copy of the service: it may be replaced while this one runs.
  context_.runtime.spawn(scope_, name_ + "/" + escaped(head.service, 32),
                         [this, id = head.id, run = service->second,
                          rest = body.sub(head.size, body.size() - head.size)](Task& task) {
                           Result<Chain> outcome = run(task, peer_, rest);
                           if (!task.cancelled()) answer_in_turn(task, id, std::move(outcome));
                           --calls_;
                         });
  return {};
}

// Many replicas may ask for their snapshots at once, which together exceed any queue.
void PeerInbound::answer_in_turn(Task& task, uint64_t id, Result<Chain> outcome) {
  // The short answers to all calls of a connection fill a quarter of its queue at most.
  const ByteCount short_max = context_.options.queue_max / kPeerCallsMax / 4;
  if (!outcome || chain_size(*outcome) <= short_max) return answer(id, std::move(outcome));
  if (stream_.in_pieces()) {
    ByteWriter call;
    call.u64(id);
    (void)stream_.send(PeerKind::kAnswerFollows, {Slice(call.view())});
  }
  const Result<Mutex::Lock> turn = turn_.lock(task);
  if (!turn) return;
  answer(id, std::move(outcome), Pacing::kPaced);
  (void)stream_.await_space(task, kAnswerWindow);
}

void PeerInbound::answer(uint64_t id, Result<Chain> outcome, Pacing pacing) {
  if (outcome && chain_size(*outcome) + 64 > stream_.frame_size_max())
    outcome = fail(Errc::kTooLarge,
                   fmt::format("a response of {} bytes is too large", chain_size(*outcome)));
  Chain parts{encode_answer_head(id, outcome ? nullptr : &outcome.error())};
  if (outcome) {
    for (Slice& part : *outcome) parts.push_back(std::move(part));
  }
  // A full queue closes the stream: a peer that reads no responses may send no more calls.
  (void)stream_.send(PeerKind::kAnswer, std::move(parts), pacing);
}

}  // namespace taffrail
