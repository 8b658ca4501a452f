#include "registry/guid.h"

#include <algorithm>
#include <map>

#include "crypto/digest.h"

namespace taffrail::registry {
namespace {

// Java sorts strings by UTF-16, where U+E000 to U+FFFF come after all higher characters. In UTF-8
// they begin with 0xee or 0xef.
struct JavaOrder {
  bool operator()(std::string_view a, std::string_view b) const {
    const auto rank = [](uint8_t byte) { return byte == 0xee || byte == 0xef ? byte + 256 : byte; };
    return std::ranges::lexicographical_compare(a, b, {}, rank, rank);
  }
};

// An array counts as a sorted set, and an object as a sorted map. Nothing separates their parts.
std::string digested(const json::Value* value) {
  if (value == nullptr || value->is_null()) return {};
  if (const std::string* text = value->string()) return *text;
  std::map<std::string, std::string, JavaOrder> sorted;
  if (const json::Array* items = value->array())
    for (const json::Value& item : *items) sorted.try_emplace(digested(&item));
  else if (const json::Object* members = value->object())
    for (const auto& [name, member] : *members) sorted[name] = digested(&member);
  else
    return value->text();
  std::string out;
  for (const auto& [name, member] : sorted) out.append(name).append(member);
  return out;
}

void append_digested_rule(const json::Value& rule, std::string& out) {
  for (const std::string_view name : {"name", "doc", "kind", "mode", "type", "tags", "params",
                                      "expr", "onSuccess", "onFailure"}) {
    const std::string text = digested(rule.find(name));
    out += text;
    if (text.empty() && name == "kind") out += "TRANSFORM";
    if (text.empty() && name == "mode") out += "WRITEREAD";
  }
  if (digested(rule.find("disabled")) == "true") out += '\1';
}

}  // namespace

SchemaGuid guid_of(const Definition& definition) {
  std::string input = definition.text;
  for (const Reference& reference : definition.references) {
    input.append(reference.name).append(reference.subject);
    for (const int shift : {24, 16, 8, 0}) input += static_cast<char>(reference.version >> shift);
  }
  if (!definition.metadata.empty()) {
    const json::Value metadata = json::parse(definition.metadata).value_or(json::Value());
    input += '\1';
    for (const std::string_view name : {"tags", "properties", "sensitive"})
      input += digested(metadata.find(name));
  }
  if (!definition.rule_set.empty()) {
    const json::Value rule_set = json::parse(definition.rule_set).value_or(json::Value());
    input += '\1';
    for (const std::string_view name : {"migrationRules", "domainRules", "encodingRules"})
      if (const json::Value* rules = rule_set.find(name); rules != nullptr && rules->array())
        for (const json::Value& rule : *rules->array()) append_digested_rule(rule, input);
    input += digested(rule_set.find("enableAt"));
  }
  return *schema_guid_of('\1' + crypto::md5(input));
}

}  // namespace taffrail::registry
