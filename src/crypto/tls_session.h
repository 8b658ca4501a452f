// One end of a TLS connection, without I/O: its owner feeds it the peer's bytes, and sends what it
// produces. No function waits. One thread at a time may use it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "crypto/tls_context.h"

namespace taffrail::crypto {

class TlsSession {
 public:
  /// The most bytes of plain text in one record, and the most that encryption adds to them.
  static constexpr size_t kRecordMax = 16 * 1024;
  static constexpr size_t kRecordOverhead = 96;

  /// `host`: the name or address that the server's certificate must have. Errors: kInvalid.
  static Result<std::unique_ptr<TlsSession>> client(TlsContextPtr context, std::string_view host);
  static std::unique_ptr<TlsSession> server(TlsContextPtr context);
  ~TlsSession();

  /// The peer's next bytes, which are not copied. They must stay valid until handshake() or read()
  /// has asked for more.
  void feed(ByteView bytes);
  /// Makes space for so many more bytes of output in one buffer.
  void reserve_output(size_t size);
  /// The bytes that are to be sent, which may be none. A failed call may have left an alert.
  Slice take_output();

  /// Continues the handshake, and verifies certificates at `now`. It may take milliseconds. False:
  /// it needs more bytes. Errors: kRefused, with the reason.
  Result<bool> handshake(WallTime now);
  /// Decrypts what was fed and fits, up to 64 records. Zero: it needs more bytes, or the peer has
  /// ended(). Errors: kRefused if the peer sent an alert; kClosed for bytes that are not authentic.
  Result<size_t> read(MutableBytes into);
  bool ended() const;
  /// Encrypts all of `plain` into the output. Errors: kClosed.
  Result<> write(ByteView plain);
  /// Adds the notice of an orderly end to the output.
  void end();

  /// After the handshake: the peer's verified certificate, if it sent one. `not_after` is the
  /// earliest of its chain.
  const std::optional<CertificateInfo>& peer_certificate() const;
  /// After the handshake: the secret that both ends have proved, as in secret_ids(); or empty.
  const std::string& secret_id() const;

  struct State;

 private:
  explicit TlsSession(TlsContextPtr context);
  std::unique_ptr<State> state_;
};

}  // namespace taffrail::crypto
