// The quotas of users, client ids and addresses.
#include <fmt/core.h>

#include "admin/quotas.h"
#include "gateway/console/access.h"
#include "gateway/console/cluster_handlers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

/// An object of the body whose members are strings, numbers or null.
Outcome<admin::QuotaLimits> texts_in_body(const Call& call, std::string_view object) {
  admin::QuotaLimits texts;
  for (const auto& [name, value] : *call.body.find(object)->object()) {
    std::optional<std::string> text;
    if (value.string()) text = *value.string();
    if (value.number()) text = value.number()->text;
    TRY(access::check_length("name of a member", name));
    TRY(access::check_length("value of a member", text.value_or("")));
    if (!text && !value.is_null())
      return refuse(
          400, fmt::format("The member \"{}\" cannot be {}.", escaped(name), value.kind_name()));
    if (!texts.emplace(name, text).second)
      return refuse(400, fmt::format("The member \"{}\" occurs twice.", escaped(name)));
  }
  if (texts.empty()) return refuse(400, fmt::format("The member \"{}\" is empty.", object));
  return texts;
}

}  // namespace

Outcome<http::Response> get_quotas(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name"}));
  TRY(access::reach_brokers(task, call));
  const auto quotas =
      TRY(needing_on_cluster(security::Operation::kDescribeConfigs,
                             admin::read_quotas(task, call.caller->cluster(), call.deadline)));
  std::vector<std::pair<std::string, const admin::QuotaOwner*>> rows;
  for (const auto& [owner, limits] : quotas)
    if (std::string name = admin::quota_owner_text(owner); paging.matches(name))
      rows.emplace_back(std::move(name), &owner);
  std::vector<SortKey> keys;
  for (const auto& [name, owner] : rows) keys.emplace_back(name);
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const auto& [name, owner] = rows[index];
    json::Object entity;
    json::Object limits;
    for (const auto& [type, its] : *owner) entity.emplace_back(type, its ? *its : json::Value());
    for (const auto& [key, value] : quotas.at(*owner))
      limits.emplace_back(key, json::Number{*value});
    items.emplace_back(json::Object{{"name", name}, {"entity", entity}, {"limits", limits}});
  }
  return call.reply(page_of(std::move(items), rows.size()));
}

Outcome<http::Response> change_quota(Task& task, Call& call) {
  const admin::QuotaOwner owner = TRY(texts_in_body(call, "entity"));
  const admin::QuotaLimits limits = TRY(texts_in_body(call, "limits"));
  admin::Inquiry inquiry(call.caller->cluster());
  TRY(from_brokers(admin::choose_broker(task, inquiry)));
  TRY(needing_on_cluster(
      security::Operation::kAlterConfigs,
      admin::change_quota(task, inquiry.cluster(), owner, limits, call.deadline)));
  return call.reply(json::Object{{"name", admin::quota_owner_text(owner)}});
}

}  // namespace taffrail::gateway::console::cluster_api
