// Goal: a broker serves only clients that have logged in, for as long as their session lasts, and
// our client reports a refusal at once. Method: real nodes and clients in a simulated world.
#include <gmock/gmock.h>

#include "access/support/login_world.h"
#include "client/admin/admin.h"
#include "client/consumer/consumer.h"
#include "client/producer/producer.h"
#include "net/http/server.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/sasl_authenticate.h"
#include "protocol/messages/sasl_handshake.h"
#include "security/sasl_messages.h"
#include "security/support/issuer.h"

namespace taffrail::test {
namespace {

using client::KafkaConnection;
using protocol::ErrorCode;
using security::Mechanism;
using security::Protocol;
using ::testing::HasSubstr;

protocol::SaslAuthenticateRequest plain_login(std::string_view password) {
  return {Slice(security::plain_message("admin", password))};
}

TEST(Logins, EveryMechanismAdmitsThePasswordAndFailuresLookAlike) {
  LoginWorld w(Protocol::kSaslSsl);
  w.start();
  for (const auto mechanism :
       {Mechanism::kPlain, Mechanism::kScramSha256, Mechanism::kScramSha512}) {
    EXPECT_EQ(w.outcome(w.as("admin", "secret", mechanism)), "served");
    const Instant began = w.world.now();
    const std::string wrong = w.outcome(w.as("admin", "wrong", mechanism));
    EXPECT_GE(w.world.now() - began, 100_ms);
    EXPECT_THAT(wrong, HasSubstr("SASL_AUTHENTICATION_FAILED"));
    std::string unknown = w.outcome(w.as("other", "secret", mechanism));
    EXPECT_EQ(unknown.replace(unknown.find("other"), 5, "admin"), wrong);
  }
  EXPECT_EQ(w.noted("login.refuse"), 6u);
  EXPECT_THAT(w.warnings, testing::Not(HasSubstr("secret")));
}

// Each letter is a request, and all are sent at once: ApiVersions, Handshake, a Login that is right
// or Wrong, and DescribeCluster. The result has the letters that were answered without an error.
std::string answered(LoginWorld& w, std::string_view requests) {
  std::string result;
  w.with(nullptr, [&](Task& task, KafkaConnection& c) {
    std::vector<std::shared_ptr<client::PendingAnswer>> pending;
    for (const char letter : requests)
      pending.push_back((letter == 'A'   ? c.submit(protocol::ApiVersionsRequest(), 0)
                         : letter == 'H' ? c.submit(protocol::SaslHandshakeRequest{"PLAIN"}, 1)
                         : letter == 'D' ? c.submit(protocol::DescribeClusterRequest(), 0)
                                         : c.submit(plain_login(letter == 'L' ? "secret" : "x"), 1))
                            .value());
    for (size_t i = 0; i < pending.size(); ++i) {
      ASSERT_TRUE(pending[i]->done.wait(task));
      if (!pending[i]->frame) continue;
      const bool error =
          requests[i] != 'D' && ByteReader(pending[i]->frame->view().subspan(4)).i16() != 0;
      result += error ? '!' : requests[i];
    }
  });
  return result;
}

TEST(Logins, NoRequestOvertakesTheLogin) {
  LoginWorld w(Protocol::kSaslPlaintext);
  w.start();
  EXPECT_EQ(answered(w, "AHLDAD"), "AHLDAD");
  EXPECT_EQ(answered(w, "DHL"), "");
  EXPECT_EQ(answered(w, "LD"), "");
  EXPECT_EQ(answered(w, "HDL"), "H");
  EXPECT_EQ(answered(w, "HHLD"), "H!");
  EXPECT_EQ(answered(w, "HALD"), "H");
  EXPECT_EQ(answered(w, "HWLD"), "H!");
  EXPECT_EQ(answered(w, "HLHLD"), "HL!!D") << "a session without a time limit is not renewed";
}

TEST(Logins, AfterHandshakeVersion0TheMessagesAreBare) {
  LoginWorld w(Protocol::kSaslPlaintext);
  w.start();
  const auto answers_to = [&](std::string_view password) {
    ByteWriter out;
    out.bytes(protocol::encode_request(1, "t", protocol::SaslHandshakeRequest{"PLAIN"}, 0)->flat());
    out.sized(security::plain_message("admin", password));
    out.bytes(protocol::encode_request(2, "t", protocol::DescribeClusterRequest(), 0)->flat());
    std::string received;
    w.run([&](Task& task, Runtime& runtime) {
      const auto socket =
          runtime.net().connect(task, w.bootstrap(nullptr).bootstrap[0], Instant::never()).value();
      ASSERT_TRUE(socket->write(task, Slice(out.view())));
      uint8_t bytes[512];
      while (const size_t n = socket->read(task, bytes, runtime.now() + 2_s).value_or(0))
        received += as_text({bytes, n});
    });
    std::vector<size_t> sizes;
    for (ByteReader in(as_bytes(received)); in.left() > 0 && in.ok();)
      sizes.push_back(in.sized().size());
    return sizes;
  };
  EXPECT_THAT(answers_to("secret"), testing::ElementsAre(testing::Gt(0u), 0u, testing::Gt(0u)));
  EXPECT_THAT(answers_to("wrong"), testing::SizeIs(1));
}

TEST(Logins, ASessionEndsAtItsLimitUnlessTheClientReauthenticates) {
  LoginWorld w(Protocol::kSaslPlaintext);
  w.listener().reauth_max = 5_s;
  w.start();
  w.with(nullptr, [&](Task& task, KafkaConnection& c) {
    ASSERT_TRUE(c.call(task, protocol::SaslHandshakeRequest{"PLAIN"}, Instant::never()));
    EXPECT_EQ(c.call(task, plain_login("secret"), Instant::never())->session_lifetime_ms, 5000);
    EXPECT_TRUE(w.is_served(task, c));
    w.pause(task, 6_s);
    EXPECT_FALSE(w.is_served(task, c));
  });
  w.with(w.as(), [&](Task& task, KafkaConnection& c) {
    for (int round = 0; round < 3; ++round) {
      w.pause(task, 6_s);
      const auto first = c.submit(protocol::DescribeClusterRequest(), 0).value();
      EXPECT_TRUE(w.is_served(task, c));
      EXPECT_TRUE(c.receive<protocol::DescribeClusterResponse>(task, *first, Instant::never()));
    }
  });
  EXPECT_EQ(w.noted("login.accept"), 5u);
}

TEST(Logins, ACertificateGivesAMappedNameUntilItExpires) {
  LoginWorld w(Protocol::kSsl);
  w.listener().principal_rules = "RULE:^CN=app-(.*)$/$1/U";
  w.start();
  EXPECT_EQ(w.outcome(w.keys.client()), "served");
  EXPECT_THAT(w.outcome(w.keys.client("other")), HasSubstr("closed"));
  EXPECT_THAT(w.warnings, HasSubstr("gives no name"));
  const WallTime soon{w.world.runtime(w.cluster->broker(0)).wall_now().ms + 20'000};
  auto brief = w.keys.client();
  brief->tls =
      crypto::make_client_context(
          w.world.entropy(), {w.keys.certificate("app-billing", soon), w.keys.authority.chain_pem})
          .value();
  w.with(brief, [&](Task& task, KafkaConnection& c) {
    EXPECT_TRUE(w.is_served(task, c));
    w.pause(task, 25_s);
    EXPECT_FALSE(w.is_served(task, c));
  });
  EXPECT_THAT(w.warnings, HasSubstr("the session of User:BILLING has ended"));
  EXPECT_THAT(w.outcome(brief), testing::StartsWith("refused"));
}

/// The error of a client that is prepared to try for a minute. It must come sooner.
std::string final_error(LoginWorld& w, LoginWorld::Security security) {
  std::string text;
  w.run([&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, w.bootstrap(security));
    const Instant began = runtime.now();
    const Result<> done = cluster.refresh(task, {}, began + 60_s);
    text = done ? "served" : done.error().text();
    EXPECT_LT(runtime.now() - began, 5_s) << text;
    cluster.close(task);
  });
  return text;
}

TEST(Logins, AClientWithTheWrongSettingsIsToldWhatIsWrong) {
  LoginWorld w(Protocol::kSaslSsl, 3);
  w.listener().mechanisms = {Mechanism::kScramSha256};
  w.start();
  EXPECT_THAT(final_error(w, nullptr), HasSubstr("the listener requires TLS"));
  EXPECT_THAT(final_error(w, w.keys.client()), HasSubstr("requires a login with SCRAM-SHA-256"));
  EXPECT_THAT(final_error(w, w.as("admin", "secret", Mechanism::kPlain)),
              HasSubstr("offers only SCRAM-SHA-256"));
  EXPECT_THAT(final_error(w, w.as("admin", "wrong")), HasSubstr("the login of \"admin\""));
  auto distrustful = w.as();
  distrustful->tls = Keys(w.world).client()->tls;
  EXPECT_THAT(final_error(w, distrustful), HasSubstr("certificate"));
  LoginWorld open(Protocol::kPlaintext);
  open.start();
  EXPECT_THAT(final_error(open, open.as()), HasSubstr("does not use SASL"));
}

TEST(Logins, ProducerAndConsumerStopWhenTheirUserIsGone) {
  LoginWorld w(Protocol::kSaslPlaintext);
  w.start();
  w.run([&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, w.bootstrap(w.as()));
    ASSERT_TRUE(client::Admin(cluster).create_topic(task, {"t", 1, 1}, runtime.now() + 30_s));
    client::Producer producer(cluster, {});
    client::Consumer consumer(cluster, {});
    consumer.assign({"t", 0}, client::StartAt::start());
    const auto send = [&] { return producer.send(task, "t", 0, {}).value().wait(task); };
    EXPECT_TRUE(send());
    EXPECT_EQ(consumer.poll(task, runtime.now() + 5_s).value().size(), 1u);

    w.keys.common = {};
    w.world.spawn(w.cluster->broker(0), "reload", [&](Task&, Runtime&) {
      w.cluster->node(0)->set_credentials(w.keys.credentials("unused"));
    });
    w.pause(task, 1_s);
    const Instant began = runtime.now();
    const Result<Offset> sent = send();
    const auto polled = consumer.poll(task, runtime.now() + 30_s);
    EXPECT_TRUE(!sent && sent.error().code == Errc::kRefused);
    EXPECT_TRUE(!polled && polled.error().code == Errc::kRefused);
    EXPECT_LT(runtime.now() - began, 10_s);
    producer.close(task);
    consumer.close(task);
    cluster.close(task);
  });
}

TEST(Logins, AFetchThatOutlastsItsUserGetsNoResponse) {
  LoginWorld w(Protocol::kSaslPlaintext);
  w.start();
  w.run([&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, w.bootstrap(w.as()));
    EXPECT_TRUE(client::Admin(cluster).create_topic(task, {"t", 1, 1}, runtime.now() + 30_s));
    cluster.close(task);
  });
  protocol::FetchRequest fetch;
  fetch.max_wait_ms = 5000;
  fetch.min_bytes = 1;
  fetch.topics.push_back({.topic = "t"});
  fetch.topics[0].partitions.push_back({.fetch_offset = Offset(0), .partition_max_bytes = 1000});
  w.with(w.as(), [&](Task& task, client::KafkaConnection& connection) {
    EXPECT_TRUE(connection.call(task, fetch, Instant::never(), 11));
    const auto waiting = connection.submit(fetch, 11).value();
    w.pause(task, 1_s);
    w.keys.common = {};
    w.world.spawn(w.cluster->broker(0), "reload", [&](Task&, Runtime&) {
      w.cluster->node(0)->set_credentials(w.keys.credentials("unused"));
    });
    EXPECT_FALSE(connection.receive<protocol::FetchResponse>(task, *waiting, Instant::never()));
  });
}

LoginWorld::Security bearer_of(LoginWorld& w, const security::test::Issuer& issuer) {
  auto made = w.as("", "", Mechanism::kOauthBearer);
  made->bearer_token = [&w, issuer](Task&) -> Result<std::string> {
    return issuer.token("app", w.world.runtime(w.cluster->client(0)).wall_now().ms / 1000 + 60);
  };
  return made;
}

TEST(Logins, AClientRenewsItsSessionWithNewTokens) {
  LoginWorld w(Protocol::kSaslSsl);
  w.listener().mechanisms = {Mechanism::kOauthBearer};
  w.options.config.security.oauth = security::test::Issuer::config();
  w.keys.common.oauth_keys = security::test::Issuer{"one"}.key_set();
  w.start();
  EXPECT_THAT(w.outcome(bearer_of(w, {"two"})), HasSubstr("invalid_token"));
  w.with(bearer_of(w, {"one"}), [&](Task& task, KafkaConnection& c) {
    for (int round = 0; round < 20; ++round, w.pause(task, 10_s)) EXPECT_TRUE(w.is_served(task, c));
  });
  EXPECT_EQ(w.noted("login.accept"), 3u);
}

TEST(Logins, TheIssuersKeysAreFetchedSparinglyAndSurviveItsFailure) {
  int fetches = 0;
  http::Response published{503};
  LoginWorld w(Protocol::kSaslSsl);
  const sim::NodeId machine = w.world.add_node();
  w.world.start(machine);
  const auto context = w.keys.credentials(w.world.name(machine))->http;
  w.world.spawn(machine, "issuer", [&, context](Task& task, Runtime& runtime) {
    http::HttpServer server(runtime,
                            [&](Task&, const http::Request&) { return ++fetches, published; });
    server.use_tls([&] { return context; });
    ASSERT_TRUE(server.start(task, {"0.0.0.0", 443}));
    (void)runtime.sleep_until(task, Instant::never());
    server.stop(task);
  });
  w.listener().mechanisms = {Mechanism::kOauthBearer};
  security::OauthConfig& oauth = w.options.config.security.oauth;
  oauth = security::test::Issuer::config();
  oauth.keys_url = "https://" + w.world.name(machine) + "/keys";
  oauth.keys_refresh = 300_s;
  w.keys.common.oauth = w.keys.client()->tls;
  w.start();
  EXPECT_THAT(w.outcome(bearer_of(w, {"one"})), testing::StartsWith("closed")) << "not final";

  published = {200, security::test::Issuer{"one"}.key_set()};
  w.world.run_for(90_s);
  EXPECT_EQ(w.outcome(bearer_of(w, {"one"})), "served");
  published.body = security::test::Issuer{"two"}.key_set();
  fetches = 0;
  EXPECT_EQ(w.outcome(bearer_of(w, {"two"})), "served")
      << "a new key is fetched for its first token";
  EXPECT_EQ(fetches, 1);
  for (const char* key : {"three", "two"}) {
    published.body = security::test::Issuer{key}.key_set();
    EXPECT_EQ(w.outcome(bearer_of(w, {key})), "served") << "also directly after a fetch";
  }
  fetches = 0;
  const Instant began = w.world.now();
  for (const char* key : {"one", "three", "four"})
    EXPECT_THAT(w.outcome(bearer_of(w, {key})), HasSubstr("invalid_token"));
  EXPECT_LE(fetches, (w.world.now() - began).ms() / 1000 + 1);
  fetches = 0;
  w.world.run_for(70_s);
  EXPECT_EQ(fetches, 0);

  published.body = "{}";
  w.world.run_for(300_s);
  EXPECT_LT(fetches, 10);
  EXPECT_THAT(w.outcome(bearer_of(w, {"five"})), testing::StartsWith("closed")) << "not final";
  EXPECT_THAT(w.warnings, HasSubstr("The previous keys stay in use"));
  EXPECT_EQ(w.outcome(bearer_of(w, {"two"})), "served");
}

}  // namespace
}  // namespace taffrail::test
