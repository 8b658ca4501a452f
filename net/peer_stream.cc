#include "net/peer_stream.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "crypto/tls_session.h"
#include "net/peer_wire.h"
#include "net/tls.h"

namespace taffrail {

namespace {

constexpr size_t kPeerWriteMax = 1_MiB;
constexpr size_t kGatherMax = 64_KiB;
// An idle link keeps the memory in which it has gathered up to so many bytes.
constexpr size_t kGatherKept = 2_KiB;
// Most reads wait, which yields anyway.
constexpr uint32_t kPeerReadsPerTurn = 8;
constexpr size_t kFrameHeadBytes = 5;
constexpr ByteCount kLargeFrameMax = UINT32_MAX - 1;
// A frame of at most so many pieces travels whole, which saves the receiver a copy.
constexpr ByteCount kWholeUpToPieces = 4;

// Heartbeats and answers depend on no earlier frame of another kind.
bool may_pass(PeerKind kind) {
  return kind == PeerKind::kHeartbeat || kind == PeerKind::kAnswer ||
         kind == PeerKind::kAnswerFollows;
}

}  // namespace

void Outbox::add(PeerKind kind, Chain parts, bool summed) {
  const size_t body = chain_size(parts);
  CHECK(body < UINT32_MAX, "the sender keeps to the size of a frame");
  if (summed) {
    write_summed_head(small_, kind, parts);
    size_ += kFrameSumsBytes;
  } else {
    small_.u32(static_cast<uint32_t>(body + 1));
    small_.u8(static_cast<uint8_t>(kind));
  }
  for (Slice& part : parts) {
    if (part.size() <= kCopyMax) {
      small_.bytes(part);
      if (small_.size() >= kGatherMax) gather();
      continue;
    }
    gather();
    ready_.push_back(std::move(part));
  }
  size_ += kFrameHeadBytes + body;
}

void Outbox::gather() {
  if (small_.size() == 0) return;
  ready_.push_back(Slice(small_.view()));
  if (small_.size() > kGatherKept) small_ = ByteWriter();
  small_.clear();
}

Chain Outbox::take(size_t max) {
  gather();
  Chain taken;
  taken.reserve(std::min(ready_.size(), max / kCopyMax + 1));
  size_t left = max;
  while (!ready_.empty() && left > 0) {
    Slice& first = ready_.front();
    if (first.size() > left) {
      taken.push_back(first.sub(0, left));
      first = first.sub(left, first.size() - left);
      left = 0;
      break;
    }
    left -= first.size();
    taken.push_back(std::move(first));
    ready_.pop_front();
  }
  size_ -= max - left;
  return taken;
}

void Outbox::clear() {
  ready_.clear();
  small_ = ByteWriter();
  size_ = 0;
}

PeerStream::PeerStream(Runtime& runtime, const PeerOptions& options,
                       std::unique_ptr<Connection> socket)
    : runtime_(runtime), options_(options), socket_(std::move(socket)), in_(kGreetingSizeMax) {}

PeerStream::PeerStream(Runtime& runtime, const PeerOptions& options, MovingStream moving)
    : runtime_(runtime),
      options_(options),
      socket_(std::move(moving.socket)),
      secret_id_(std::move(moving.secret_id)),
      in_(std::move(moving.in)),
      in_pieces_(moving.in_pieces),
      summed_(moving.summed) {
  if (auto* tls = dynamic_cast<TlsConnection*>(socket_.get()))
    tls->adopt(runtime);
  else
    socket_ = runtime.net().adopt(std::move(socket_));
}

MovingStream PeerStream::detach() {
  CHECK(!closed_ && accepted_ == 0 && pieces_.empty(), "only a fresh stream moves");
  closed_ = true;
  socket_->detach();
  return {std::move(socket_), std::move(in_), secret_id_, in_pieces_, summed_};
}

TlsConnection& PeerStream::wrap(crypto::TlsContextPtr secret) {
  socket_ = std::make_unique<TlsConnection>(runtime_, std::move(socket_), std::move(secret));
  return static_cast<TlsConnection&>(*socket_);
}

Result<> PeerStream::dial_with(Task& task, crypto::TlsContextPtr secret, Instant deadline) {
  TlsConnection& tls = wrap(std::move(secret));
  TRY(tls.connect(task, {}, deadline));
  secret_id_ = tls.session().secret_id();
  return {};
}

Result<> PeerStream::accept_with(Task& task, crypto::TlsContextPtr secret, Instant deadline) {
  const MutableBytes space = in_.space();
  const ByteView first = space.first(TRY(socket_->read(task, space, deadline)));
  if (first.empty()) return fail(Errc::kClosed, "the peer closed the connection");
  if (!begins_handshake(first)) {
    in_.filled(first.size());
    return {};
  }
  TlsConnection& tls = wrap(std::move(secret));
  TRY(tls.accept(task, first, deadline));
  secret_id_ = tls.session().secret_id();
  return {};
}

Result<Slice> PeerStream::read(Task& task, Instant deadline) {
  for (;;) {
    if (closed_) return fail(Errc::kClosed, why_);
    Result<std::optional<Slice>> frame = next_frame();
    if (!frame) return fail(Errc::kCorrupt, std::move(frame.error().message));
    if (*frame) return std::move(**frame);
    // A peer that sends without end must not keep the loop to itself.
    if (++reads_ % kPeerReadsPerTurn == 0) runtime_.scheduler().yield(task);
    const size_t count = TRY(socket_->read(task, in_.space(), deadline));
    if (count == 0) return fail(Errc::kClosed, "the peer closed the connection");
    in_.filled(count);
    received_ += count;
  }
}

Result<std::optional<Slice>> PeerStream::next_frame() {
  for (;;) {
    std::optional<Slice> frame = TRY(summed_ ? next_verified() : in_.next());
    if (!frame || !in_pieces_ || frame->empty() ||
        frame->view()[0] != static_cast<uint8_t>(PeerKind::kPiece))
      return frame;
    frame = TRY(add_piece(frame->sub(1, frame->size() - 1)));
    if (frame) return frame;
  }
}

// I-N2: no byte of a frame is used before its checksum has matched.
Result<std::optional<Slice>> PeerStream::next_verified() {
  if (in_.pending() < kFrameSumsBytes) return std::nullopt;
  if (has_intact_length(in_.peek())) {
    const std::optional<Slice> frame = TRY(in_.next());
    if (!frame) return std::nullopt;
    if (has_intact_body(*frame))
      return frame->sub(kFrameSumsBytes, frame->size() - kFrameSumsBytes);
  }
  if (options_.damaged != nullptr) ++*options_.damaged;
  return fail(Errc::kCorrupt, "a message was damaged in transit: its checksum does not match");
}

// Returns the large frame if this piece completes it. Memory follows what has arrived, not the
// length that the first piece announces.
Result<std::optional<Slice>> PeerStream::add_piece(Slice piece) {
  if (pieces_missing_ == 0) {
    ByteReader in(piece);
    pieces_missing_ = in.u32();
    if (!in.ok() || pieces_missing_ > kLargeFrameMax)
      return fail(Errc::kCorrupt, "the length of a large message is missing or too large");
    piece = piece.sub(piece.size() - in.left(), in.left());
  }
  if (piece.empty() || piece.size() > pieces_missing_)
    return fail(Errc::kCorrupt, "a piece extends beyond its frame");
  pieces_missing_ -= piece.size();
  pieces_.push_back(std::move(piece));
  if (pieces_missing_ > 0) return std::nullopt;
  const Chain all = std::exchange(pieces_, {});
  return Slice::make(chain_size(all), [&](MutableBytes into) {
    auto at = into.begin();
    for (const Slice& one : all) at = std::ranges::copy(one.view(), at).out;
  });
}

void PeerStream::trust(bool other_takes_pieces, bool summed) {
  // TLS authenticates every byte.
  summed_ = summed && secret_id_.empty();
  in_.set_frame_size_max(options_.frame_size_max + (summed_ ? kFrameSumsBytes : 0));
  in_pieces_ = other_takes_pieces && options_.piece_bytes > 0;
}

ByteCount PeerStream::frame_size_max() const {
  return in_pieces_ ? kLargeFrameMax : options_.frame_size_max;
}

Result<> PeerStream::write(Task& task, const Slice& bytes, Instant deadline) {
  return socket_->write(task, bytes, deadline);
}

Result<> PeerStream::write_frame(Task& task, PeerKind kind, Chain parts, Instant deadline) {
  Outbox frame;
  frame.add(kind, std::move(parts), summed_);
  return socket_->write(task, frame.take(frame.size()), deadline);
}

bool PeerStream::send(PeerKind kind, Chain parts, Pacing pacing) {
  if (closed_) return false;
  const ByteCount body = chain_size(parts);
  if (pacing == Pacing::kNone && queued_unpaced() + body > options_.queue_max) {
    close(fmt::format("{} bytes are queued, and the peer does not read them", queued()));
    return false;
  }
  to_write_.notify_one();
  const bool large = in_pieces_ && body > options_.piece_bytes * kWholeUpToPieces;
  if (!large_.empty() && !large && pacing == Pacing::kNone && may_pass(kind)) {
    passing_.add(kind, std::move(parts), summed_);
    return true;
  }
  // Each piece of a large frame has its own checksums.
  const bool summed = summed_ && !large;
  const Span span{accepted_, accepted_ + kFrameHeadBytes + (summed ? kFrameSumsBytes : 0) + body};
  accepted_ = span.end;
  if (large) large_.emplace_back().begin = span.begin;
  (large ? large_.back().rest : out_).add(kind, std::move(parts), summed);
  if (pacing == Pacing::kPaced) {
    paced_.push_back(span);
    paced_bytes_ += span.end - span.begin;
  }
  return true;
}

ByteCount PeerStream::queued() const {
  return closed_ ? 0 : accepted_ - flow_->written + passing_.size();
}

ByteCount PeerStream::queued_unpaced() const {
  if (paced_.empty()) return queued();
  const ByteCount gone = flow_->written - std::min(flow_->written, paced_.front().begin);
  return queued() - (paced_bytes_ - gone);
}

Result<> PeerStream::await_space(Task& task, ByteCount window) {
  if (accepted_ - flow_->written <= window) return {};
  const uint64_t position = accepted_ - window;
  const std::shared_ptr<Flow> flow = flow_;
  while (!flow->closed && flow->written < position) TRY(flow->moved.wait(task));
  return {};
}

// The bytes of the next write, and by how much they move the position.
std::pair<Chain, ByteCount> PeerStream::next_write() {
  if (large_.empty() || large_.front().begin > flow_->written) {
    const uint64_t end = large_.empty() ? accepted_ : large_.front().begin;
    const ByteCount bytes = std::min<ByteCount>(kPeerWriteMax, end - flow_->written);
    return {out_.take(bytes), bytes};
  }
  Outbox& rest = large_.front().rest;
  const ByteCount bytes = std::min(options_.piece_bytes, rest.size());
  passing_.add(PeerKind::kPiece, rest.take(bytes), summed_);
  if (rest.size() == 0) large_.pop_front();
  return {passing_.take(passing_.size()), bytes};
}

void PeerStream::advance(ByteCount bytes) {
  flow_->written += bytes;
  for (; !paced_.empty() && paced_.front().end <= flow_->written; paced_.pop_front())
    paced_bytes_ -= paced_.front().end - paced_.front().begin;
  flow_->moved.notify_all();
}

void PeerStream::write_queued(Task& task) {
  socket_->limit_stalls(options_.stall_max);
  while (!closed_) {
    if (flow_->written == accepted_) {
      if (!to_write_.wait(task)) return;
      continue;
    }
    const auto [chain, bytes] = next_write();
    const Result<> written = socket_->write(task, chain);
    if (written) {
      advance(bytes);
      continue;
    }
    const bool stalled = written.error().code == Errc::kTimedOut;
    return close(stalled
                     ? fmt::format("the peer has read nothing for {} ms", options_.stall_max.ms())
                     : written.error().text());
  }
}

void PeerStream::close(std::string why) {
  if (closed_) return;
  closed_ = true;
  why_ = std::move(why);
  out_.clear();
  large_.clear();
  passing_.clear();
  pieces_.clear();
  flow_->closed = true;
  flow_->moved.notify_all();
  socket_->close();
  to_write_.notify_all();
}

}  // namespace taffrail
