#include "cli/security/own_certificate.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "base/ip_address.h"
#include "base/text/strings.h"
#include "net/tls.h"

namespace taffrail::cli {
namespace {

const std::string& dialled_host(const ListenerConfig& at) {
  return (at.advertised.host.empty() ? at.bind : at.advertised).host;
}

enum class SeedCertificates : uint8_t { kUnknown, kSilent, kFlawless, kOfOtherAuthority };

/// What most seeds have in common, for a client that trusts `trusted_pem`. A single seed proves
/// nothing, because it may be the one with the wrong certificate.
SeedCertificates look_at_seeds(Task& task, Runtime& runtime, const NodeConfig& config,
                               uint16_t port, const std::string& trusted_pem) {
  using enum SeedCertificates;
  const auto context = crypto::make_client_context(runtime.entropy(), {.trusted_pem = trusted_pem});
  if (!context) return kUnknown;
  std::map<SeedCertificates, size_t> seen;
  for (const Endpoint& seed : config.seeds) {
    if (seed.host == dialled_host(config.internal)) continue;
    const Instant deadline = runtime.now() + 1_s;
    auto stream = runtime.net().connect(task, {seed.host, port}, deadline);
    const bool is_up = stream.has_value();
    if (is_up)
      stream = connect_tls(task, runtime, *std::move(stream), *context, seed.host, deadline);
    if (stream)
      ++seen[kFlawless];
    else if (!is_up || stream.error().code != Errc::kRefused)
      ++seen[kSilent];
    else if (stream.error().cause == Cause::kUnknownAuthority)
      ++seen[kOfOtherAuthority];
  }
  const size_t most = config.seeds.size() / 2 + 1;
  for (const SeedCertificates each : {kFlawless, kOfOtherAuthority})
    if (seen[each] >= most) return each;
  return std::max(seen[kFlawless], seen[kOfOtherAuthority]) + seen[kSilent] >= most ? kSilent
                                                                                    : kUnknown;
}

/// `known` begins with the listener's certificate, and goes on with its chain and the authorities.
std::string flaw_of_listener(const NodeConfig& config, const std::string& host,
                             const std::vector<crypto::CertificateInfo>& known,
                             SeedCertificates seeds, WallTime now) {
  const crypto::CertificateInfo& own = known.front();
  const bool seeds_are_flawless = seeds == SeedCertificates::kFlawless;
  // The seeds were verified by their internal names, which says nothing about their other names.
  const bool is_of_another_node =
      (is_made_by_secure(own) && own.subject != fmt::format("CN=node-{}", config.id.value)) ||
      (seeds_are_flawless && !is_valid_for(own, dialled_host(config.internal)));
  if (is_of_another_node && !is_valid_for(own, host))
    return fmt::format("it is valid for {}, but clients reach this node as {}",
                       fmt::join(own.hosts, ", "), host);
  if (seeds_are_flawless && (now < own.not_before || now > own.not_after))
    return now < own.not_before ? "it is not valid yet" : "it has expired";
  // Without its root, a chain cannot verify even the certificates of the same authority.
  const bool has_root =
      own.issuer != own.subject &&
      std::ranges::any_of(known, [](const auto& each) { return each.issuer == each.subject; });
  if (seeds == SeedCertificates::kOfOtherAuthority && has_root)
    return fmt::format(
        "it is from {}, but the seeds' certificates are from another authority, which is not in "
        "gateway.trusted",
        own.issuer);
  return {};
}

}  // namespace

bool is_made_by_secure(const crypto::CertificateInfo& certificate) {
  return certificate.issuer.starts_with(std::string("CN=") + kOwnAuthorityName);
}

bool is_valid_for(const crypto::CertificateInfo& certificate, const std::string& host) {
  if (certificate.hosts.empty() || host.empty() || host == "0.0.0.0" || host == "::") return true;
  const std::string name = lower_case(host.ends_with('.') ? host.substr(0, host.size() - 1) : host);
  const std::string wildcard = "*" + name.substr(std::min(name.find('.'), name.size()));
  const std::optional<IpAddress> address = parse_ip(name);
  return std::ranges::any_of(certificate.hosts, [&](const std::string& each) {
    return address ? parse_ip(each) == address
                   : lower_case(each) == name || lower_case(each) == wildcard;
  });
}

CertificateVerdict judge_certificates(Task& task, Runtime& runtime, const NodeConfig& config,
                                      const security::Credentials& credentials) {
  if (!config.security.tls_self_check) return {};
  // gateway.trusted is kept with one listener, and holds for all.
  std::string trusted;
  CertificateVerdict verdict;
  for (const auto& [name, pem] : credentials.broker_authorities) trusted += pem;
  for (const auto& [name, pem] : credentials.broker_authorities) {
    const ListenerConfig& at = config.listeners.at(name);
    const auto known = crypto::describe_certificates(runtime.entropy(), pem);
    if (!known) return {known.error().message};
    const SeedCertificates seeds = look_at_seeds(task, runtime, config, at.bind.port, trusted);
    verdict.lacks_seeds |= seeds == SeedCertificates::kSilent;
    const std::string flaw =
        flaw_of_listener(config, dialled_host(at), *known, seeds, runtime.wall_now());
    if (!flaw.empty())
      return {fmt::format(
          "clients would refuse the certificate of the listener {}: {}. Replace it{}. If clients "
          "accept it nevertheless, set tls.self_check = false",
          name, flaw, is_made_by_secure(known->front()) ? " with `taffrail secure renew`" : "")};
  }
  return verdict;
}

}  // namespace taffrail::cli
