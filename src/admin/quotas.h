// The quotas of clients as text, which is how declared files and the console hold them.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/metadata.h"

namespace taffrail::admin {

/// Names by type: "user", "client-id" or "ip". A type without a name stands for its default.
using QuotaOwner = std::map<std::string, std::optional<std::string>>;
/// Numbers by Kafka's keys. In a change, a key without a number is removed.
using QuotaLimits = std::map<std::string, std::optional<std::string>>;

/// "default client-id, user billing". Names are not escaped.
std::string quota_owner_text(const QuotaOwner& owner);
/// Spells a typed limit as read_quotas() does. A rate of bytes may have a unit. Errors: kInvalid.
Result<std::string> quota_number(const std::string& key, const std::string& typed);

// Errors of both: those of client::Admin.
Result<std::map<QuotaOwner, QuotaLimits>> read_quotas(Task& task, client::Cluster& cluster,
                                                      Instant deadline);
Result<> change_quota(Task& task, client::Cluster& cluster, const QuotaOwner& owner,
                      const QuotaLimits& changes, Instant deadline, bool validate_only = false);

}  // namespace taffrail::admin
