#include "controller/roles.h"

#include <fmt/core.h>

#include "base/base64.h"
#include "base/text/strings.h"
#include "controller/configs/deletion_settings.h"
#include "security/identity.h"

namespace taffrail {
namespace {

constexpr const char* kRolesSetting = "process.roles";
constexpr const char* kSuperUsersSetting = "super.users";
constexpr const char* kControllerRole = "controller";

}  // namespace

ConfigMap controller_only_settings() { return {{kRolesSetting, kControllerRole}}; }

bool is_controller_only(const BrokerRecord& node) {
  const auto roles = node.settings.find(kRolesSetting);
  return roles != node.settings.end() && roles->second == kControllerRole;
}

bool is_controller_only(const ClusterImage& image, BrokerId node) {
  const BrokerRecord* record = image.find_broker(node);
  return record != nullptr && is_controller_only(*record);
}

std::vector<BrokerId> controller_only_nodes(const ClusterImage& image) {
  std::vector<BrokerId> nodes;
  for (const auto& [id, record] : image.brokers())
    if (is_controller_only(record)) nodes.push_back(id);
  return nodes;
}

// A certificate's name may contain the separators of the settings.
void register_super_users(const std::vector<std::string>& principals, ConfigMap& settings) {
  for (const std::string_view principal : principals)
    if (principal.starts_with(security::kUserPrefix))
      append_item(settings[kSuperUsersSetting],
                  to_base64(principal.substr(security::kUserPrefix.size()), Base64::kUrl), ",");
}

std::set<std::string> registered_super_users(const ClusterImage& image) {
  std::set<std::string> names;
  for (const auto& [id, node] : image.brokers())
    if (const auto listed = node.settings.find(kSuperUsersSetting); listed != node.settings.end())
      for (const std::string_view item : split_at(listed->second, ","))
        if (auto name = from_base64(item, Base64::kUrl)) names.insert(*std::move(name));
  return names;
}

bool needs_full_factor(const ClusterImage& image, const ConfigMap& statics) {
  return statics.contains(kStatedFactorConfig) && !controller_only_nodes(image).empty();
}

std::optional<std::string> why_role_is_refused(const ClusterImage& image,
                                               const BrokerRecord& node) {
  const BrokerId id = node.replica.node;
  // An earlier release that leads the metadata would place replicas on a controller.
  for (const auto& [other_id, other] : image.brokers())
    if (other_id != id && ((is_controller_only(node) && other.settings.empty()) ||
                           (is_controller_only(other) && node.settings.empty())))
      return fmt::format(
          "a cluster with separate controllers needs version 0.5 or later on every node: upgrade "
          "broker {}",
          (node.settings.empty() ? id : other_id).value);
  if (!is_controller_only(node)) return std::nullopt;
  if (image.has_replicas_on(id))
    return fmt::format(
        "node {0} has replicas of partitions, so it cannot be a controller only. Start it as a "
        "broker again. To change its role, run `taffrail cluster decommission {0}`, and then start "
        "it on an empty directory",
        id.value);
  return why_it_must_stay(image, id);
}

std::optional<std::string> why_not_assignable(const ClusterImage& image, BrokerId node) {
  const BrokerRecord* record = image.find_broker(node);
  if (record != nullptr && !is_controller_only(*record)) return std::nullopt;
  return fmt::format(
      "The manual partition assignment includes broker {}, but {}.", node.value,
      record == nullptr ? "no such broker is registered" : "that node is a controller only");
}

}  // namespace taffrail
