#include "cli/access/login_file.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text/strings.h"
#include "cli/client_options.h"
#include "cli/kafka/java_properties.h"
#include "cli/security/login_modules.h"
#include "cli/security/sources.h"
#include "client/security.h"
#include "crypto/certificates.h"

namespace taffrail::cli {
namespace {

std::string jaas_string(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) out += c == '"' || c == '\\' ? std::string{'\\', c} : std::string{c};
  return out + "\"";
}

/// Java reads the file as Latin-1, so everything beyond ASCII is written as UTF-16 escapes.
std::string property_line(std::string_view key, std::string_view value) {
  std::string line = fmt::format("{}=", key);
  while (!value.empty()) {
    const uint32_t c = take_character(value).value_or('?');
    if (c == '\n')
      line += value.empty() ? "" : "\\n\\\n  ";
    else if (c == '\\')
      line += "\\\\";
    else if (c >= 0x20 && c < 0x7f)
      line += static_cast<char>(c);
    else if (c < 0x10000)
      line += fmt::format("\\u{:04x}", c);
    else
      line += fmt::format("\\u{:04x}\\u{:04x}", 0xd7c0 + (c >> 10), 0xdc00 + (c & 0x3ff));
  }
  return line + "\n";
}

// The certificates are copied, and the store is not named: it may also hold the present user's key.
Result<std::string> trust_lines(Task& task, Session& session) {
  Properties present = TRY(read_client_file(task, session.host, session.global.command_config));
  std::string lines;
  for (const char* key :
       {"ssl.cipher.suites", "ssl.enabled.protocols", "ssl.endpoint.identification.algorithm"}) {
    if (!present.contains(key)) continue;
    // "none" is librdkafka's word for Java's empty value.
    const std::string_view value = trimmed(present[key]);
    lines += property_line(key, value == "none" ? "" : value);
  }
  for (const std::string key : {"ssl.truststore.location", "ssl.truststore.certificates",
                                "ssl.ca.location", "ssl.ca.pem"}) {
    Source store{key};
    (key.ends_with(".location") ? store.path : store.text) = trimmed(present[key]);
    if (!store.is_set() || (key == "ssl.ca.location" && store.path == "probe")) continue;
    const std::string pem = TRY(crypto::read_trust_store(
        session.runtime.entropy(), TRY(read_source(task, session.host, store)),
        trimmed(present["ssl.truststore.password"])));
    lines += "ssl.truststore.type=PEM\n" + property_line("ssl.truststore.certificates", pem);
  }
  return lines;
}

// The registry's address is copied unless it holds the present user's password.
Result<std::string> registry_lines(Task& task, Session& session) {
  Properties present = TRY(read_client_file(task, session.host, session.global.command_config));
  const std::string_view url = trimmed(present["schema.registry.url"]);
  if (url.empty() || url.contains('@')) return std::string();
  std::string lines =
      property_line("schema.registry.url", url) + "basic.auth.credentials.source=SASL_INHERIT\n";
  constexpr const char* kTrusted = "schema.registry.ssl.truststore.certificates";
  if (!present[kTrusted].empty())
    lines +=
        "schema.registry.ssl.truststore.type=PEM\n" + property_line(kTrusted, present[kTrusted]);
  return lines;
}

}  // namespace

Result<std::string> login_file_text(Task& task, Session& session,
                                    const client::ClusterOptions& options, const std::string& user,
                                    const std::string& password) {
  using security::Mechanism;
  const client::ClientSecurity* own = options.connection.security.get();
  if (own == nullptr || !own->mechanism)
    return fail(Errc::kInvalid,
                "--write-config copies the listener of this command, which must therefore log in "
                "with SASL");
  const Mechanism mechanism =
      own->mechanism == Mechanism::kOauthBearer ? Mechanism::kScramSha256 : *own->mechanism;
  std::vector<std::string> addresses;
  for (const Endpoint& at : options.bootstrap) addresses.push_back(at.text());
  std::string text =
      property_line("bootstrap.servers", fmt::format("{}", fmt::join(addresses, ",")));
  text += property_line("security.protocol", own->tls ? "SASL_SSL" : "SASL_PLAINTEXT");
  text += property_line("sasl.mechanism", name_of(mechanism));
  text += property_line("sasl.jaas.config",
                        fmt::format("{} required username={} password={};",
                                    mechanism == Mechanism::kPlain ? kPlainModule : kScramModule,
                                    jaas_string(user), jaas_string(password)));
  if (own->tls) text += TRY(trust_lines(task, session));
  return text + TRY(registry_lines(task, session));
}

}  // namespace taffrail::cli
