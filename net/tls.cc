#include "net/tls.h"

#include <algorithm>
#include <cstring>

#include "base/check.h"
#include "crypto/tls_session.h"

namespace taffrail {
namespace {

using crypto::TlsSession;

// The input buffer grows while reads fill it, and shrinks after a quiet second.
constexpr size_t kTlsInputMin = 1_KiB;
constexpr size_t kTlsInputMax = 256_KiB;
constexpr Duration kTlsQuiet = 1_s;
// So much is encrypted for one write to the socket, which takes about a hundred microseconds.
constexpr size_t kTlsWriteMax = 12 * TlsSession::kRecordMax;
// A record costs as much as copying some kilobytes, so smaller parts are gathered into one.
constexpr size_t kTlsGatherBelow = 4_KiB;
// A refused peer has so long to read the alert.
constexpr Duration kTlsLinger = 1_s;
// A fatal alert. Kafka's clients recognise it, and report that the listener needs TLS.
constexpr uint8_t kUnexpectedMessage[] = {21, 3, 3, 0, 2, 2, 10};

// Cuts a list of slices into the plain text of records.
class RecordCutter {
 public:
  explicit RecordCutter(std::span<const Slice> parts) : parts_(parts) {
    for (const Slice& part : parts) left_ += part.size();
  }
  size_t left() const { return left_; }

  // Valid until the next call. Long parts are not copied, except to fill a record up.
  ByteView next() {
    const size_t size = std::min(left_, TlsSession::kRecordMax);
    const ByteView first = take(size);
    if (first.size() == size || first.size() >= kTlsGatherBelow) return first;
    if (gathered_.size() < size) gathered_ = Slice::make(size, [](MutableBytes) {});
    uint8_t* into = gathered_.mutable_view().data();
    std::memcpy(into, first.data(), first.size());
    for (size_t done = first.size(); done < size;) {
      const ByteView more = take(size - done);
      std::memcpy(into + done, more.data(), more.size());
      done += more.size();
    }
    return {into, size};
  }

 private:
  ByteView take(size_t size_max) {
    for (; rest_.empty(); parts_ = parts_.subspan(1)) rest_ = parts_.front();
    const ByteView taken = rest_.first(std::min(size_max, rest_.size()));
    rest_ = rest_.subspan(taken.size());
    left_ -= taken.size();
    return taken;
  }

  std::span<const Slice> parts_;
  ByteView rest_;
  size_t left_ = 0;
  Slice gathered_;
};

}  // namespace

TlsConnection::TlsConnection(Runtime& runtime, std::unique_ptr<Connection> plain,
                             crypto::TlsContextPtr context)
    : runtime_(&runtime), plain_(std::move(plain)), context_(std::move(context)) {
  CHECK(context_ != nullptr, "TLS needs a context");
}

TlsConnection::~TlsConnection() = default;

Result<> TlsConnection::accept(Task& task, ByteView first, Instant deadline) {
  if (first.empty()) {
    first = TRY(receive(task, deadline));
  } else {
    input_ = Slice(first);
    first = input_;
  }
  if (first.empty()) return fail(Errc::kClosed, "the peer closed the connection");
  Result<> done = fail(Errc::kRefused, "the client does not use TLS, which this listener requires");
  if (begins_handshake(first)) {
    session_ = TlsSession::server(context_);
    session_->feed(first);
    done = shake_hands(task, deadline);
  } else {
    (void)plain_->write(task, Slice(ByteView(kUnexpectedMessage)), deadline);
  }
  if (done || done.error().code != Errc::kRefused) return done;
  // Closing a socket with unread bytes resets the connection, and the peer may then lose the alert.
  const Instant until = std::min(deadline, runtime_->now() + kTlsLinger);
  resize_input(kTlsInputMin);
  for (size_t drained = 0; drained < 64_KiB;) {
    const Result<size_t> count = plain_->read(task, input_.mutable_view(), until);
    if (!count || *count == 0) break;
    drained += *count;
  }
  return done;
}

Result<> TlsConnection::connect(Task& task, std::string_view host, Instant deadline) {
  session_ = TRY(TlsSession::client(context_, host));
  Result<> done = shake_hands(task, deadline);
  if (!done && done.error().code == Errc::kClosed && !closed_)
    done.error().message =
        "the peer closed the connection during the TLS handshake; it may not use TLS on this port";
  return done;
}

Result<> TlsConnection::shake_hands(Task& task, Instant deadline) {
  for (;;) {
    const Result<bool> done = step(task);
    const Result<> sent = flush(task, deadline);
    if (!done) return std::unexpected(done.error());
    if (!sent) return sent;
    established_ = *done;
    if (established_) return {};
    const ByteView more = TRY(receive(task, deadline));
    if (more.empty())
      return fail(Errc::kClosed, "the peer closed the connection during the TLS handshake");
    session_->feed(more);
  }
}

Result<bool> TlsConnection::step(Task& task) {
  const WallTime now = runtime_->wall_now();
  if (!crypto::secret_ids(*context_).empty()) return session_->handshake(now);
  Result<bool> done = false;
  if (on_computing) on_computing(true);
  runtime_->compute(task, [&] { done = session_->handshake(now); });
  if (on_computing) on_computing(false);
  if (task.cancelled()) return fail(Errc::kCancelled);
  return done;
}

void TlsConnection::resize_input(size_t size) {
  if (input_.size() != size) input_ = Slice::make(size, [](MutableBytes) {});
}

// The peer's next bytes; none at the end of the stream. The session has used all earlier ones.
Result<ByteView> TlsConnection::receive(Task& task, Instant deadline) {
  const size_t growth = std::exchange(input_full_, false) ? 4 : 1;
  resize_input(std::clamp(input_.size() * growth, kTlsInputMin, kTlsInputMax));
  for (;;) {
    const Instant quiet_at =
        input_.size() > kTlsInputMin ? runtime_->now() + kTlsQuiet : Instant::never();
    const Result<size_t> count =
        plain_->read(task, input_.mutable_view(), std::min(deadline, quiet_at));
    if (count) {
      input_full_ = *count == input_.size();
      return input_.view().first(*count);
    }
    if (count.error().code != Errc::kTimedOut || deadline < quiet_at ||
        quiet_at == Instant::never())
      return std::unexpected(count.error());
    resize_input(kTlsInputMin);
  }
}

Result<> TlsConnection::flush(Task& task, Instant deadline) {
  const Slice output = session_->take_output();
  return output.empty() ? Result<>() : plain_->write(task, output, deadline);
}

Result<size_t> TlsConnection::read(Task& task, MutableBytes into, Instant deadline) {
  CHECK(established_ && !into.empty(), "a read follows the handshake, and asks for something");
  for (;;) {
    if (closed_) return fail(Errc::kClosed, "the connection was closed on this side");
    if (task.cancelled()) return fail(Errc::kCancelled);
    const size_t count = TRY(session_->read(into));
    if (count > 0 || session_->ended()) return count;
    const ByteView more = TRY(receive(task, deadline));
    if (more.empty()) return 0;
    session_->feed(more);
  }
}

Result<> TlsConnection::write(Task& task, std::span<const Slice> parts, Instant deadline) {
  CHECK(established_, "a write follows the handshake");
  for (RecordCutter records(parts); records.left() > 0;) {
    const size_t size = std::min(records.left(), kTlsWriteMax + TlsSession::kRecordMax);
    const size_t until = records.left() - std::min(records.left(), kTlsWriteMax);
    session_->reserve_output(size + (size / kTlsGatherBelow + 1) * TlsSession::kRecordOverhead);
    while (records.left() > until) TRY(session_->write(records.next()));
    TRY(flush(task, deadline));
    if (records.left() > 0) runtime_->scheduler().yield(task);
  }
  return {};
}

Result<> TlsConnection::send_file(Task&, File&, uint64_t, uint64_t, Instant) {
  return fail(Errc::kUnsupported, "a file cannot be sent over TLS without reading it");
}

void TlsConnection::announce_end(Task& task) {
  if (!established_ || closed_) return;
  session_->end();
  (void)flush(task, runtime_->now());
}

void TlsConnection::adopt(Runtime& runtime) {
  runtime_ = &runtime;
  plain_ = runtime.net().adopt(std::move(plain_));
}

void TlsConnection::close() {
  closed_ = true;
  plain_->close();
}

Result<std::unique_ptr<Connection>> connect_tls(Task& task, Runtime& runtime,
                                                std::unique_ptr<Connection> plain,
                                                crypto::TlsContextPtr context,
                                                std::string_view host, Instant deadline) {
  auto connection = std::make_unique<TlsConnection>(runtime, std::move(plain), std::move(context));
  TRY(connection->connect(task, host, deadline));
  return connection;
}

}  // namespace taffrail
