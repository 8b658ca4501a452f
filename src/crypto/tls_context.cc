#include "crypto/tls_context.h"

#include <fmt/core.h>
#include <openssl/ssl.h>

#include "base/bytes.h"
#include "base/check.h"
#include "crypto/digest.h"
#include "crypto/tls_state.h"
#include "crypto/x509.h"

namespace taffrail::crypto {
namespace {

constexpr size_t kSecretSizeMin = 32;
// AES-128 is the fastest of these on servers, and X25519 the fastest key exchange.
constexpr const char* kSuites13 =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* kSuites12 = "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr const char* kGroups = "X25519:P-256:P-384:P-521";

bool has_suite(SSL_CTX* ssl, std::string_view name) {
  const STACK_OF(SSL_CIPHER)* suites = SSL_CTX_get_ciphers(ssl);
  for (int i = 0; i < sk_SSL_CIPHER_num(suites); ++i) {
    const char* known = SSL_CIPHER_standard_name(sk_SSL_CIPHER_value(suites, i));
    if (known != nullptr && name == known) return true;
  }
  return false;
}

// As in Java, a version for which no suite is listed is not spoken.
Result<> choose_versions_and_suites(SSL_CTX* ssl, const TlsOptions& options) {
  std::string suites12 = options.cipher_suites.empty() ? kSuites12 : "";
  std::string suites13 = options.cipher_suites.empty() ? kSuites13 : "";
  for (const std::string& name : options.cipher_suites) {
    const bool is_old = name.contains("_WITH_");
    std::string& list = is_old ? suites12 : suites13;
    if (!list.empty()) list += ':';
    list += is_old ? OPENSSL_cipher_name(name.c_str()) : name;
  }
  // A list that OpenSSL refuses leaves a suite missing, which is reported by its name below.
  SSL_CTX_set_ciphersuites(ssl, suites13.c_str());
  if (!suites12.empty()) SSL_CTX_set_cipher_list(ssl, (suites12 + ":!aNULL:!eNULL").c_str());
  for (const std::string& name : options.cipher_suites)
    if (!has_suite(ssl, name))
      return fail(Errc::kInvalid, fmt::format("the cipher suite {} is not supported", name));
  const bool speaks12 = options.tls_1_2 && !suites12.empty();
  const bool speaks13 = options.tls_1_3 && !suites13.empty();
  if (!speaks12 && !speaks13)
    return fail(Errc::kInvalid, "no enabled version of TLS has an enabled cipher suite");
  if (SSL_CTX_set_min_proto_version(ssl, speaks12 ? TLS1_2_VERSION : TLS1_3_VERSION) != 1 ||
      SSL_CTX_set_max_proto_version(ssl, speaks13 ? TLS1_3_VERSION : TLS1_2_VERSION) != 1 ||
      SSL_CTX_set1_groups_list(ssl, kGroups) != 1)
    return openssl_failure("TLS cannot be set up");
  return {};
}

// Our own chain may be signed with SHA-1, as in Java. That admits nobody, and peers judge it.
int judge_strength(const SSL* session, const SSL_CTX* context, int subject, int bits, int nid,
                   void* other, void* usual) {
  if (subject == SSL_SECOP_CA_MD) return 1;
  return reinterpret_cast<decltype(&judge_strength)>(usual)(session, context, subject, bits, nid,
                                                            other, nullptr);
}

Result<> present(SSL_CTX* ssl, const KeyPair& own) {
  const std::vector<Certificate> chain = TRY(certificates_from_pem(own.chain_pem));
  const PrivateKey key = TRY(key_from_pem(own.key_pem));
  if (X509_check_private_key(chain.front().get(), key.get()) != 1)
    return fail(Errc::kInvalid, "the private key does not belong to the certificate");
  if (SSL_CTX_use_certificate(ssl, chain.front().get()) != 1 ||
      SSL_CTX_use_PrivateKey(ssl, key.get()) != 1)
    return openssl_failure("the certificate cannot be used");
  for (size_t i = 1; i < chain.size(); ++i)
    if (SSL_CTX_add1_chain_cert(ssl, chain[i].get()) != 1)
      return openssl_failure(fmt::format("certificate {} of the chain cannot be used", i + 1));
  return {};
}

// A server names its authorities, so that a client with several certificates can choose.
Result<> trust(SSL_CTX* ssl, std::string_view pem, bool names_them) {
  const std::vector<Certificate> authorities = TRY(certificates_from_pem(pem));
  for (const Certificate& authority : authorities)
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), authority.get()) != 1 ||
        (names_them && SSL_CTX_add_client_CA(ssl, authority.get()) != 1))
      return openssl_failure("a trusted certificate cannot be used");
  // As in Java, every trusted certificate ends a chain, whether or not it is a root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ssl), X509_V_FLAG_PARTIAL_CHAIN);
  return {};
}

Result<std::shared_ptr<TlsContext>> make_context(const UseLibrary& use, const TlsOptions& options) {
  auto context = std::make_shared<TlsContext>(use.library());
  SSL_CTX* ssl = context->ssl;
  // Keys of at least 112 bits of strength, whatever the default of this build of OpenSSL is.
  SSL_CTX_set_security_level(ssl, 2);
  SSL_CTX_set0_security_ex_data(ssl, reinterpret_cast<void*>(SSL_CTX_get_security_callback(ssl)));
  SSL_CTX_set_security_callback(ssl, judge_strength);
  // Tickets hold the time of day, so the same seed would not give the same handshake.
  SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                               SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_num_tickets(ssl, 0);
  SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_dh_auto(ssl, 1);
  TRY(choose_versions_and_suites(ssl, options));
  if (options.own) TRY(present(ssl, *options.own));
  return context;
}

}  // namespace

TlsContext::TlsContext(std::shared_ptr<Library> its_library)
    : library(std::move(its_library)),
      ssl(SSL_CTX_new_ex(library->context(), nullptr, TLS_method())),
      buffers(make_buffer_method()) {
  CHECK(ssl != nullptr && buffers != nullptr, "OpenSSL makes a TLS context");
}

TlsContext::~TlsContext() {
  SSL_CTX_free(ssl);
  BIO_meth_free(buffers);
}

Result<TlsContextPtr> make_server_context(Entropy& entropy, const TlsOptions& options) {
  if (!options.own) return fail(Errc::kInvalid, "a server needs a certificate and its key");
  const UseLibrary use(entropy);
  const std::shared_ptr<TlsContext> context = TRY(make_context(use, options));
  if (options.client_auth == ClientAuth::kNone) return context;
  if (options.trusted_pem.empty())
    return fail(Errc::kInvalid, "client certificates are wanted, but no authority is trusted");
  TRY(trust(context->ssl, options.trusted_pem, /*names_them=*/true));
  const bool required = options.client_auth == ClientAuth::kRequired;
  SSL_CTX_set_verify(context->ssl,
                     SSL_VERIFY_PEER | (required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), nullptr);
  return context;
}

Result<TlsContextPtr> make_client_context(Entropy& entropy, const TlsOptions& options) {
  if (options.trusted_pem.empty())
    return fail(Errc::kInvalid, "no authority is trusted, so no server could be verified");
  const UseLibrary use(entropy);
  const std::shared_ptr<TlsContext> context = TRY(make_context(use, options));
  TRY(trust(context->ssl, options.trusted_pem, /*names_them=*/false));
  context->verify_host = options.verify_host;
  return context;
}

Result<TlsContextPtr> make_secret_context(Entropy& entropy,
                                          const std::vector<std::string>& secrets) {
  if (secrets.empty()) return fail(Errc::kInvalid, "there is no secret");
  const UseLibrary use(entropy);
  const std::shared_ptr<TlsContext> context =
      TRY(make_context(use, {.tls_1_2 = false, .cipher_suites = {"TLS_AES_128_GCM_SHA256"}}));
  for (const std::string& secret : secrets) {
    if (secret.size() < kSecretSizeMin)
      return fail(Errc::kInvalid, fmt::format("a secret has {} bytes, but at least {} are needed",
                                              secret.size(), kSecretSizeMin));
    const std::string id = hmac(Hash::kSha256, secret, "taffrail link id").substr(0, 16);
    context->secrets.push_back(
        {to_hex(as_bytes(id)), hmac(Hash::kSha256, secret, "taffrail link key")});
  }
  return context;
}

std::vector<std::string> secret_ids(const TlsContext& context) {
  std::vector<std::string> ids;
  for (const TlsContext::Secret& secret : context.secrets) ids.push_back(secret.id);
  return ids;
}

}  // namespace taffrail::crypto
