#include "client/admin/config_admin.h"

#include "base/text/numbers.h"
#include "client/admin/admin_calls.h"
#include "protocol/messages/list_config_resources.h"

namespace taffrail::client {

using calls::alteration;
using calls::verdict;
using protocol::ConfigResourceType;

Result<std::shared_ptr<KafkaConnection>> ConfigAdmin::connection_for(Task& task,
                                                                     const ConfigResource& of,
                                                                     Instant deadline) {
  const bool of_broker =
      of.type == ConfigResourceType::kBroker || of.type == ConfigResourceType::kBrokerLogger;
  if (!of_broker || of.name.empty()) return cluster_.connect_any(task, deadline);
  int32_t id = 0;
  if (!read_number_into(of.name, id))
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a broker id", of.name));
  if (!cluster_.brokers().contains(BrokerId(id))) TRY(cluster_.refresh(task, {}, deadline));
  return cluster_.connect(task, BrokerId(id), deadline);
}

Result<Configs> ConfigAdmin::read(Task& task, const ConfigResource& of, ConfigQuery::Detail detail,
                                  Instant deadline) {
  ConfigQuery query(of.type, std::nullopt, detail);
  query.add(of.name);
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline, [&]() -> Result<Configs> {
    const auto connection = TRY(connection_for(task, of, deadline));
    return query.only(TRY(connection->call(task, query.request(), deadline)));
  });
}

Result<Configs> ConfigAdmin::describe(Task& task, const ConfigResource& of, Instant deadline) {
  return read(task, of, ConfigQuery::Detail::kSynonyms, deadline);
}

Result<std::vector<ConfigEntry>> ConfigAdmin::entries(Task& task, const ConfigResource& of,
                                                      Instant deadline) {
  std::vector<ConfigEntry> all;
  for (const auto& c : TRY(read(task, of, ConfigQuery::Detail::kValues, deadline)))
    all.push_back({c.name, c.value, c.config_source, c.read_only, c.is_sensitive});
  return all;
}

Result<> ConfigAdmin::alter(Task& task, const ConfigResource& of,
                            const std::map<std::string, std::optional<std::string>>& changes,
                            Instant deadline, bool validate_only) {
  auto request = alteration(of.type, of.name, changes);
  request.validate_only = validate_only;
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
    const auto connection = TRY(connection_for(task, of, deadline));
    const auto answer = TRY(connection->call(task, request, deadline));
    if (answer.responses.size() != 1) return mismatched_response("IncrementalAlterConfigs");
    return verdict(answer.responses[0], of.name);
  });
}

Result<std::vector<std::string>> ConfigAdmin::names(Task& task, ConfigResourceType type,
                                                    Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline,
               [&]() -> Result<std::vector<std::string>> {
                 protocol::ListConfigResourcesRequest request;
                 request.resource_types = {type};
                 const auto answer = TRY(cluster_.call_any(task, request, deadline));
                 TRY(check_code(answer.error_code, "ListConfigResources"));
                 std::vector<std::string> names;
                 for (const auto& resource : answer.config_resources)
                   if (resource.resource_type == type) names.push_back(resource.resource_name);
                 std::sort(names.begin(), names.end());
                 return names;
               });
}

Result<std::vector<ConfigAdmin::QuotaEntry>> ConfigAdmin::quotas(Task& task,
                                                                 const QuotaFilter& filter,
                                                                 Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline,
               [&]() -> Result<std::vector<QuotaEntry>> {
                 auto answer = TRY(cluster_.call_any(task, filter, deadline));
                 TRY(verdict(answer, "quotas"));
                 return std::move(answer.entries).value_or(std::vector<QuotaEntry>());
               });
}

Result<> ConfigAdmin::alter_quotas(Task& task, const QuotaChange& change, Instant deadline,
                                   bool validate_only) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
    protocol::AlterClientQuotasRequest request;
    request.entries.push_back(change);
    request.validate_only = validate_only;
    const auto answer = TRY(cluster_.call_any(task, request, deadline));
    if (answer.entries.size() != 1) return mismatched_response("AlterClientQuotas");
    return verdict(answer.entries[0], "quotas");
  });
}

}  // namespace taffrail::client
