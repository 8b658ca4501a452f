// The parsers of logins and of security files. The first byte chooses the parser. No input may
// crash one, or log in without a secret.
#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "base/text/strings.h"
#include "crypto/certificates.h"
#include "runtime/entropy.h"
#include "security/credentials.h"
#include "security/jaas.h"
#include "security/jwt.h"
#include "security/login.h"
#include "security/principal_rules.h"
#include "security/sasl_messages.h"
#include "security/scram.h"
#include "security/support/issuer.h"

namespace taffrail::security {
namespace {

struct Broker {
  Broker() {
    // One iteration keeps the fuzzer fast. The password is no constant that it could find.
    accounts.users["a"][ScramHash::kSha256] =
        make_scram_keys(ScramHash::kSha256, issuer.secret(), "salt", 1);
  }
  test::Issuer issuer{"k"};
  Credentials credentials;
  Accounts accounts;
  TokenKeys keys = *TokenKeys::parse(issuer.key_set());
  OauthConfig oauth = test::Issuer::config();
  ClusterId cluster{1, 2};
  std::string name = "L";
  Directory directory{credentials, accounts, keys, oauth, cluster, name, WallTime{1'000'000}};
};

/// Each line of `text` is a message.
void log_in(const Broker& broker, Mechanism mechanism, std::string_view text) {
  SeededEntropy entropy(1);
  const ListenerSecurity listener{Protocol::kSaslSsl, {mechanism}};
  Login login(listener, {});
  CHECK(login.choose(name_of(mechanism), false).has_value());
  for (const std::string_view message : split_at(text, "\n")) {
    if (login.stage() != Login::Stage::kExchange) break;
    if (const auto work = login.begin_turn(broker.directory, entropy, message)) work();
    CHECK(login.end_turn(broker.directory, {}).kind != Login::Turn::kAccepted);
  }
}

void answer_scram_client(std::string_view challenge, std::string_view last) {
  ScramClient client(ScramHash::kSha256, "a", "n");
  const auto read = client.read_challenge(challenge);
  if (!read) return;
  CHECK(read->iterations >= kIterationsMin && read->iterations <= kIterationsMax);
  client.final_message("salted");
  CHECK(!client.verify_server(last));
}

void finish_scram(const Broker& broker, std::string_view rest) {
  ScramServer server(ScramHash::kSha256, "s");
  CHECK(server.answer_first(broker.directory, "n,,n=a,r=c").has_value());
  if (const auto check = server.check_final(broker.directory, "c=biws,r=cs" + std::string(rest)))
    CHECK(!(*check)());
}

void exercise(uint8_t choice, std::string_view text) {
  static const Broker broker;
  const std::string_view first = text.substr(0, text.find('\n'));
  const std::string_view rest = text.substr(std::min(text.size(), first.size() + 1));
  const WallTime now = broker.directory.now;
  switch (choice % 12) {
    case 0:
      return log_in(broker, Mechanism::kScramSha256, text);
    case 1:
      return log_in(broker, Mechanism::kPlain, text);
    case 2:
      return log_in(broker, Mechanism::kOauthBearer, text);
    case 3:
      return finish_scram(broker, text);
    case 4:
      return answer_scram_client(first, rest);
    case 5:
      CHECK(!broker.keys.verify(text, broker.oauth, now));
      return;
    case 6:  // With a valid signature, the header and the claims are reached.
      return (void)broker.keys.verify(broker.issuer.sign(first, rest), broker.oauth, now);
    case 7:
      return (void)broker.keys.verify(broker.issuer.sign(text), broker.oauth, now);
    case 8:
      if (const auto keys = TokenKeys::parse(first)) (void)keys->verify(rest, broker.oauth, now);
      return;
    case 9:
      if (const auto rules = PrincipalRules::parse(first)) (void)rules->apply(rest);
      return;
    case 10:
      (void)parse_jaas_config(text);
      return (void)parse_jaas_file(text);
    default: {  // JKS. The magic number keeps the input away from OpenSSL's own parsers.
      static SeededEntropy entropy(1);
      const std::string store = "\xFE\xED\xFE\xED" + std::string(text);
      (void)crypto::read_key_store(entropy, store, "", "password");
      return (void)crypto::read_trust_store(entropy, store, "");
    }
  }
}

}  // namespace
}  // namespace taffrail::security

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size > 0) taffrail::security::exercise(data[0], taffrail::as_text({data + 1, size - 1}));
  return 0;
}
