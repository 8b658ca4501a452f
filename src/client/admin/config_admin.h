// Configs and quotas of everything that has them, with where each value comes from. Calls behave as
// those of Admin do (client/admin/admin.h), and have its errors.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/admin.h"
#include "client/config_query.h"
#include "client/metadata.h"
#include "protocol/messages/alter_client_quotas.h"
#include "protocol/messages/describe_client_quotas.h"

namespace taffrail::client {

struct ConfigResource {
  protocol::ConfigResourceType type = protocol::ConfigResourceType::kTopic;
  std::string name;  ///< A broker's is its id; empty: all brokers.
};

class ConfigAdmin {
 public:
  /// `cluster` outlives it.
  explicit ConfigAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// By name, with synonyms.
  Result<Configs> describe(Task& task, const ConfigResource& of, Instant deadline);
  /// The same without synonyms.
  Result<std::vector<ConfigEntry>> entries(Task& task, const ConfigResource& of, Instant deadline);
  /// Sets what has a value and deletes what has none.
  Result<> alter(Task& task, const ConfigResource& of,
                 const std::map<std::string, std::optional<std::string>>& changes, Instant deadline,
                 bool validate_only = false);
  /// Names of what has configs of its own, in order.
  Result<std::vector<std::string>> names(Task& task, protocol::ConfigResourceType type,
                                         Instant deadline);

  using QuotaFilter = protocol::DescribeClientQuotasRequest;
  using QuotaEntry = protocol::DescribeClientQuotasResponse::Entry;
  using QuotaChange = protocol::AlterClientQuotasRequest::Entry;
  Result<std::vector<QuotaEntry>> quotas(Task& task, const QuotaFilter& filter, Instant deadline);
  Result<> alter_quotas(Task& task, const QuotaChange& change, Instant deadline,
                        bool validate_only = false);

 private:
  Result<Configs> read(Task& task, const ConfigResource& of, ConfigQuery::Detail detail,
                       Instant deadline);
  /// A broker's own configs are known to itself.
  Result<std::shared_ptr<KafkaConnection>> connection_for(Task& task, const ConfigResource& of,
                                                          Instant deadline);

  Cluster& cluster_;
};

}  // namespace taffrail::client
