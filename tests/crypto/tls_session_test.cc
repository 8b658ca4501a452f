// Goal: a session accepts exactly the peers that its context trusts, and the same seed gives the
// same bytes. Method: two sessions hand their output to each other in memory.
#include "crypto/tls_session.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include "crypto/library.h"

namespace taffrail::crypto {
namespace {

using testing::HasSubstr;

constexpr WallTime kNow{1'800'000'000'000};
constexpr WallTime kEnd{kNow.ms + 86'400'000};

struct Sessions : testing::Test {
  static NewCertificate named(std::string name, std::vector<std::string> hosts = {}) {
    return {std::move(name), std::move(hosts), kNow, kEnd};
  }
  TlsContextPtr server_with(TlsOptions options = {}) {
    options.own = node;
    return make_server_context(entropy, options).value();
  }
  TlsContextPtr client_with(TlsOptions options = {}) {
    if (options.trusted_pem.empty()) options.trusted_pem = authority.chain_pem;
    return make_client_context(entropy, options).value();
  }
  TlsContextPtr with_secrets(std::string_view letters) {
    std::vector<std::string> secrets;
    for (const char letter : letters) secrets.emplace_back(32, letter);
    return make_secret_context(entropy, secrets).value();
  }
  void pass(TlsSession& from, TlsSession& to) {
    in_flight.push_back(from.take_output());
    wire += as_text(in_flight.back());
    if (!in_flight.back().empty()) to.feed(in_flight.back());
  }
  /// "ok", or the first failure and the side that reports it.
  std::string shake(TlsContextPtr dials, TlsContextPtr accepts, std::string_view host = "tf-1",
                    WallTime now = kNow) {
    client = TlsSession::client(std::move(dials), host).value();
    server = TlsSession::server(std::move(accepts));
    for (int round = 0; round < 4; ++round) {
      const Result<bool> here = client->handshake(now);
      if (!here) return "client: " + here.error().message;
      pass(*client, *server);
      const Result<bool> there = server->handshake(now);
      pass(*server, *client);
      if (!there) return "server: " + there.error().message;
      if (*here && *there) return "ok";
    }
    return "no end";
  }

  SeededEntropy entropy{1};
  KeyPair authority = make_authority(entropy, named("authority")).value();
  KeyPair node = issue_certificate(entropy, authority, named("node", {"tf-1", "10.0.0.1"})).value();
  std::vector<Slice> in_flight;
  std::string wire;
  std::unique_ptr<TlsSession> client;
  std::unique_ptr<TlsSession> server;
};

TEST_F(Sessions, CarryBytesInBothVersionsAndRefuseChangedOnes) {
  for (const bool newest : {true, false}) {
    ASSERT_EQ(shake(client_with({.tls_1_3 = newest}), server_with()), "ok");
    const std::string text = std::string(40'000, 'x') + "a secret record";
    ASSERT_TRUE(client->write(as_bytes(text)));
    pass(*client, *server);
    std::vector<uint8_t> into(50'000);
    EXPECT_EQ(as_text(ByteView(into).first(server->read(into).value())), text);
    EXPECT_FALSE(wire.contains("a secret record"));
    ASSERT_TRUE(client->write(as_bytes("more")));
    pass(*client, *server);
    in_flight.back().mutable_view().back() ^= 1;
    EXPECT_EQ(server->read(into).error().code, Errc::kClosed);
  }
}

TEST_F(Sessions, APeerMayUpdateItsKeysButNotWithoutEnd) {
  const Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_client_method()));
  const Owned<SSL, SSL_free> peer(SSL_new(context.get()));
  SSL_set_bio(peer.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  server = TlsSession::server(server_with());
  std::vector<uint8_t> sent(64_KiB);
  const auto deliver = [&] {
    const int count =
        BIO_read(SSL_get_wbio(peer.get()), sent.data(), static_cast<int>(sent.size()));
    server->feed(ByteView(sent).first(static_cast<size_t>(count)));
  };
  for (const bool last : {false, true}) {
    SSL_connect(peer.get());
    deliver();
    ASSERT_EQ(server->handshake(kNow).value(), last);
    const Slice reply = server->take_output();
    BIO_write(SSL_get_rbio(peer.get()), reply.data(), static_cast<int>(reply.size()));
  }
  for (const int updates : {10, 100}) {
    for (int i = 0; i < updates; ++i) {
      SSL_key_update(peer.get(), SSL_KEY_UPDATE_REQUESTED);
      SSL_do_handshake(peer.get());
    }
    SSL_write(peer.get(), "x", 1);
    deliver();
    uint8_t into[8];
    const Result<size_t> count = server->read(into);
    EXPECT_THAT(count ? "read" : count.error().message,
                HasSubstr(updates == 10 ? "read" : "too often"));
  }
}

TEST_F(Sessions, TheSameSeedGivesTheSameHandshake) {
  const auto bytes_of = [&](uint64_t seed) {
    SeededEntropy source(seed);
    const KeyPair root = make_authority(source, named("authority")).value();
    const KeyPair leaf = issue_certificate(source, root, named("node", {"tf-1"})).value();
    wire.clear();
    EXPECT_EQ(shake(*make_client_context(source, {.trusted_pem = root.chain_pem}),
                    *make_server_context(source, {.own = leaf})),
              "ok");
    const TlsContextPtr secret = *make_secret_context(source, {source.bytes(32)});
    EXPECT_EQ(shake(secret, secret), "ok");
    return wire;
  };
  EXPECT_EQ(bytes_of(7), bytes_of(7));
  EXPECT_NE(bytes_of(7), bytes_of(8));
}

TEST_F(Sessions, AClientVerifiesChainAndHost) {
  EXPECT_EQ(shake(client_with(), server_with(), "10.0.0.1"), "ok");
  EXPECT_THAT(shake(client_with(), server_with(), "tf-2"), HasSubstr("hostname mismatch"));
  EXPECT_THAT(shake(client_with(), server_with(), "10.0.0.2"), HasSubstr("address mismatch"));
  EXPECT_EQ(shake(client_with({.verify_host = false}), server_with(), "tf-2"), "ok");
  const KeyPair other = *make_authority(entropy, named("authority"));
  EXPECT_THAT(
      shake(client_with({.trusted_pem = other.chain_pem, .verify_host = false}), server_with()),
      HasSubstr("client: the peer's certificate is not accepted"));
  EXPECT_EQ(shake(client_with({.trusted_pem = node.chain_pem}), server_with()), "ok");
  for (const char* host : {"", ".example"}) EXPECT_FALSE(TlsSession::client(client_with(), host));
}

TEST_F(Sessions, CertificatesAreVerifiedAtTheGivenTime) {
  EXPECT_THAT(shake(client_with(), server_with(), "tf-1", {kEnd.ms + 1000}), HasSubstr("expired"));
  EXPECT_THAT(shake(client_with(), server_with(), "tf-1", {kNow.ms - 1000}),
              HasSubstr("not yet valid"));
}

TEST_F(Sessions, AServerVerifiesTheClientCertificatesThatItAsksFor) {
  const auto asks = [&](ClientAuth auth) {
    return server_with({.trusted_pem = authority.chain_pem, .client_auth = auth});
  };
  const KeyPair user = *issue_certificate(entropy, authority, named("billing, inc"));
  ASSERT_EQ(shake(client_with({.own = user}), asks(ClientAuth::kRequired)), "ok");
  EXPECT_EQ(server->peer_certificate()->subject, "CN=billing\\, inc");
  EXPECT_EQ(server->peer_certificate()->not_after, kEnd);
  ASSERT_EQ(shake(client_with({.own = user}), asks(ClientAuth::kNone)), "ok");
  EXPECT_FALSE(server->peer_certificate());
  ASSERT_EQ(shake(client_with(), asks(ClientAuth::kRequested)), "ok");
  EXPECT_FALSE(server->peer_certificate());

  const KeyPair forged =
      *issue_certificate(entropy, *make_authority(entropy, named("authority")), named("admin"));
  EXPECT_THAT(shake(client_with({.own = forged}), asks(ClientAuth::kRequested)),
              HasSubstr("server: the peer's certificate is not accepted"));
  EXPECT_THAT(shake(client_with(), asks(ClientAuth::kRequired)), HasSubstr("server: "));
  uint8_t into[8];
  EXPECT_THAT(client->read(into).error().message, HasSubstr("a client certificate is required"));
}

TEST_F(Sessions, TheFirstSecretDialsAndAllAreAccepted) {
  ASSERT_EQ(shake(with_secrets("ba"), with_secrets("ab")), "ok");
  EXPECT_EQ(server->secret_id(), secret_ids(*with_secrets("b")).front());
  EXPECT_EQ(client->secret_id(), server->secret_id());
  EXPECT_THAT(shake(with_secrets("ba"), with_secrets("a")), HasSubstr("server: "));
  EXPECT_FALSE(make_secret_context(entropy, {std::string(31, 'a')}));
}

TEST_F(Sessions, NoCertificatePassesForTheSecret) {
  EXPECT_THAT(shake(with_secrets("a"), server_with()), HasSubstr("client: the peer did not prove"));
  EXPECT_THAT(shake(client_with({.own = node}), with_secrets("a")), HasSubstr("server: "));
}

TEST_F(Sessions, SettingsActOrAreRefused) {
  const char* old_suite = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
  EXPECT_EQ(shake(client_with(), server_with({.cipher_suites = {old_suite}})), "ok");
  EXPECT_NE(shake(client_with({.tls_1_2 = false}), server_with({.cipher_suites = {old_suite}})),
            "ok");
  EXPECT_NE(shake(client_with({.tls_1_3 = false}), server_with({.tls_1_2 = false})), "ok");
  EXPECT_NE(shake(client_with({.cipher_suites = {"TLS_AES_128_GCM_SHA256"}}),
                  server_with({.cipher_suites = {"TLS_AES_256_GCM_SHA384"}})),
            "ok");
  for (const char* suite : {"TLS_AES_1", "TLS_RSA_WITH_NULL_SHA256", "TLS_X_WITH_Y", "ALL", ""})
    EXPECT_FALSE(make_server_context(entropy, {.own = node, .cipher_suites = {old_suite, suite}}))
        << suite;
  EXPECT_FALSE(make_server_context(entropy, {}));
  EXPECT_FALSE(make_server_context(entropy, {.own = KeyPair{node.chain_pem, authority.key_pem}}));
  EXPECT_FALSE(make_server_context(entropy, {.own = node, .client_auth = ClientAuth::kRequired}));
  EXPECT_FALSE(make_client_context(entropy, {}));
}

}  // namespace
}  // namespace taffrail::crypto
