#include "admin/quotas.h"

#include <fmt/core.h>

#include <cmath>

#include "base/text/numbers.h"
#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "client/admin/config_admin.h"

namespace taffrail::admin {
namespace {

using QuotaOp = protocol::AlterClientQuotasRequest::Op;

Result<QuotaOp> quota_op(const std::string& key, const std::optional<std::string>& typed) {
  QuotaOp op{.key = key, .remove = !typed};
  if (!typed || (read_number_into(*typed, op.value) && std::isfinite(op.value))) return op;
  if (!key.ends_with("_byte_rate"))
    return fail(Errc::kInvalid, fmt::format("{}: \"{}\" is not a number", key, *typed));
  const Result<int64_t> bytes = parse_quantity(*typed, BaseUnit::kBytes);
  if (!bytes) return fail(bytes.error(), key);
  return quota_op(key, std::to_string(*bytes));
}

}  // namespace

std::string quota_owner_text(const QuotaOwner& owner) {
  return joined(owner, ", ", [](const auto& part) {
    return part.second ? part.first + " " + *part.second : "default " + part.first;
  });
}

Result<std::string> quota_number(const std::string& key, const std::string& typed) {
  return fmt::to_string(TRY(quota_op(key, typed)).value);
}

Result<std::map<QuotaOwner, QuotaLimits>> read_quotas(Task& task, client::Cluster& cluster,
                                                      Instant deadline) {
  std::map<QuotaOwner, QuotaLimits> all;
  for (const auto& entry : TRY(client::ConfigAdmin(cluster).quotas(task, {}, deadline))) {
    QuotaOwner owner;
    for (const auto& part : entry.entity) owner[part.entity_type] = part.entity_name;
    for (const auto& limit : entry.values)
      if (std::isfinite(limit.value)) all[owner][limit.key] = fmt::to_string(limit.value);
  }
  return all;
}

Result<> change_quota(Task& task, client::Cluster& cluster, const QuotaOwner& owner,
                      const QuotaLimits& changes, Instant deadline, bool validate_only) {
  client::ConfigAdmin::QuotaChange change;
  for (const auto& [type, name] : owner) change.entity.push_back({type, name, {}});
  for (const auto& [key, typed] : changes) change.ops.push_back(TRY(quota_op(key, typed)));
  return client::ConfigAdmin(cluster).alter_quotas(task, change, deadline, validate_only);
}

}  // namespace taffrail::admin
