#include "api/access/security_notices.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/access/audit.h"
#include "api/access/logins.h"
#include "controller/configs/strictness.h"
#include "security/credentials.h"
#include "security/exposure.h"

namespace taffrail {
namespace {

using SecurityNotices = std::vector<protocol::DescribeLogDirsResponse::Notice>;

constexpr int64_t kHourMs = 3'600'000;
constexpr int64_t kExpiryNoticeMs = 14 * 24 * kHourMs;

std::string rough_time(int64_t ms) {
  if (ms >= 48 * kHourMs) return fmt::format("{} days", ms / (24 * kHourMs));
  if (ms >= 2 * kHourMs) return fmt::format("{} hours", ms / kHourMs);
  return ms >= 120'000 ? fmt::format("{} minutes", ms / 60'000) : fmt::format("{} s", ms / 1000);
}

void add_credential_notices(BrokerContext& broker, SecurityNotices& out) {
  const security::Credentials& credentials = *broker.credentials();
  if (!credentials.trouble.empty())
    out.push_back(
        {"credentials not reloaded",
         credentials.trouble +
             ". The broker keeps its earlier keys and users. Correct the files before it restarts",
         true});
  if (const std::string& trouble = broker.logins().fetch_trouble; !trouble.empty())
    out.push_back({"token keys not fetched", trouble, true});
  if (broker.config().security.tls_self_check)
    for (const std::string& why : credentials.wrong_hosts)
      out.push_back(
          {"certificate misnamed",
           why + ". Replace it, or set tls.self_check = false if no client checks host names"});
  for (const security::Credentials::Expiry& expiry : credentials.expiries) {
    const int64_t left_ms = expiry.at.ms - broker.runtime().wall_now().ms;
    if (left_ms < 0)
      out.push_back(
          {"certificate expired",
           fmt::format("{} expired {} ago: replace it", expiry.what, rough_time(-left_ms)), true});
    else if (left_ms < kExpiryNoticeMs)
      out.push_back({"certificate expires", fmt::format("{} expires in {}: replace it", expiry.what,
                                                        rough_time(left_ms))});
  }
}

void add_link_notices(BrokerContext& broker, SecurityNotices& out) {
  const NodeConfig& config = broker.config();
  if (broker.credentials()->internal == nullptr) {
    if (std::string why = security::missing_secret(config.security, config.internal.bind);
        !why.empty())
      out.push_back({"no secret", std::move(why)});
    return;
  }
  std::vector<int32_t> others;
  for (const BrokerId id : broker.plain_links()) others.push_back(id.value);
  if (!others.empty())
    out.push_back({"plain link", fmt::format("its links with broker {} are not encrypted: give "
                                             "every node the same internal.secret_file",
                                             fmt::join(others, ", "))});
  else if (config.security.internal_plaintext)
    out.push_back({"plain links allowed",
                   "it accepts links without a secret: give all nodes the same secret, and remove "
                   "internal.plaintext once no broker reports a plain link"});
}

void add_warning_notice(BrokerContext& broker, SecurityNotices& out) {
  const Audit::Warnings& warnings = broker.audit().warnings();
  if (!warnings.last) return;
  const int64_t ago_ms = std::max<int64_t>(broker.runtime().wall_now().ms - warnings.last->ms, 0);
  if (ago_ms > kHourMs) return;
  const bool warns = broker.config().security.acls == security::AclMode::kWarn;
  if (!warns && is_strict(broker.controller().image())) return;
  out.push_back({"would be refused",
                 fmt::format("{} ({} since the start, the last {} ago), for example: {}",
                             warns ? "security.acls = \"warn\" has allowed what the rules refuse"
                                   : "it has allowed what taffrail.strict=true refuses",
                             warnings.count, rough_time(ago_ms), warnings.example)});
}

}  // namespace

SecurityNotices security_notices(BrokerContext& broker) {
  SecurityNotices out;
  add_credential_notices(broker, out);
  add_link_notices(broker, out);
  add_warning_notice(broker, out);
  return out;
}

}  // namespace taffrail
