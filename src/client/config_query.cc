#include "client/config_query.h"

#include <algorithm>
#include <map>

#include "base/check.h"
#include "client/connection.h"

namespace taffrail::client {
namespace {

std::string subject_of_configs(protocol::ConfigResourceType type, const std::string& name) {
  using enum protocol::ConfigResourceType;
  if (type == kTopic) return "topic " + name;
  if (type == kGroup) return "group " + name;
  if (type == kBroker) return name.empty() ? "the cluster" : "broker " + name;
  return name;
}

}  // namespace

std::optional<std::string> value_in(const Configs& configs, std::string_view name) {
  const auto found = std::ranges::find(configs, name, &Configs::value_type::name);
  return found == configs.end() ? std::nullopt : found->value;
}

ConfigQuery::ConfigQuery(protocol::ConfigResourceType type, Keys keys, Detail detail)
    : type_(type),
      keys_(std::move(keys)),
      request_{.include_synonyms = detail != Detail::kValues,
               .include_documentation = detail == Detail::kSynonymsAndDocumentation} {}

ConfigQuery& ConfigQuery::add(std::string name) {
  request_.resources.push_back({type_, std::move(name), keys_});
  return *this;
}

std::vector<Result<Configs>> ConfigQuery::configs(
    const protocol::DescribeConfigsResponse& response) const {
  std::map<std::string_view, const protocol::DescribeConfigsResponse::Resource*> results;
  for (const auto& result : response.results) results[result.resource_name] = &result;
  const auto read = [&](const std::string& name) -> Result<Configs> {
    const auto found = results.find(name);
    if (found == results.end()) return mismatched_response("DescribeConfigs");
    TRY(check_code(found->second->error_code, subject_of_configs(type_, name),
                   found->second->error_message.value_or("")));
    Configs sorted = found->second->configs;
    std::ranges::sort(sorted, {}, &Configs::value_type::name);
    return sorted;
  };
  std::vector<Result<Configs>> all;
  all.reserve(request_.resources.size());
  for (const auto& asked : request_.resources) all.push_back(read(asked.resource_name));
  return all;
}

Result<Configs> ConfigQuery::only(const protocol::DescribeConfigsResponse& response) const {
  CHECK(request_.resources.size() == 1, "the query names one resource");
  return std::move(configs(response).front());
}

}  // namespace taffrail::client
