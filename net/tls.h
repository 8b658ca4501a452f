// TLS around a Connection. It works above the seam, so simulated runs use real TLS.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "base/result.h"
#include "runtime/runtime.h"

namespace taffrail {

namespace crypto {
class TlsContext;
class TlsSession;
}  // namespace crypto

/// Whether these first bytes of a connection are a TLS client's. No frame of Kafka's protocol or of
/// a link begins like that.
inline bool begins_handshake(ByteView first) { return !first.empty() && first[0] == 0x16; }

/// A Connection that encrypts another one. accept() or connect() must succeed before it is read or
/// written; close() may be called at any time. It cannot send_file().
///
/// Handshakes with certificates run through Runtime::compute(). Those with a shared secret are
/// short, and run on the shard, where clients cannot delay them. A stream that ends without TLS's
/// notice reads as ended, so the protocol above must know where its messages end.
class TlsConnection final : public Connection {
 public:
  TlsConnection(Runtime& runtime, std::unique_ptr<Connection> plain,
                std::shared_ptr<const crypto::TlsContext> context);
  ~TlsConnection() override;

  /// The server's handshake. `first`: the bytes that were already read from the connection, if any.
  /// Errors: as connect_tls().
  Result<> accept(Task& task, ByteView first, Instant deadline);
  /// The client's handshake; see connect_tls(). With a shared secret, `host` is not used.
  Result<> connect(Task& task, std::string_view host, Instant deadline);
  /// Called with true before each computation of the handshake, and with false after it.
  std::function<void(bool computing)> on_computing;
  /// After the handshake, it has what the peer has proved.
  const crypto::TlsSession& session() const { return *session_; }
  /// Sends TLS's notice of an orderly end, if that is possible without waiting for the peer. It
  /// counts as a write.
  void announce_end(Task& task);
  /// After detach(): continues on the shard of `runtime`.
  void adopt(Runtime& runtime);

  /// Errors: also kRefused, if the peer rejects this side after the handshake.
  Result<size_t> read(Task& task, MutableBytes into, Instant deadline = Instant::never()) override;
  Result<> write(Task& task, std::span<const Slice> parts,
                 Instant deadline = Instant::never()) override;
  using Connection::write;
  Result<> send_file(Task&, File&, uint64_t, uint64_t, Instant) override;
  void limit_stalls(Duration most) override { plain_->limit_stalls(most); }
  Instant stalled_since() const override { return plain_->stalled_since(); }
  uint64_t taken_bytes() const override { return plain_->taken_bytes(); }
  void detach() override { plain_->detach(); }
  void close() override;
  Endpoint peer() const override { return plain_->peer(); }
  Endpoint local() const override { return plain_->local(); }

 private:
  Result<> shake_hands(Task& task, Instant deadline);
  Result<bool> step(Task& task);
  Result<ByteView> receive(Task& task, Instant deadline);
  void resize_input(size_t size);
  Result<> flush(Task& task, Instant deadline);

  Runtime* runtime_;
  std::unique_ptr<Connection> plain_;
  std::shared_ptr<const crypto::TlsContext> context_;
  std::unique_ptr<crypto::TlsSession> session_;
  Slice input_;              ///< The session reads from it.
  bool input_full_ = false;  ///< The last read filled it.
  bool established_ = false;
  bool closed_ = false;
};

/// Completes the client's handshake, and verifies the server's chain at Runtime::wall_now(), and
/// that it is valid for `host`. The connection that it returns cannot send_file(). Errors: as
/// Connection::read; kRefused, with the reason, if either side rejects the other or the peer does
/// not speak TLS.
Result<std::unique_ptr<Connection>> connect_tls(Task& task, Runtime& runtime,
                                                std::unique_ptr<Connection> plain,
                                                std::shared_ptr<const crypto::TlsContext> context,
                                                std::string_view host, Instant deadline);

}  // namespace taffrail
