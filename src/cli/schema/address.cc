#include "cli/schema/address.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/client_options.h"
#include "cli/kafka/config_providers.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/security/client_security.h"
#include "cli/security/cluster_files.h"
#include "cli/security/sources.h"
#include "cli/with_cluster.h"
#include "client/admin/cluster_admin.h"
#include "client/security.h"
#include "security/exposure.h"

namespace taffrail::cli {
namespace {

constexpr std::string_view kRegistryPrefix = "schema.registry.";
constexpr std::string_view kGatewayUrlConfig = "taffrail.gateway.url";
constexpr const char* kHowToNameRegistry =
    "name the registry with --registry URL or TAFFRAIL_REGISTRY";

using RegistryLogin = decltype(RegistryAddress::login);

RegistryLogin fixed_login(std::string header) {
  return [header = std::move(header)](Task&) -> Result<std::string> { return header; };
}

RegistryLogin basic_login(std::string_view user_and_password) {
  return fixed_login("Basic " + to_base64(user_and_password));
}

/// Removes "USER:PASSWORD@" from `url`, and returns it without its percent-encoding.
std::string take_user_info(std::string& url) {
  const size_t begin = url.find("://");
  const size_t at = url.rfind('@');
  if (begin == std::string::npos || at == std::string::npos || at < begin) return {};
  std::string info;
  for (size_t i = begin + 3; i < at; ++i) {
    const auto byte = url[i] == '%' && i + 2 < at ? parse_number<uint8_t>(url.substr(i + 1, 2), 16)
                                                  : std::nullopt;
    info += byte ? static_cast<char>(*byte) : url[i];
    if (byte) i += 2;
  }
  url.erase(begin + 3, at - begin - 2);
  return info;
}

/// The properties of a client.properties that concern a registry's client.
class RegistryProperties {
 public:
  /// `flag` is the option that names the file.
  RegistryProperties(Session& session, Properties all, std::string_view flag)
      : session_(session), all_(std::move(all)), flag_(flag) {}

  /// Confluent's clients take each property with or without their prefix.
  std::string get(std::string_view name) const {
    for (const std::string& key : {std::string(kRegistryPrefix).append(name), std::string(name)})
      if (const auto found = all_.find(key); found != all_.end())
        return std::string(trimmed(found->second));
    return {};
  }

  Result<> report_unused(Task& task, const std::string& path) const {
    std::vector<std::string> unused;
    for (const auto& [key, value] : all_) {
      const std::string name =
          key.substr(key.starts_with(kRegistryPrefix) ? kRegistryPrefix.size() : 0);
      if (is_for_registry(key) && name != "url" && name != "basic.auth.user.info" &&
          name != "basic.auth.credentials.source" && name != "bearer.auth.token" &&
          name != "bearer.auth.credentials.source" &&
          !acts_on_security({{"security.protocol", "SSL"}}, name))
        unused.push_back(key);
    }
    if (unused.empty()) return {};
    return session_.out.note(
        task, printable(fmt::format("{}: these properties have no effect here: {}", path,
                                    joined(unused, ", "))));
  }

  Result<std::vector<RegistryAddress>> addresses(Task& task, std::string_view urls) const {
    std::vector<RegistryAddress> all;
    for (const std::string& piece : pieces_of(urls, ",")) {
      std::string text(trimmed(piece));
      const std::string user_info = take_user_info(text);
      Result<http::Url> url = http::Url::parse(text);
      // The text is not repeated, because a mistyped one may still hold a password.
      if (!url) return fail(url.error(), "the registry's URL");
      if (url->target.contains('?'))
        return fail(Errc::kInvalid, "the registry's URL must not have a query");
      all.push_back(TRY(address(task, *std::move(url), user_info)));
    }
    if (all.empty()) return fail(Errc::kInvalid, "the registry's URL is empty");
    return all;
  }

  Result<RegistryAddress> address(Task& task, http::Url url, const std::string& user_info) const {
    RegistryAddress out{std::move(url)};
    if (out.url.https) out.tls = TRY(trust(task));
    out.login_advice = fmt::format(
        "{} FILE gives the login, as basic.auth.user.info=USER:PASSWORD, as "
        "bearer.auth.token=TOKEN, or as a SASL login",
        flag_);
    if (user_info.empty())
      TRY(choose_login(task, out));
    else
      out.login = basic_login(user_info);
    return out;
  }

 private:
  /// The properties schema.registry.ssl.* if there are any, and otherwise the brokers' ssl.*.
  Result<crypto::TlsContextPtr> trust(Task& task) const {
    Properties own;
    Properties of_brokers;
    for (const auto& [key, value] : all_) {
      if (key.starts_with("schema.registry.ssl.")) own[key.substr(kRegistryPrefix.size())] = value;
      if (key.starts_with("ssl.")) of_brokers[key] = value;
    }
    Properties& chosen = own.empty() ? of_brokers : own;
    chosen["security.protocol"] = "SSL";
    const auto made = client_security(task, session_, chosen);
    if (!made) return fail(made.error(), "TLS for the registry");
    return (*made)->tls;
  }

  Result<> choose_login(Task& task, RegistryAddress& into) const {
    const std::string basic = upper_case(get("basic.auth.credentials.source"));
    const std::string bearer = upper_case(get("bearer.auth.credentials.source"));
    if (!basic.empty() && basic != "URL" && basic != "USER_INFO" && basic != "SASL_INHERIT")
      return fail(Errc::kInvalid,
                  "basic.auth.credentials.source must be URL, USER_INFO or SASL_INHERIT");
    if (!bearer.empty() && bearer != "STATIC_TOKEN" && bearer != "SASL_OAUTHBEARER_INHERIT")
      return fail(Errc::kInvalid,
                  "bearer.auth.credentials.source must be STATIC_TOKEN or "
                  "SASL_OAUTHBEARER_INHERIT; tokens are not fetched from an issuer");
    const std::string user_info =
        basic.empty() || basic == "USER_INFO" ? get("basic.auth.user.info") : "";
    const std::string token =
        bearer.empty() || bearer == "STATIC_TOKEN" ? get("bearer.auth.token") : "";
    if ((basic == "USER_INFO" || !user_info.empty()) && !user_info.contains(':'))
      return fail(Errc::kInvalid, "basic.auth.user.info must be USER:PASSWORD");
    if (bearer == "STATIC_TOKEN" && token.empty())
      return fail(Errc::kInvalid, "bearer.auth.token is not set");
    if (!user_info.empty() && !token.empty())
      return fail(Errc::kInvalid, "set only one of basic.auth.user.info and bearer.auth.token");
    if (user_info.empty() && token.empty()) return inherit_login(task, into);
    into.login = token.empty() ? basic_login(user_info) : fixed_login("Bearer " + token);
    return {};
  }

  // SCRAM keeps a password off the network, and HTTP does not.
  Result<> inherit_login(Task& task, RegistryAddress& into) const {
    if (!acts_on_security(all_, "sasl.mechanism")) return {};
    if (!into.url.https && !security::is_loopback(into.url.at.host)) {
      into.login_advice =
          "the SASL login is sent only over HTTPS or to this machine. Use an https address, or set "
          "basic.auth.credentials.source=USER_INFO and basic.auth.user.info=USER:PASSWORD";
      return {};
    }
    const auto own = TRY(client_security(task, session_, all_));
    if (own->bearer_token)
      into.login = [own](Task& t) -> Result<std::string> {
        return "Bearer " + TRY(own->bearer_token(t));
      };
    else if (!own->is_delegation_token)
      into.login = basic_login(own->user + ":" + own->password);
    else
      into.login_advice = "a delegation token is not sent to a registry; " + into.login_advice;
    return {};
  }

  Session& session_;
  const Properties all_;
  const std::string_view flag_;
};

/// The URLs under which this machine may reach the gateway of the first broker that reports one.
/// Empty if none does, or if the user may not read the brokers' configs.
std::vector<http::Url> reported_gateway(Task& task, client::Cluster& cluster, Instant deadline) {
  const auto brokers = cluster.brokers();
  for (const auto& [id, broker] : brokers) {
    const Instant now = cluster.runtime().now();
    // A broker that is down must leave time for the others.
    const Instant limit = now + Duration::from_ms((deadline - now).ms() / 2);
    if (!cluster.connect(task, id, limit)) continue;
    const auto configs = client::ClusterAdmin(cluster).configs(task, id, limit);
    if (!configs && configs.error().code == Errc::kRefused) break;
    if (!configs) continue;
    const auto entry = std::ranges::find(*configs, kGatewayUrlConfig, &client::ConfigEntry::name);
    if (entry == configs->end()) continue;
    const Result<http::Url> bound = http::Url::parse(entry->value.value_or(""));
    if (!bound) continue;
    const std::string& host = bound->at.host;
    const bool is_local = security::is_loopback(cluster.options().bootstrap.front().host);
    if (security::is_loopback(host) && !is_local) continue;
    // The advertised host comes first, because the node's certificate is valid for it.
    std::vector<http::Url> urls{{bound->https, {broker.at.host, bound->at.port}, "/"}};
    if (host != broker.at.host && host != "0.0.0.0" && host != "::") urls.push_back(*bound);
    return urls;
  }
  return {};
}

Result<RegistryLocation> locate_by_brokers(Task& task, const RegistryProperties& properties,
                                           client::Cluster& cluster, Instant deadline) {
  TRY(cluster.refresh(task, {}, deadline));
  RegistryLocation location{{}, cluster.cluster_id()};
  std::vector<http::Url> urls = reported_gateway(task, cluster, deadline);
  location.is_guess = urls.empty();
  if (location.is_guess) {
    const client::ClientSecurity* own = cluster.options().connection.security.get();
    for (const Endpoint& at : cluster.options().bootstrap)
      if (urls.empty() || urls.back().at.host != at.host)
        urls.push_back({own != nullptr && own->tls != nullptr, {at.host, kGatewayPort}, "/"});
  }
  for (http::Url& url : urls)
    location.addresses.push_back(TRY(properties.address(task, std::move(url), "")));
  location.advice = fmt::format(
      "{} {}",
      location.is_guess
          ? "no broker reported a gateway to this user. Set gateway.bind on a node, or"
          : "the log of the gateway's node shows whether it runs. To use another address,",
      kHowToNameRegistry);
  return location;
}

}  // namespace

std::string RegistryAddress::text() const {
  return fmt::format("{}://{}{}", url.https ? "https" : "http", url.at.text(),
                     url.target == "/" ? "" : url.target);
}

void add_registry_flag(Subcommand command, std::string& urls) {
  command
      .option("--registry", urls,
              "The schema registry: URL[,URL...] (default: schema.registry.url of "
              "--command-config, or else the cluster's own)")
      .not_empty("must be a URL")
      .from_environment("TAFFRAIL_REGISTRY");
}

Result<RegistryLocation> locate_registry(Task& task, Session& session, const std::string& urls,
                                         client::Cluster* cluster, Instant deadline) {
  const std::string& path = session.global.command_config;
  Properties all = path.empty() ? Properties() : TRY(read_client_file(task, session.host, path));
  const std::string named = urls.empty() ? std::string(trimmed(all["schema.registry.url"])) : urls;
  const RegistryProperties properties(session, std::move(all), "--command-config");
  TRY(properties.report_unused(task, path));
  if (!named.empty())
    return RegistryLocation{
        .addresses = TRY(properties.addresses(task, named)),
        .advice = fmt::format("is a schema registry running there? The address comes from {}",
                              urls.empty() ? "schema.registry.url in " + printable(path)
                                           : "--registry or TAFFRAIL_REGISTRY")};
  if (cluster != nullptr) return locate_by_brokers(task, properties, *cluster, deadline);
  RegistryLocation location;
  TRY(with_cluster(task, session, [&](client::Cluster& opened, Instant) -> Result<ExitCode> {
    location = TRY(locate_by_brokers(task, properties, opened, deadline));
    return ExitCode::kOk;
  }));
  return location;
}

Result<RegistryLocation> locate_import_source(Task& task, Session& session, const std::string& urls,
                                              const std::string& config_path) {
  Properties all;
  if (!config_path.empty())
    all = TRY(read_java_properties(
        TRY(read_source(task, session.host, {"--source-config", config_path})), config_path));
  TRY(resolve_client_references(task, session.host, all));
  const RegistryProperties properties(session, std::move(all), "--source-config");
  TRY(properties.report_unused(task, config_path));
  return RegistryLocation{.addresses = TRY(properties.addresses(task, urls)),
                          .advice = "is a schema registry running there?"};
}

}  // namespace taffrail::cli
