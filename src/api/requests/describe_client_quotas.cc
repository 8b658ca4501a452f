#include "protocol/messages/describe_client_quotas.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "api/common.h"

namespace taffrail::handlers {

using protocol::DescribeClientQuotasRequest;
using protocol::DescribeClientQuotasResponse;
using protocol::ErrorCode;
using protocol::QuotaMatch;

namespace {

using Component = DescribeClientQuotasRequest::Component;

/// Why a filter cannot be; nothing if it can.
std::optional<std::pair<ErrorCode, std::string>> bad_filter(
    const DescribeClientQuotasRequest& message) {
  using Refusal = std::pair<ErrorCode, std::string>;
  std::set<std::string_view> types;
  for (const Component& component : message.components) {
    const std::string& type = component.entity_type;
    if (type.empty())
      return Refusal{ErrorCode::kInvalidRequest, "Unexpected empty filter component entity type"};
    if (type != "user" && type != "client-id" && type != "ip")
      return Refusal{ErrorCode::kUnsupportedVersion,
                     fmt::format("Custom entity type '{}' not supported", type)};
    if (!types.insert(type).second)
      return Refusal{ErrorCode::kInvalidRequest,
                     fmt::format("Duplicate filter component entity type '{}'", type)};
    if (component.match_type < QuotaMatch::kExact || component.match_type > QuotaMatch::kAny)
      return Refusal{
          ErrorCode::kInvalidRequest,
          fmt::format("Unexpected match type {}", static_cast<int>(component.match_type))};
    if ((component.match_type == QuotaMatch::kExact) != component.match.has_value())
      return Refusal{
          ErrorCode::kInvalidRequest,
          "A match value is required for the exact match type, and not allowed for the others"};
  }
  if (types.contains("ip") && types.size() > 1)
    return Refusal{ErrorCode::kInvalidRequest,
                   "Invalid entity filter component combination, IP filter component should not be "
                   "used with user or clientId filter component."};
  return std::nullopt;
}

bool matches(const DescribeClientQuotasRequest& message, const QuotaEntity& entity) {
  if (message.strict && entity.size() != message.components.size()) return false;
  return std::all_of(message.components.begin(), message.components.end(),
                     [&](const Component& component) {
                       const auto part = entity.find(component.entity_type);
                       if (part == entity.end()) return false;
                       if (component.match_type == QuotaMatch::kAny) return true;
                       return part->second == component.match;  // The default one has no name.
                     });
}

}  // namespace

Outcome<DescribeClientQuotasResponse> describe_client_quotas(const Request& request,
                                                             DescribeClientQuotasRequest message) {
  DescribeClientQuotasResponse response;
  if (const auto bad = bad_filter(message)) {
    response.error_code = bad->first;
    response.error_message = bad->second;
    response.entries.reset();
    return response;
  }
  for (const auto& [entity, values] : request.broker.controller().image().settings().quotas) {
    if (!matches(message, entity)) continue;
    auto& entry = response.entries->emplace_back();
    for (const auto& [type, name] : entity) entry.entity.push_back({type, name, {}});
    for (const auto& [key, value] : values) entry.values.push_back({key, value, {}});
  }
  return response;
}

}  // namespace taffrail::handlers
