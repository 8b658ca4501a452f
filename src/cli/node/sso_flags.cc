#include "cli/node/sso_flags.h"

#include "cli/completion.h"

namespace taffrail::cli {

void add_sso_flags(Subcommand command, security::SsoConfig& into) {
  command.option("--sso-issuer", into.issuer, "The console's provider of OpenID Connect")
      .excludes("--no-console");
  command.option("--sso-client-id", into.client_id, "The console's client id at the provider");
  command.option("--sso-client-secret-file", into.client_secret_file, "A file with its secret")
      .completes(kFileNames);
  command.option("--sso-scope", into.scopes, "A scope besides openid. May be repeated");
  command.option("--sso-parameter", into.parameters,
                 "NAME=VALUE for the authorization request. May be repeated");
  command.flag("--sso-use-id-token", into.use_id_token,
               "Give the brokers the ID token instead of the access token");
  command
      .option("--sso-trusted", into.trusted, "A file with the provider's certificate authorities")
      .completes(kFileNames);
  command.option("--sso-proxy", into.proxy, "The proxy for the provider, as http://HOST:PORT");
  command.flag("--sso-plaintext", into.plaintext, "Allow plain HTTP to a provider beyond loopback");
}

void append_sso_flags(const security::SsoConfig& sso, std::vector<std::string>& arguments) {
  if (sso.issuer.empty()) return;
  arguments.push_back("--sso-issuer=" + sso.issuer);
  arguments.push_back("--sso-client-id=" + sso.client_id);
  for (const std::string& scope : sso.scopes) arguments.push_back("--sso-scope=" + scope);
  for (const std::string& each : sso.parameters) arguments.push_back("--sso-parameter=" + each);
  if (sso.use_id_token) arguments.emplace_back("--sso-use-id-token");
  if (!sso.proxy.empty()) arguments.push_back("--sso-proxy=" + sso.proxy);
  if (sso.plaintext) arguments.emplace_back("--sso-plaintext");
}

}  // namespace taffrail::cli
