#include "crypto/tls_session.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstring>

#include "base/check.h"
#include "crypto/tls_state.h"
#include "crypto/x509.h"

namespace taffrail::crypto {

struct TlsSession::State {
  TlsContextPtr context;
  Owned<SSL, SSL_free> ssl = nullptr;
  ByteView input = {};
  bool starved = false;  // OpenSSL's last call asked for bytes that were not there.
  Slice output = {};
  size_t output_size = 0;
  uint64_t plain_bytes = 0;  // Read and written.
  uint64_t key_updates = 0;  // By the peer.
  bool ended = false;
  std::optional<Error> failure = {};  // OpenSSL must not be called again after one.
  std::optional<CertificateInfo> peer = {};
  std::string secret_id = {};

  // A key update costs the peer 27 bytes, and us as much as decrypting a whole record.
  bool is_flooded() const { return key_updates > 64 + plain_bytes / kRecordMax; }
  void reserve(size_t size);
  Result<> refuse_handshake() const;
  Result<> finish_handshake();
  std::unexpected<Error> break_off();
};

namespace {

// Reading produces an alert for each attempt to renegotiate. Only a write sends these.
constexpr size_t kUnsentMax = 4096;
// Bounds the time of one read, however small the peer's records are.
constexpr size_t kRecordsPerRead = 64;

TlsSession::State& state_of(BIO* bio) {
  return *static_cast<TlsSession::State*>(BIO_get_data(bio));
}
TlsSession::State& state_of(SSL* ssl) { return state_of(SSL_get_rbio(ssl)); }

int read_buffer(BIO* bio, char* into, size_t size, size_t* count) {
  TlsSession::State& state = state_of(bio);
  BIO_clear_retry_flags(bio);
  if (state.is_flooded()) return 0;
  *count = std::min(size, state.input.size());
  if (*count == 0) {
    state.starved = true;
    BIO_set_retry_read(bio);
    return 0;
  }
  std::memcpy(into, state.input.data(), *count);
  state.input = state.input.subspan(*count);
  return 1;
}

int write_buffer(BIO* bio, const char* bytes, size_t size, size_t* count) {
  TlsSession::State& state = state_of(bio);
  state.reserve(size);
  if (size > 0) std::memcpy(state.output.mutable_view().data() + state.output_size, bytes, size);
  state.output_size += size;
  *count = size;
  return 1;
}

long control_buffer(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

void count_key_update(int sent, int, int type, const void* message, size_t size, SSL* ssl, void*) {
  if (sent == 0 && type == SSL3_RT_HANDSHAKE && size > 0 &&
      *static_cast<const uint8_t*>(message) == SSL3_MT_KEY_UPDATE)
    ++state_of(ssl).key_updates;
}

// OpenSSL takes a pre-shared key in the form of a session. Null if there is no memory.
SSL_SESSION* session_with(SSL* ssl, const TlsContext::Secret& secret) {
  constexpr unsigned char kAes128GcmSha256[] = {0x13, 0x01};
  Owned<SSL_SESSION, SSL_SESSION_free> session(SSL_SESSION_new());
  if (session == nullptr ||
      SSL_SESSION_set1_master_key(session.get(), as_bytes(secret.key).data(), secret.key.size()) !=
          1 ||
      SSL_SESSION_set_cipher(session.get(), SSL_CIPHER_find(ssl, kAes128GcmSha256)) != 1 ||
      SSL_SESSION_set_protocol_version(session.get(), TLS1_3_VERSION) != 1)
    return nullptr;
  state_of(ssl).secret_id = secret.id;
  return session.release();
}

int offer_secret(SSL* ssl, const EVP_MD*, const unsigned char** id, size_t* id_size,
                 SSL_SESSION** session) {
  const TlsContext::Secret& secret = state_of(ssl).context->secrets.front();
  *id = as_bytes(secret.id).data();
  *id_size = secret.id.size();
  *session = session_with(ssl, secret);
  return *session != nullptr;
}

// Without a session the handshake fails, because a node has no certificate for links.
int find_secret(SSL* ssl, const unsigned char* id, size_t id_size, SSL_SESSION** session) {
  *session = nullptr;
  for (const TlsContext::Secret& secret : state_of(ssl).context->secrets) {
    if (secret.id != as_text(ByteView(id, id_size))) continue;
    *session = session_with(ssl, secret);
    return *session != nullptr;
  }
  return 1;
}

// The alert that the peer sent, if that is the oldest error in OpenSSL's queue.
std::optional<std::string> alert_received() {
  const unsigned long error = ERR_peek_error();
  const int alert = ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET;
  if (ERR_GET_LIB(error) != ERR_LIB_SSL || alert < 0 || alert > 255) return std::nullopt;
  if (alert == SSL_AD_CERTIFICATE_REQUIRED) return "a client certificate is required";
  return SSL_alert_desc_string_long(alert);
}

}  // namespace

BIO_METHOD* make_buffer_method() {
  BIO_METHOD* method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "buffers");
  if (method == nullptr) return nullptr;
  BIO_meth_set_read_ex(method, read_buffer);
  BIO_meth_set_write_ex(method, write_buffer);
  BIO_meth_set_ctrl(method, control_buffer);
  return method;
}

void TlsSession::State::reserve(size_t size) {
  if (size <= output.size() - output_size) return;
  const Slice old = std::move(output);
  output = Slice::make(2 * output_size + size, [&](MutableBytes fresh) {
    if (output_size > 0) std::memcpy(fresh.data(), old.data(), output_size);
  });
}

Result<> TlsSession::State::refuse_handshake() const {
  const std::optional<std::string> alert = alert_received();
  if (!context->secrets.empty() && SSL_is_server(ssl.get()) == 1)
    return fail(Errc::kRefused,
                "the peer did not prove that it has this node's secret (internal.secret_file)");
  if (!context->secrets.empty())
    return fail(
        Errc::kRefused,
        alert ? "the peer does not accept this node's secret (internal.secret_file)"
              : "the peer did not prove that it has this node's secret (internal.secret_file)");
  if (alert) return fail(Errc::kRefused, "the peer refused the TLS handshake: " + *alert);
  const long verdict = SSL_get_verify_result(ssl.get());
  for (const long code :
       {X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE,
        X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN})
    if (verdict == code)
      return fail(
          Errc::kRefused, Cause::kUnknownAuthority,
          fmt::format(
              "the peer's certificate is not accepted: no trusted authority has signed it ({})",
              X509_verify_cert_error_string(verdict)));
  if (verdict != X509_V_OK)
    return fail(Errc::kRefused, Cause::kBadCertificate,
                fmt::format("the peer's certificate is not accepted: {}",
                            X509_verify_cert_error_string(verdict)));
  if (ERR_GET_REASON(ERR_peek_error()) == SSL_R_WRONG_VERSION_NUMBER)
    return fail(Errc::kRefused, "the peer does not use TLS");
  return fail(Errc::kRefused, "the TLS handshake failed: " + take_openssl_error());
}

Result<> TlsSession::State::finish_handshake() {
  if (!context->secrets.empty()) {
    // OpenSSL reports a handshake with a pre-shared key as a resumed session.
    if (SSL_session_reused(ssl.get()) != 1) return refuse_handshake();
    return {};
  }
  STACK_OF(X509)* chain = SSL_get0_verified_chain(ssl.get());
  if (SSL_get0_peer_certificate(ssl.get()) == nullptr) chain = nullptr;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    Result<CertificateInfo> info = describe(*sk_X509_value(chain, i));
    if (!info) return fail(Errc::kRefused, std::move(info.error().message));
    if (i == 0) peer = *info;
    peer->not_after = std::min(peer->not_after, info->not_after);
  }
  if (!peer && SSL_is_server(ssl.get()) != 1)
    return fail(Errc::kRefused, "the server presented no certificate");
  return {};
}

// After a failed read or write. In TLS 1.3 a client learns only here that the server has refused
// its certificate.
std::unexpected<Error> TlsSession::State::break_off() {
  const std::optional<std::string> alert = alert_received();
  std::string reason = take_openssl_error();
  if (is_flooded()) reason = "the peer updates its keys too often";
  failure = alert ? Error{Errc::kRefused, "the peer refused the TLS connection: " + *alert}
                  : Error{Errc::kClosed, "the TLS connection broke: " + reason};
  return std::unexpected(*failure);
}

TlsSession::TlsSession(TlsContextPtr context) : state_(new State{.context = std::move(context)}) {
  state_->ssl.reset(SSL_new(state_->context->ssl));
  BIO* bio = BIO_new(state_->context->buffers);
  CHECK(state_->ssl != nullptr && bio != nullptr, "OpenSSL makes a session");
  BIO_set_data(bio, state_.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(state_->ssl.get(), bio, bio);
  SSL_set_msg_callback(state_->ssl.get(), count_key_update);
}

TlsSession::~TlsSession() = default;

Result<std::unique_ptr<TlsSession>> TlsSession::client(TlsContextPtr context,
                                                       std::string_view host) {
  const UseLibrary use(context->library);
  std::unique_ptr<TlsSession> session(new TlsSession(context));
  SSL* ssl = session->state_->ssl.get();
  SSL_set_connect_state(ssl);
  // With a secret no authority is trusted, so a peer that presents a certificate is refused.
  SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
  if (!context->secrets.empty()) {
    SSL_set_psk_use_session_callback(ssl, offer_secret);
    return session;
  }
  std::string name(host);
  if (name.ends_with('.')) name.pop_back();
  const Owned<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(name.c_str()));
  X509_VERIFY_PARAM* checks = SSL_get0_param(ssl);
  X509_VERIFY_PARAM_set_hostflags(checks, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  // For OpenSSL an empty name turns the check off, and a leading dot matches every subdomain.
  bool valid = !name.empty() && !name.starts_with('.') && !name.contains('\0');
  if (valid && address == nullptr)
    valid =
        SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data()) == 1;
  if (valid && context->verify_host)
    valid = (address != nullptr ? X509_VERIFY_PARAM_set1_ip_asc(checks, name.c_str())
                                : X509_VERIFY_PARAM_set1_host(checks, name.c_str(), 0)) == 1;
  if (!valid) return fail(Errc::kInvalid, fmt::format("\"{}\" is not a valid host for TLS", host));
  return session;
}

std::unique_ptr<TlsSession> TlsSession::server(TlsContextPtr context) {
  const UseLibrary use(context->library);
  std::unique_ptr<TlsSession> session(new TlsSession(context));
  SSL* ssl = session->state_->ssl.get();
  SSL_set_accept_state(ssl);
  if (!context->secrets.empty()) SSL_set_psk_find_session_callback(ssl, find_secret);
  return session;
}

void TlsSession::feed(ByteView bytes) {
  CHECK(state_->input.empty(), "a session is fed when it has asked for more");
  state_->input = bytes;
}

void TlsSession::reserve_output(size_t size) { state_->reserve(size); }

Slice TlsSession::take_output() {
  const Slice all = std::move(state_->output);
  const size_t size = std::exchange(state_->output_size, 0);
  return size == 0 ? Slice() : all.sub(0, size);
}

Result<bool> TlsSession::handshake(WallTime now) {
  State& state = *state_;
  if (state.failure) return std::unexpected(*state.failure);
  const UseLibrary use(state.context->library);
  X509_VERIFY_PARAM* checks = SSL_get0_param(state.ssl.get());
  X509_VERIFY_PARAM_set_time(checks, now.ms / 1000);
  state.starved = false;
  const bool done = SSL_do_handshake(state.ssl.get()) == 1;
  if (!done && state.starved) return false;
  const Result<> outcome = done ? state.finish_handshake() : state.refuse_handshake();
  if (outcome) return true;
  state.failure = outcome.error();
  return std::unexpected(*state.failure);
}

Result<size_t> TlsSession::read(MutableBytes into) {
  State& state = *state_;
  if (state.failure) return std::unexpected(*state.failure);
  SSL* ssl = state.ssl.get();
  size_t total = 0;
  for (size_t records = 0; records < kRecordsPerRead && total < into.size(); ++records) {
    if (state.ended || (state.input.empty() && SSL_pending(ssl) == 0)) break;
    size_t count = 0;
    state.starved = false;
    if (SSL_read_ex(ssl, into.data() + total, into.size() - total, &count) == 1) {
      total += count;
      state.plain_bytes += count;
    } else if (state.starved) {
      break;
    } else if (SSL_get_error(ssl, 0) == SSL_ERROR_ZERO_RETURN) {
      state.ended = true;
    } else if (const std::unexpected<Error> broken = state.break_off(); total == 0) {
      return broken;
    } else {
      break;  // The bytes before the failure are authentic. The next call reports it.
    }
  }
  if (state.output_size > kUnsentMax && !state.failure) {
    state.failure = Error{Errc::kClosed, "the peer keeps trying to renegotiate TLS"};
    return std::unexpected(*state.failure);
  }
  return total;
}

bool TlsSession::ended() const { return state_->ended; }

Result<> TlsSession::write(ByteView plain) {
  State& state = *state_;
  if (state.failure) return fail(Errc::kClosed, state.failure->message);
  state.plain_bytes += plain.size();
  size_t count = 0;
  if (plain.empty() || SSL_write_ex(state.ssl.get(), plain.data(), plain.size(), &count) == 1)
    return {};
  return fail(Errc::kClosed, state.break_off().error().message);
}

void TlsSession::end() {
  if (!state_->failure) SSL_shutdown(state_->ssl.get());
  ERR_clear_error();
}

const std::optional<CertificateInfo>& TlsSession::peer_certificate() const { return state_->peer; }
const std::string& TlsSession::secret_id() const { return state_->secret_id; }

}  // namespace taffrail::crypto
