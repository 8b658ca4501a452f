#include "net/peer_link.h"

#include <fmt/core.h>

#include <algorithm>

#include "crypto/tls_context.h"
#include "net/lane_dialler.h"
#include "net/peer_wire.h"

namespace taffrail {

namespace {

const NoteKind kNotePlainLink("peers.plain_link");

// Connects, and proves the secret if there is one.
Result<std::unique_ptr<PeerStream>> open_stream(Task& task, PeerContext& context,
                                                const Endpoint& to, Instant deadline) {
  const auto connect = [&]() -> Result<std::unique_ptr<PeerStream>> {
    auto socket = TRY(context.runtime.net().connect(task, to, deadline));
    return std::make_unique<PeerStream>(context.runtime, context.options, std::move(socket));
  };
  std::unique_ptr<PeerStream> stream = TRY(connect());
  if (context.secret == nullptr) return stream;
  const Result<> proved = stream->dial_with(task, context.secret, deadline);
  if (proved) return stream;
  const Errc code = proved.error().code;
  if (!context.allow_plain || (code != Errc::kClosed && code != Errc::kRefused))
    return std::unexpected(proved.error());
  context.runtime.note(kNotePlainLink, [&](Note& note) {
    note.says("dials {} without TLS, because {}", to.text(), proved.error().message);
  });
  stream.reset();
  stream = TRY(connect());
  stream->plain_because = proved.error().message;
  return stream;
}

}  // namespace

bool is_removed_secret(const std::string& secret_id, const crypto::TlsContext* secret) {
  if (secret_id.empty()) return false;
  return secret == nullptr || std::ranges::count(crypto::secret_ids(*secret), secret_id) == 0;
}

std::string read_until_broken(Task& task, Runtime& runtime, const PeerOptions& options,
                              PeerStream& stream,
                              const std::function<Result<>(const Slice&)>& on_frame) {
  int quiet_rounds = 0;
  uint64_t taken = 0;
  for (;;) {
    const uint64_t received = stream.received();
    const Result<Slice> frame = stream.read(task, runtime.now() + options.stall_max / 2);
    if (frame) {
      quiet_rounds = 0;
      if (const Result<> used = on_frame(*frame); !used) return used.error().text();
      continue;
    }
    if (frame.error().code != Errc::kTimedOut)
      return stream.closed() ? stream.why() : frame.error().text();
    // The ping of the last round may still lie behind megabytes in the transport.
    const uint64_t before = std::exchange(taken, stream.taken());
    const bool is_draining = quiet_rounds > 0 && taken >= before + Connection::kProgressBytes;
    // While bytes are queued the writer detects stalls, and a response may be delayed by them.
    // A large answer may take long to be whole.
    if (stream.queued() > 0 || stream.received() > received || is_draining)
      quiet_rounds = 0;
    else if (++quiet_rounds >= 2)
      return fmt::format("nothing was received for {} ms", options.stall_max.ms());
    else
      stream.send(PeerKind::kCall, {encode_call_head(0, kPingService)});
  }
}

std::string PeerContext::forbids(const PeerStream& stream) const {
  if (is_other_restore(stream.restore_id))
    return "the two nodes come from different restores that had the same name. Stop the nodes of "
           "the earlier restore, and empty their data directories";
  if (stream.secret_id().empty()) {
    if (secret == nullptr || allow_plain) return {};
    return "links must prove the cluster's secret (internal.secret_file), and this one does not";
  }
  if (!is_removed_secret(stream.secret_id(), secret.get())) return {};
  return "the secret that this link has proved was removed";
}

std::string PeerContext::offer(BrokerId to, uint64_t link) const {
  return encode_offer({options.piece_bytes > 0, advertised, link, restore_id,
                       peers.positions_of ? peers.positions_of(to) : std::vector<SeenPosition>{}});
}

std::string PeerContext::check_position(const PeerIdentity& by,
                                        const std::vector<SeenPosition>& seen) const {
  const auto is_reached = [&](const SeenPosition& one) {
    return peers.on_position_seen(by.replica.node, one);
  };
  if (!peers.on_position_seen || by.cluster != self.cluster ||
      std::ranges::all_of(seen, is_reached))
    return {};
  return fmt::format("node {} has gone back in time, and first has to record that",
                     self.replica.node.value);
}

void PeerContext::meet(const PeerIdentity& who, const Endpoint& at) const {
  if (!who.cluster.is_zero() && peers.on_greeting) peers.on_greeting(who, at);
}

Result<std::unique_ptr<PeerStream>> dial_peer(Task& task, PeerContext& context, const Endpoint& to,
                                              BrokerId meant, Instant deadline, Welcome& welcome) {
  std::unique_ptr<PeerStream> stream = TRY(open_stream(task, context, to, deadline));
  Greeting hello;
  hello.from = context.self;
  hello.meant = meant;
  hello.summed = context.options.sums;
  hello.reason = context.offer(meant);
  TRY(stream->write(task, encode_greeting(hello), deadline));
  const Slice frame = TRY(stream->read(task, deadline));
  // The secret may have changed while we waited.
  if (std::string why = context.forbids(*stream); !why.empty())
    return fail(Errc::kRefused, std::move(why));
  Greeting back = TRY(decode_greeting(frame, context.options.damaged));
  // A refusal does not state its restore, so it does not show that the generation is the same.
  const bool may_differ = back.kind == GreetingKind::kRefusal && context.restore_id != 0;
  if ((meant != kNoBroker && !may_differ) || !cluster_mismatch(context.self, back.from).empty())
    context.meet(back.from, to);
  if (back.kind == GreetingKind::kRefusal)
    return fail(Errc::kRefused, fmt::format("refused: {}", escaped(back.reason)));
  if (back.kind != GreetingKind::kWelcome)
    return fail(Errc::kCorrupt, "the greeting was not answered");
  if (meant != kNoBroker && back.from.replica.node != meant)
    return fail(Errc::kRefused,
                fmt::format("the address belongs to node {}", back.from.replica.node.value));
  // Our own identity may have changed while we waited.
  if (std::string why = cluster_mismatch(context.self, back.from); !why.empty())
    return fail(Errc::kRefused, std::move(why));
  const PeerOffer offer = decode_offer(back.reason);
  stream->restore_id = offer.restore_id;
  if (std::string why = context.forbids(*stream); !why.empty())
    return fail(Errc::kRefused, std::move(why));
  // A single call may have reached the original of a restored cluster.
  if (meant != kNoBroker)
    if (std::string why = context.check_position(back.from, offer.seen); !why.empty())
      return fail(Errc::kRefused, std::move(why));
  welcome = {back.from, offer.link};
  stream->trust(offer.takes_pieces, back.summed);
  return stream;
}

PeerLink::PeerLink(PeerContext& context, BrokerId node, Endpoint at,
                   std::unique_ptr<PeerLink> before)
    : context_(context),
      node_(node),
      at_(std::move(at)),
      name_(fmt::format("peers/{}", node.value)),
      before_(std::move(before)) {}

void PeerLink::start() {
  context_.runtime.spawn(scope_, name_, [this](Task& task) { run(task); });
}

void PeerLink::run(Task& task) {
  if (before_ != nullptr) {
    before_->stop();
    before_->join(task);
    before_.reset();
  }
  const Runtime& runtime = context_.runtime;
  Duration next_pause = context_.options.redial_min;
  while (!task.cancelled()) {
    if (const Result<> dialled = dial(task); dialled) {
      const Instant since = runtime.now();
      converse(task);
      // A node that takes links and breaks them at once is not dialled without end.
      if (runtime.now() - since >= context_.options.redial_max)
        next_pause = context_.options.redial_min;
    } else if (!task.cancelled()) {
      log_failure(dialled.error());
    }
    if (!pause(task, next_pause)) return;
  }
}

Result<> PeerLink::dial(Task& task) {
  const Instant deadline = context_.runtime.now() + context_.options.dial_timeout;
  Welcome welcome;
  auto stream = TRY(dial_peer(task, context_, at_, node_, deadline, welcome));
  session_.reset(new Session{std::move(stream), welcome.from, welcome.link, {}, {}});
  peer_shape_ = welcome.from.shape();
  peer_incarnation_ = welcome.from.incarnation;
  return {};
}

// From on_link(up) to on_link(down).
void PeerLink::converse(Task& task) {
  last_failure_.clear();
  Session& session = *session_;
  const std::string& plain_because = session.stream->plain_because;
  context_.runtime.log().info("peers", "link to node {} at {} is up{}", node_.value, at_.text(),
                              plain_because.empty() ? "" : " without TLS: " + plain_because);
  context_.runtime.spawn(session.scope, name_ + "/writer",
                         [&session](Task& writer) { session.stream->write_queued(writer); });
  if (context_.peers.on_link) context_.peers.on_link(node_, true);
  std::string why = read_until_broken(task, context_.runtime, context_.options, *session.stream,
                                      [this](const Slice& frame) { return on_frame(frame); });
  end_session(task, std::move(why));
  if (context_.peers.on_link) context_.peers.on_link(node_, false);
}

// Errors: kCorrupt: the other side does not keep to the protocol.
Result<> PeerLink::on_frame(const Slice& frame) {
  if (!frame.empty() && frame.view()[0] == static_cast<uint8_t>(PeerKind::kAnswerFollows)) {
    ByteReader in(frame);
    in.u8();
    const auto call = session_->calls.find(in.u64());
    if (!in.done()) return fail(Errc::kCorrupt, "the announcement of a response is malformed");
    if (call != session_->calls.end()) call->second->answer_follows = true;
    return {};
  }
  if (frame.empty() || frame.view()[0] != static_cast<uint8_t>(PeerKind::kAnswer))
    return fail(Errc::kCorrupt, "a frame was received that is not a response");
  const Slice body = frame.sub(1, frame.size() - 1);
  AnswerHead head = TRY(decode_answer_head(body));
  const auto found = session_->calls.find(head.id);
  if (found == session_->calls.end()) return {};  // Given up meanwhile, or a sign of life.
  if (head.outcome)
    found->second->answer = body.sub(head.size, body.size() - head.size);
  else
    found->second->answer = std::unexpected(std::move(head.outcome.error()));
  found->second->settled.set();
  session_->calls.erase(found);
  return {};
}

void PeerLink::end_session(Task& task, std::string why) {
  Session& session = *session_;
  session.stream->close(why);
  session.scope.cancel();
  session.scope.join(task);
  for (auto& [id, call] : session.calls) {
    call->answer = fail(Errc::kClosed, fmt::format("the link to node {} broke", node_.value));
    call->settled.set();
  }
  session_.reset();
  if (!task.cancelled())
    context_.runtime.log().warn("peers", "link to node {} at {} broke: {}", node_.value, at_.text(),
                                why);
}

// Logs each reason once, because we redial many times a second.
void PeerLink::log_failure(const Error& error) {
  std::string text = error.text();
  if (text == last_failure_) return;
  last_failure_ = std::move(text);
  context_.runtime.log().warn("peers", "cannot reach node {} at {}: {}", node_.value, at_.text(),
                              last_failure_);
}

// Doubles up to redial_max; with jitter, so that nodes that lost each other do not dial in step.
Result<> PeerLink::pause(Task& task, Duration& next) {
  const Duration half = next / 2;
  const int64_t jitter = context_.runtime.random().between(0, half.ns);
  next = std::min(next * 2, context_.options.redial_max);
  Instant until = context_.runtime.now() + half + Duration{jitter};
  for (;;) {
    const Result<> woken = pause_over_.wait(task, until);
    if (!woken) return woken.error().code == Errc::kTimedOut ? Result<>() : woken;
    // Back off, or two nodes that break each other's links would spin.
    next = context_.options.redial_min;
    until = std::min(until, context_.runtime.now() + next);
  }
}

void PeerLink::retry_now() { pause_over_.notify_all(); }

bool PeerLink::up() const {
  return session_ != nullptr && !session_->stream->closed() && !scope_.cancelled();
}

std::shared_ptr<const LaneRoute> PeerLink::lane_route() const {
  if (!up() || session_->link == 0) return nullptr;
  return std::make_shared<const LaneRoute>(
      LaneRoute{context_.self, session_->peer, at_, session_->link, is_plain()});
}

ByteCount PeerLink::queued() const { return session_ == nullptr ? 0 : session_->stream->queued(); }

void PeerLink::send(PeerKind kind, Chain parts, Pacing pacing) {
  if (!up()) return;
  const size_t size = chain_size(parts) + 1;
  if (size > session_->stream->frame_size_max()) {
    // The other side would break the link for it.
    context_.runtime.log().error(
        "peers", "a message of {} bytes to node {} was not sent: the limit is {} bytes", size,
        node_.value, session_->stream->frame_size_max());
    return;
  }
  session_->stream->send(kind, std::move(parts), pacing);
}

Result<> PeerLink::await_space(Task& task, ByteCount window) {
  return up() ? session_->stream->await_space(task, window) : Result<>();
}

void PeerLink::drop(std::string why) {
  if (session_ != nullptr) session_->stream->close(std::move(why));
}

void PeerLink::drop_if_foreign() {
  if (session_ == nullptr) return;
  if (std::string why = cluster_mismatch(context_.self, session_->peer); !why.empty())
    drop(std::move(why));
}

void PeerLink::drop_if_forbidden() {
  if (session_ == nullptr) return;
  if (std::string why = context_.forbids(*session_->stream); !why.empty()) drop(std::move(why));
}

Result<PeerLink::CallTicket> PeerLink::begin_call(std::string_view service, Chain body) {
  if (!up()) return fail(Errc::kClosed, fmt::format("no link to node {}", node_.value));
  if (session_->calls.size() >= kPeerCallsMax)
    return fail(Errc::kBusy, fmt::format("the limit of {} concurrent calls to node {} is reached",
                                         kPeerCallsMax, node_.value));
  const uint64_t id = context_.next_call++;
  Chain parts{encode_call_head(id, service)};
  for (Slice& part : body) parts.push_back(std::move(part));
  // Calls are not paced, so one that fills the queue by itself would reset the link.
  const ByteCount most =
      std::min<ByteCount>(context_.options.frame_size_max, context_.options.queue_max);
  if (chain_size(parts) + 1 > most)
    return fail(Errc::kTooLarge, fmt::format("a call of {} bytes exceeds the limit of {} bytes",
                                             chain_size(parts), most));
  if (!session_->stream->send(PeerKind::kCall, std::move(parts)))
    return fail(Errc::kClosed,
                fmt::format("the send queue of the link to node {} was full", node_.value));
  CallTicket ticket{id, std::make_shared<Call>()};
  session_->calls.emplace(id, ticket.call);
  return ticket;
}

void PeerLink::end_call(uint64_t id) {
  if (session_ != nullptr) session_->calls.erase(id);
}

}  // namespace taffrail
