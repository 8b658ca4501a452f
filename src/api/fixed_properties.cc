#include "api/fixed_properties.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/broker_properties.h"
#include "base/text/strings.h"
#include "controller/configs/setting_keys.h"
#include "crypto/digest.h"
#include "security/credentials.h"
#include "settings/node_settings.h"

namespace taffrail::handlers {
namespace {

bool is_dynamic_property(std::string_view name) {
  return find_topic_config_by_synonym(name) || find_setting(broker_config_keys(), name);
}

bool names_current_store(const security::Credentials& credentials, const std::string& name,
                         std::string_view value) {
  const auto& current = credentials.store_properties;
  // A store's type is recognised by its contents.
  if (const std::string type = upper_case(value); name.ends_with("store.type"))
    return current.contains(name.substr(0, name.rfind('.')) + ".location") &&
           (type == "JKS" || type == "PKCS12" || type == "PEM");
  const auto known = current.find(name);
  return known != current.end() && crypto::same_secret(known->second, value);
}

}  // namespace

std::string why_property_is_fixed(std::string_view name) {
  if (is_dynamic_property(name)) return {};
  const std::string in_ms = fmt::format("{}.ms", name.substr(0, name.rfind('.')));
  if ((name.ends_with(".hours") || name.ends_with(".minutes")) && is_dynamic_property(in_ms))
    return fmt::format("Set {} instead.", in_ms);
  if (const TopicConfigKey* of_topic = find_topic_config_key(name))
    return of_topic->broker_synonym.empty()
               ? "This topic config has no default for the cluster, so set it on each topic."
               : fmt::format("Set {} instead.", of_topic->broker_synonym);
  switch (classify_broker_property(name)) {
    case PropertyClass::kUnknown:
      return "There is no such property.";
    case PropertyClass::kTuning:
      return "It has no effect here.";
    case PropertyClass::kRefused:
      return fmt::format("It is not supported: {}.", why_refused(name, "any value"));
    case PropertyClass::kPlaces:
    case PropertyClass::kSecures:
    case PropertyClass::kActs:
      break;
  }
  const auto& settings = node_settings();
  const auto setting = std::ranges::find(settings, name, &NodeSetting::kafka);
  return fmt::format(
      "Change it in the node's configuration{}, and restart the node.{}",
      setting == settings.end() ? "" : fmt::format(" ({} in node.toml)", setting->key),
      name.contains("store.") ? " A store that is replaced at its path is loaded without a restart."
                              : "");
}

Result<bool> take_fixed_properties(BrokerContext& broker, AlterConfigsCommand::Resource& resource) {
  using Op = AlterConfigsCommand::Op;
  const auto is_fixed = [](const AlterConfigsCommand::Change& change) {
    return change.op != Op::kDelete && change.value && !is_dynamic_property(change.name);
  };
  const bool is_here = resource.name == std::to_string(broker.id().value);
  for (const AlterConfigsCommand::Change& change : resource.changes) {
    if (!is_fixed(change) ||
        (is_here && change.op == Op::kSet &&
         names_current_store(*broker.credentials(), change.name, *change.value)))
      continue;
    return fail(Errc::kInvalid, fmt::format("Cannot update these configs dynamically: {}. {}",
                                            change.name, why_property_is_fixed(change.name)));
  }
  return std::erase_if(resource.changes, is_fixed) > 0;
}

Result<> await_renewal(Task& task, BrokerContext& broker) {
  constexpr Duration kLoadTime = 1_s;
  TRY(broker.runtime().sleep_for(task, security::kReloadInterval + kLoadTime));
  const std::string& trouble = broker.credentials()->trouble;
  if (trouble.empty()) return {};
  return fail(Errc::kInvalid, trouble + ". The broker keeps its earlier certificates.");
}

}  // namespace taffrail::handlers
