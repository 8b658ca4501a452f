// Goal: a login admits exactly the clients that prove who they are, and its session ends when it
// must. Method: the tests pass messages to security::Login, and compare SCRAM with the example of
// RFC 7677.
#include "security/login.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "base/base64.h"
#include "runtime/entropy.h"
#include "security/credentials.h"
#include "security/jwt.h"
#include "security/sasl_messages.h"
#include "security/scram.h"
#include "security/support/issuer.h"

namespace taffrail::security {
namespace {

using namespace std::string_literals;
using ::testing::HasSubstr;
using Turn = Login::Turn;
constexpr ScramHash k256 = ScramHash::kSha256;

class LoginTest : public ::testing::Test {
 protected:
  LoginTest() { add(accounts.users, "ann", "secret"); }

  void add(Users& users, const std::string& user, std::string_view password,
           ScramHash hash = k256) {
    users[user][hash] = make_scram_keys(hash, password, new_salt(entropy), kIterationsMin);
  }
  Directory directory() const { return {credentials, accounts, keys, oauth, cluster, name, wall}; }

  Login chosen(std::string_view mechanism) {
    Login login(listener, {});
    EXPECT_TRUE(login.choose(mechanism, false));
    return login;
  }
  Turn send(Login& login, std::string_view message) {
    if (const auto work = login.begin_turn(directory(), entropy, message)) work();
    return login.end_turn(directory(), now);
  }
  Turn plain(std::string_view message) {
    Login login = chosen("PLAIN");
    return send(login, message);
  }
  Turn scram(Login& login, std::string_view user, std::string_view password, bool token = false,
             const std::string& header = "n,,") {
    const ScramHash hash = *scram_hash_of(*login.mechanism());
    ScramClient client(hash, user, "abc", token);
    const Turn first = send(login, header + client.first_message().substr(3));
    const auto challenge = client.read_challenge(first.reply).value();
    const Turn last = send(login, client.final_message(salted_password(
                                      hash, password, challenge.salt, challenge.iterations)));
    EXPECT_EQ(client.verify_server(last.reply).has_value(), last.kind == Turn::kAccepted);
    return last;
  }
  /// Logs ann in with a right proof for a header and a nonce of the test's choice.
  Turn forged(const std::string& header, const std::function<std::string(std::string)>& nonce_for) {
    Login login = chosen("SCRAM-SHA-256");
    const std::string first = send(login, header + "n=ann,r=abc,x=1").reply;
    const std::string last =
        "c=" + to_base64(header) + ",r=" + nonce_for(first.substr(2, first.find(',') - 2));
    const ScramKeys& stored = accounts.users["ann"][k256];
    std::string proof = crypto::hmac(
        digest_of(k256), salted_password(k256, "secret", stored.salt, 4096), "Client Key");
    const std::string mask =
        crypto::hmac(digest_of(k256), stored.stored_key, "n=ann,r=abc,x=1," + first + "," + last);
    for (size_t i = 0; i < proof.size(); ++i) proof[i] = static_cast<char>(proof[i] ^ mask[i]);
    return send(login, last + ",p=" + to_base64(proof));
  }
  std::string salt_shown(const std::string& user) {
    Login login = chosen("SCRAM-SHA-256");
    const std::string reply = send(login, "n,,n=" + user + ",r=abc").reply;
    return reply.substr(reply.find(','));
  }

  SeededEntropy entropy{1};
  test::Issuer issuer{"one"};
  Credentials credentials;
  Accounts accounts;
  TokenKeys keys = TokenKeys::parse(issuer.key_set()).value();
  OauthConfig oauth = test::Issuer::config();
  ClusterId cluster{1, 2};
  std::string name = "OUTSIDE";
  ListenerSecurity listener{Protocol::kSaslSsl,
                            {Mechanism::kPlain, Mechanism::kScramSha256, Mechanism::kScramSha512,
                             Mechanism::kOauthBearer}};
  WallTime wall{1'000'000};
  Instant now;
};

TEST_F(LoginTest, BothSidesOfScramGiveTheMessagesOfTheRfc) {
  const std::string salt = *from_base64("W22ZaJ0SNY7soEsUEjb6gQ==");
  accounts.users["user"][k256] = make_scram_keys(k256, "pencil", salt, 4096);
  ScramClient client(k256, "user", "rOprNGfwEbeRWgbNEkqO");
  ScramServer server(k256, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
  ASSERT_TRUE(
      client.read_challenge(server.answer_first(directory(), client.first_message()).value()));
  const std::string last = client.final_message(salted_password(k256, "pencil", salt, 4096));
  EXPECT_THAT(last, testing::EndsWith(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
  EXPECT_EQ(server.check_final(directory(), last).value()()->principal, "User:user");
  EXPECT_EQ(server.final_message(), "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
  EXPECT_TRUE(client.verify_server(server.final_message()));
  EXPECT_FALSE(client.verify_server("v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
  EXPECT_FALSE(client.verify_server(""));
}

TEST_F(LoginTest, ScramNeedsThePasswordOfItsMechanism) {
  add(accounts.users, "a,=b", "other", ScramHash::kSha512);
  Login right = chosen("SCRAM-SHA-512");
  EXPECT_EQ(scram(right, "a,=b", "other").kind, Turn::kAccepted);
  EXPECT_EQ(right.identity()->principal, "User:a,=b");
  for (const auto& [user, password] :
       {std::pair("ann", "wrong"), {"a,=b", "other"}, {"bob", "unknown"}}) {
    Login login = chosen("SCRAM-SHA-256");
    const Turn turn = scram(login, user, password);
    EXPECT_EQ(turn.kind, Turn::kFailed);
    EXPECT_EQ(turn.reply, "");
    EXPECT_FALSE(login.identity() || login.accepts_handshake());
  }
}

TEST_F(LoginTest, OnlyTheNonceOfThisExchangeIsAccepted) {
  std::string earlier;
  EXPECT_EQ(forged("n,,", [&](std::string n) { return earlier = n; }).kind, Turn::kAccepted);
  EXPECT_EQ(forged("n,,", [](std::string n) { return "abc" + n; }).kind, Turn::kAccepted);
  EXPECT_EQ(forged("n,,", [](std::string n) { return "x" + n; }).kind, Turn::kFailed);
  EXPECT_EQ(forged("n,,", [](std::string n) { return "abcabc" + n; }).kind, Turn::kFailed);
  EXPECT_EQ(forged("n,,", [&](std::string) { return earlier; }).kind, Turn::kFailed);
}

TEST_F(LoginTest, ASecondNameInALoginFails) {
  add(accounts.users, "admin", "other");
  EXPECT_EQ(forged("n,a=ann,", std::identity()).kind, Turn::kAccepted);
  EXPECT_EQ(forged("n,a=admin,", std::identity()).kind, Turn::kFailed);
  EXPECT_EQ(plain("ann\0ann\0secret"s).kind, Turn::kAccepted);
  EXPECT_EQ(plain("admin\0ann\0secret"s).kind, Turn::kFailed);
  Login bearer = chosen("OAUTHBEARER");
  EXPECT_EQ(send(bearer, "n,a=admin," + bearer_message(issuer.token("ann", 2000)).substr(3)).kind,
            Turn::kRefusing);
  Login altered = chosen("SCRAM-SHA-256");
  EXPECT_THAT(scram(altered, "ann", "secret", false, "y,,").reason, HasSubstr("GS2"));
}

TEST_F(LoginTest, MalformedMessagesFail) {
  for (const std::string& message :
       {""s, "n"s, "n,,"s, "p=tls,,n=ann,r=a"s, "n,,n=,r=a"s, "n,,n=a=b,r=a"s, "n,,n=ann"s,
        "n,,m=1,n=ann,r=a"s, "n,,n=ann,r=a,m=1"s, "n,,n=ann,r=a b"s, "n,x,n=ann,r=a"s,
        "n,,n=ann,r=" + std::string(9000, 'a')}) {
    Login login = chosen("SCRAM-SHA-256");
    EXPECT_EQ(send(login, message).kind, Turn::kFailed) << message;
  }
  for (const std::string& message : {""s, "ann\0secret"s, "\0ann\0"s, "\0ann\0secret\0"s})
    EXPECT_EQ(plain(message).kind, Turn::kFailed);
  for (const char* message :
       {"", "n,,\1\1", "n,,\1auth=Basic x\1\1", "n,,\1auth=Bearer \1\1", "n,,\1auth=Bearer x\1",
        "n,,\1auth=Bearer x\1auth=Bearer y\1\1", "n,,\1k=v\1\1"})
    EXPECT_FALSE(parse_bearer_message(message)) << message;
  EXPECT_EQ(parse_bearer_message("n,,\1auth=bearer  x\1k=v\1\1")->token, "x");
  EXPECT_FALSE(check_password(directory(), "ann", "secret\0"s)());
}

TEST_F(LoginTest, TheClientRefusesAChallengeOutOfRange) {
  const auto accepts = [](const std::string& challenge) {
    return ScramClient(k256, "ann", "abc").read_challenge(challenge).has_value();
  };
  EXPECT_TRUE(accepts("r=abcd,s=c2FsdA==,i=16384"));
  for (const char* count : {"4095", "16385", "-1", "0", "99999999999", "4096x"})
    EXPECT_FALSE(accepts("r=abcd,s=c2FsdA==,i="s + count)) << count;
  EXPECT_FALSE(accepts("r=abc,s=c2FsdA==,i=4096"));
  EXPECT_FALSE(accepts("r=xabcd,s=c2FsdA==,i=4096"));
}

TEST_F(LoginTest, AUserOfAFileShowsTheSaltOfAnUnknownName) {
  std::set<std::string> salts;
  for (const char* salt_key : {"", "the key of this cluster"}) {
    accounts.salt_key = salt_key;
    credentials = {};
    const std::string unknown = salt_shown("admin");
    add(credentials.users, "admin", "file");
    credentials.passwords["admin"] = "file";
    EXPECT_EQ(salt_shown("admin"), unknown);
    salts.insert({unknown, salt_shown("bob")});
    Login login = chosen("SCRAM-SHA-256");
    EXPECT_EQ(scram(login, "admin", "file").kind, Turn::kAccepted);
  }
  EXPECT_EQ(salts.size(), 4u);
}

TEST_F(LoginTest, AFileHidesAStoredUserAndAListenersUsersStayThere) {
  add(credentials.users, "ann", "file");
  add(credentials.plain_users["OUTSIDE"], "bob", "jaas");
  EXPECT_EQ(plain("\0ann\0secret"s).kind, Turn::kFailed);
  EXPECT_EQ(plain("\0ann\0file"s).kind, Turn::kAccepted);
  EXPECT_EQ(plain("\0bob\0jaas"s).kind, Turn::kAccepted);
  Login login = chosen("SCRAM-SHA-256");
  EXPECT_EQ(scram(login, "bob", "jaas").kind, Turn::kFailed);
  name = "INSIDE";
  EXPECT_EQ(plain("\0bob\0jaas"s).kind, Turn::kFailed);
}

TEST_F(LoginTest, ASessionEndsWithItsUserButNotWithItsPassword) {
  Login login = chosen("PLAIN");
  EXPECT_EQ(send(login, "\0ann\0secret"s).lifetime, Duration{});
  EXPECT_FALSE(login.accepts_handshake());
  add(accounts.users, "ann", "changed");
  EXPECT_EQ(login.why_ended(directory(), now), "");
  ++accounts.users["ann"][k256].incarnation;
  EXPECT_THAT(login.why_ended(directory(), now), HasSubstr("replaced"));
  accounts.users.clear();
  EXPECT_THAT(login.why_ended(directory(), now), HasSubstr("deleted"));
}

TEST_F(LoginTest, AReauthenticationKeepsPrincipalAndMechanism) {
  listener.reauth_max = 10_s;
  add(accounts.users, "bob", "other");
  Login login = chosen("PLAIN");
  EXPECT_EQ(send(login, "\0ann\0secret"s).lifetime, 10_s);
  now = now + 10_s;
  EXPECT_NE(login.why_ended(directory(), now), "");
  ASSERT_TRUE(login.choose("PLAIN", false));
  EXPECT_EQ(send(login, "\0ann\0secret"s).kind, Turn::kAccepted);
  EXPECT_EQ(login.why_ended(directory(), now), "");
  ASSERT_TRUE(login.choose("PLAIN", false));
  EXPECT_THAT(send(login, "\0bob\0other"s).reason, HasSubstr("principal"));
  Login other = chosen("PLAIN");
  send(other, "\0ann\0secret"s);
  EXPECT_FALSE(other.choose("SCRAM-SHA-256", false));
  EXPECT_EQ(other.stage(), Login::Stage::kFailed);
}

TEST_F(LoginTest, ASessionEndsWithItsTokenOrCertificate) {
  Login login = chosen("OAUTHBEARER");
  EXPECT_EQ(send(login, bearer_message(issuer.token("app", 1060))).lifetime, 90_s);
  listener.protocol = Protocol::kSsl;
  const Login certified(listener, {"User:CN=a", "certificate", "", WallTime{1'089'999}});
  wall.ms = 1'089'999;
  EXPECT_EQ(login.why_ended(directory(), now), "");
  EXPECT_EQ(certified.why_ended(directory(), now), "");
  ++wall.ms;
  EXPECT_THAT(login.why_ended(directory(), now), HasSubstr("token"));
  EXPECT_THAT(certified.why_ended(directory(), now), HasSubstr("certificate"));
}

TEST_F(LoginTest, ARefusedBearerGetsNoSecondTry) {
  Login login = chosen("OAUTHBEARER");
  EXPECT_EQ(send(login, bearer_message("nonsense")).reply, kBearerRefusal);
  EXPECT_EQ(send(login, bearer_message(issuer.token("app", 2000))).kind, Turn::kFailed);
}

TEST_F(LoginTest, ADelegationTokenLogsInAsItsOwnerUntilItExpires) {
  credentials.token_key = "key";
  accounts.tokens["id"] = {"id", "User:ann",       "User:ann",      {},
                           wall, {wall.ms + 5000}, {wall.ms + 9000}};
  const std::string password = to_base64(token_hmac("key", "id"));
  Login as_user = chosen("SCRAM-SHA-512");
  EXPECT_EQ(scram(as_user, "id", password).kind, Turn::kFailed);
  Login login = chosen("SCRAM-SHA-512");
  EXPECT_EQ(scram(login, "id", password, true).lifetime, 5_s);
  EXPECT_EQ(login.identity()->principal, "User:ann");
  EXPECT_EQ(login.identity()->token_id, "id");
  accounts.tokens["id"].expires = wall;
  EXPECT_THAT(login.why_ended(directory(), now), HasSubstr("delegation token"));
  Login late = chosen("SCRAM-SHA-512");
  EXPECT_EQ(scram(late, "id", password, true).kind, Turn::kFailed);
}

}  // namespace
}  // namespace taffrail::security
