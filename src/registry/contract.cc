#include "registry/contract.h"

#include <algorithm>
#include <map>
#include <utility>

namespace taffrail::registry {
namespace {

json::Value comparable(const json::Value& value) {
  if (const json::Array* items = value.array()) {
    json::Array all;
    for (const json::Value& item : *items) all.push_back(comparable(item));
    return all;
  }
  if (value.object() == nullptr) return value;
  std::map<std::string, json::Value> sorted;
  for (const auto& [name, member] : *value.object()) {
    json::Value kept = comparable(member);
    const bool is_default = kept.is_null() || kept == json::Value(false) ||
                            kept == json::Value(json::Array()) ||
                            kept == json::Value(json::Object());
    if (!is_default) sorted[name] = std::move(kept);
  }
  return json::Object(std::make_move_iterator(sorted.begin()),
                      std::make_move_iterator(sorted.end()));
}

json::Value comparable_object(std::string_view text) {
  if (text.empty()) return json::Object();
  const Result<json::Value> value = json::parse(text);
  return value && value->object() ? comparable(*value) : json::Object();
}

std::string text_unless_empty(const json::Value& object) {
  return object.object()->empty() ? "" : object.text();
}

// The member is added if it is missing.
json::Value& member_named(json::Value& object, std::string_view name) {
  if (object.object() == nullptr) object = json::Object();
  json::Object& members = *object.object();
  const auto found = std::ranges::find(members, name, &json::Member::first);
  return found != members.end() ? found->second : members.emplace_back(name, json::Value()).second;
}

json::Value& version_property(json::Value& metadata) {
  return member_named(member_named(metadata, "properties"), kVersionProperty);
}

}  // namespace

Contract contract_of(const Definition& definition) {
  Contract contract;
  contract.rule_set = text_unless_empty(comparable_object(definition.rule_set));
  if (definition.metadata.empty()) return contract;
  json::Value metadata = comparable_object(definition.metadata);
  const json::Value version = std::exchange(version_property(metadata), json::Value());
  if (!version.is_null()) contract.version = version.string() ? *version.string() : version.text();
  contract.metadata = text_unless_empty(comparable(metadata));
  return contract;
}

std::string with_version_property(std::string_view metadata, int64_t number) {
  json::Value changed = json::parse(metadata).value_or(json::Value());
  version_property(changed) = std::to_string(number);
  return changed.text();
}

}  // namespace taffrail::registry
