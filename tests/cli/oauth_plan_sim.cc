// Goal: a risky or idle setting of OAuth or single sign-on is refused with its remedy, and works
// once the operator consents. Method: `taffrail serve --check` on a simulated host.
#include <gmock/gmock.h>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

TEST(ProviderSettings, NameTheirRemedy) {
  Terminal t{1};
  t.host.files["empty"] = "\n";
  const std::string keys = "oauth.keys = 'http://localhost/k'\n";
  const std::string claims = "oauth.issuer = 'i'\noauth.audiences = ['a']\n";
  const std::string far = claims + "oauth.keys = 'http://i/k'\n";
  const std::string sso = keys + claims + "[gateway.sso]\nclient_id = 'c'\n";
  const std::vector<std::pair<std::string, std::string>> cases{
      {keys + claims, ""},
      {keys, "oauth.any_issuer"},
      {keys + "oauth.any_issuer = true", "oauth.any_audience"},
      {keys + "oauth.any_issuer = true\noauth.any_audience = true", ""},
      {keys + claims + "oauth.any_issuer = true", "set either"},
      {far, "oauth.plaintext"},
      {far + "oauth.plaintext = true", ""},
      {keys + claims + "oauth.proxy = 'http://p:1'", "oauth.plaintext"},
      {keys + claims + "oauth.proxy = 'p:1'", "oauth.proxy"},
      {keys + claims + "oauth.keys_token_file = 'empty'", "is empty"},
      {claims + "oauth.keys = 'f'\noauth.proxy = 'http://p:1'", "would have no effect"},
      {sso, "gateway.sso.issuer"},
      {sso + "issuer = 'http://i'", "gateway.sso.plaintext"},
      {sso + "issuer = 'http://i'\nplaintext = true", ""},
      {sso + "issuer = 'http://localhost'\nparameters = ['state=1']", "chooses state"}};
  for (const auto& [settings, remedy] : cases) {
    t.host.files["n.toml"] =
        "node = {id = 1, data = '/d'}\ncluster.seeds = ['127.0.0.1:1']\n"
        "internal.bind = '127.0.0.1:1'\nsecurity.acls = 'off'\ngateway.bind = '127.0.0.1:3'\n"
        "listen.SASL_PLAINTEXT = {bind = '127.0.0.1:2', mechanisms = ['OAUTHBEARER']}\n" +
        settings;
    const auto ran = t.type({"serve", "--check", "--config", "n.toml"});
    EXPECT_EQ(ran.code == ExitCode::kOk, remedy.empty()) << settings << ran.error;
    EXPECT_THAT(ran.error, testing::HasSubstr(remedy)) << settings;
  }
}

}  // namespace
}  // namespace taffrail::cli::test
