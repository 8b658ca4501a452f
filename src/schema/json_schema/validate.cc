// Checks a value against a JSON Schema.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/utf8.h"
#include "schema/json_schema/model.h"
#include "schema/json_schema/text.h"

namespace taffrail::schema::json_schema {
namespace {

Kind kind_of(const json::Value& value) {
  if (value.string() != nullptr) return Kind::kString;
  if (value.number() != nullptr) return Kind::kNumber;
  if (value.object() != nullptr) return Kind::kObject;
  if (value.array() != nullptr) return Kind::kArray;
  return value.is_null() ? Kind::kNull : Kind::kBoolean;
}

bool has_other_type(const Node& node, const json::Value& value) {
  return node.typed && node.kind != kind_of(value);
}

class Validator {
 public:
  Validator(const Model& model, size_t steps) : model_(model), steps_(steps), budget_(steps) {}

  Result<> run(const json::Value& value) {
    const Validity validity = check(*model_.root, value);
    if (too_deep_)
      return fail(Errc::kTooLarge, fmt::format("validating the record follows the schema more "
                                               "than {} levels deep",
                                               kDepthMax));
    if (budget_.exceeded())
      return fail(Errc::kTooLarge,
                  fmt::format("validating the record takes more than {} steps", steps_));
    if (validity == kInvalid) return fail(Errc::kInvalid, std::move(problem_));
    return {};
  }

 private:
  /// A keyword that is not checked gives kUnknown. Such a value is accepted, also where `not` or
  /// `oneOf` would turn a wrong kValid into a refusal. The worst of several results is the least.
  enum Validity : uint8_t { kInvalid, kUnknown, kValid };

  /// `problem` is called only if the refusal will be reported.
  template <class Problem>
  Validity refuse(const Problem& problem) {
    if (trials_ == 0 && problem_.empty())
      problem_ = (path_.empty() ? "the record " : "'" + path_text(model_.title, path_) + "' ") +
                 std::string(problem());
    return kInvalid;
  }
  /// Checks a schema that the value need not match.
  Validity attempt(const Node& node, const json::Value& value) {
    ++trials_;
    const Validity validity = check(node, value);
    --trials_;
    return validity;
  }
  Validity check_at(Step step, const Node& node, const json::Value& value) {
    path_.push_back(step);
    const Validity validity = check(node, value);
    path_.pop_back();
    return validity;
  }
  std::string key(const json::Value& value) {
    std::string made = budget_.exceeded() ? "" : key_of(value);
    // A key can be far shorter than its value, so the value's own text is charged.
    if (!budget_.exceeded()) budget_.spend(2 + value.text().size() / 2);
    return made;
  }

  Validity check(const Node& node, const json::Value& value) {
    if (depth_ == kDepthMax) too_deep_ = true;
    if (too_deep_ || !budget_.spend(1)) return kInvalid;
    ++depth_;
    const Validity validity = check_kind(node.resolved(), value);
    --depth_;
    return validity;
  }

  Validity refuse_type(const Node& node, const json::Value& value) {
    return refuse(
        [&] { return fmt::format("must be {}, but is {}", describe(node), value.kind_name()); });
  }

  Validity check_kind(const Node& node, const json::Value& value) {
    if (has_other_type(node, value)) return refuse_type(node, value);
    switch (node.kind) {
      case Kind::kNothing:
        return refuse([] { return "is not allowed by the schema"; });
      case Kind::kString:
        return value.string() != nullptr ? check_string(node, *value.string()) : kValid;
      case Kind::kNumber:
        return value.number() != nullptr ? check_number(node, value.number()->text) : kValid;
      case Kind::kArray:
        return value.array() != nullptr ? check_array(node, *value.array()) : kValid;
      case Kind::kObject:
        return value.object() != nullptr ? check_object(node, value) : kValid;
      case Kind::kConst:
      case Kind::kEnum:
        if (std::ranges::binary_search(node.values, key(value))) return kValid;
        return refuse([&] {
          return node.kind == Kind::kConst ? "must be " + describe(node)
                                           : "is not among the values of its enum";
        });
      case Kind::kNot: {
        const Validity inner = attempt(*node.parts[0], value);
        if (inner == kValid) return refuse([] { return "matches the schema of a `not`"; });
        return inner == kInvalid ? kValid : kUnknown;
      }
      case Kind::kIf: {
        const Validity condition = attempt(*node.parts[0], value);
        if (condition == kUnknown) return kUnknown;
        return check(*node.parts[condition == kValid ? 1 : 2], value);
      }
      case Kind::kAllOf: {
        if (node.unchecked) return kUnknown;
        Validity all = kValid;
        for (size_t i = 0; i < node.parts.size() && all != kInvalid; ++i)
          all = std::min(all, check(*node.parts[i], value));
        return all;
      }
      case Kind::kAnyOf:
      case Kind::kOneOf:
        return check_alternatives(node, value);
      default:
        return kValid;
    }
  }

  Validity check_alternatives(const Node& node, const json::Value& value) {
    if (!budget_.spend(node.parts.size() / 4)) return kInvalid;
    std::vector<const Node*> candidates;
    for (const Node* branch : node.parts)
      if (!has_other_type(branch->resolved(), value)) candidates.push_back(branch);
    if (candidates.empty()) return refuse_type(node, value);
    // The only branch of the value's type gives a more exact message.
    if (candidates.size() == 1) return check(*candidates[0], value);
    size_t valid = 0;
    bool unknown = false;
    for (const Node* branch : candidates) {
      const Validity validity = attempt(*branch, value);
      if (validity == kValid && node.kind == Kind::kAnyOf) return kValid;
      if (validity == kValid && ++valid > 1)
        return refuse([] { return "matches more than one branch of a oneOf"; });
      unknown = unknown || validity == kUnknown;
    }
    if (unknown || valid == 1) return unknown ? kUnknown : kValid;
    return refuse([&] { return "matches none of its alternatives: " + describe(node); });
  }

  Validity check_bounds(const Node& node, const Decimal& number, bool of_matches = false) {
    for (const Bound& bound : node.bounds) {
      const BoundRule& rule = *bound.rule;
      const auto order = rule.upper ? number <=> bound.limit : bound.limit <=> number;
      if (rule.counts_matches != of_matches || (rule.exclusive ? order < 0 : order <= 0)) continue;
      return refuse([&] {
        return fmt::format("violates {} {} with {}", rule.keyword, excerpt(bound.limit.text()),
                           excerpt(number.text()));
      });
    }
    return kValid;
  }
  Validity check_count(const Node& node, size_t count, bool of_matches = false) {
    if (node.bounds.empty()) return kValid;
    return check_bounds(node, Decimal::parse(std::to_string(count)), of_matches);
  }

  Validity check_number(const Node& node, const std::string& text) {
    if (!budget_.spend(2 + text.size() / 4)) return kInvalid;
    const Decimal number = Decimal::parse(text);
    if (node.integer && !number.is_integer())
      return refuse([&] { return "must be an integer, but is " + excerpt(text); });
    if (node.multiple_of != nullptr && !number.is_multiple_of(*node.multiple_of))
      return refuse([&] { return "must be a multiple of " + node.multiple_of->text(); });
    return check_bounds(node, number);
  }

  Validity check_string(const Node& node, const std::string& text) {
    if (!node.bounds.empty() && budget_.spend_on_bytes(text.size())) {
      if (check_count(node, character_count(text)) == kInvalid) return kInvalid;
    }
    const auto matches = node.pattern != nullptr ? node.pattern->search(text, budget_) : true;
    if (matches == false)
      return refuse([&] { return "does not match the pattern " + excerpt(node.pattern->text()); });
    return matches.has_value() && !node.unchecked ? kValid : kUnknown;
  }

  Validity check_array(const Node& node, const json::Array& items) {
    if (!budget_.spend(items.size() / 4)) return kInvalid;
    Validity all = std::min(check_count(node, items.size()), node.unevaluated ? kUnknown : kValid);
    const Node* rest = node.tuple ? node.additional : node.items;
    Names seen;
    size_t contained = 0;
    bool count_is_known = node.contains != nullptr;
    for (size_t i = 0; i < items.size() && all != kInvalid; ++i) {
      if (const Node* schema = i < node.parts.size() ? node.parts[i] : rest)
        all = std::min(all, check_at({Step::kItem, {}, i}, *schema, items[i]));
      if (node.unique && !seen.insert(key(items[i])).second)
        return refuse(
            [&] { return fmt::format("must have unique items, but repeats item {}", i); });
      const Validity match = count_is_known ? attempt(*node.contains, items[i]) : kInvalid;
      if (match == kValid) ++contained;
      if (match == kUnknown) count_is_known = false;
    }
    if (node.contains == nullptr || all == kInvalid) return all;
    if (!count_is_known) return kUnknown;
    // Since draft 2019-09, `contains` always comes with a bound.
    if (contained == 0 && (node.bounds.empty() || !node.bounds.back().rule->counts_matches))
      return refuse([] { return "has no item that matches `contains`"; });
    return std::min(all, check_count(node, contained, true));
  }

  Validity check_object(const Node& node, const json::Value& value) {
    const Members& members = *node.members;
    std::set<std::string_view> present;
    Validity all = node.unevaluated != nullptr ? kUnknown : kValid;
    for (const auto& [name, member] : *value.object()) {
      if (!budget_.spend(4 + name.size() / 8)) return kInvalid;
      present.insert(name);
      all = std::min(all, check_property(node, name, member));
      if (all == kInvalid) return all;
    }
    all = std::min({all, check_count(node, present.size()), require(members.required, present)});
    for (const std::string_view name : present) {
      if (all == kInvalid) break;
      if (const auto it = members.dependent_names.find(name); it != members.dependent_names.end())
        all = std::min(all, require(it->second, present));
      if (const auto it = members.dependent_schemas.find(name);
          it != members.dependent_schemas.end())
        all = std::min(all, check(*it->second, value));
    }
    return all;
  }

  Validity require(const Names& names, const std::set<std::string_view>& present) {
    for (const std::string& name : names)
      if (!budget_.spend_on_bytes(name.size()) || !present.contains(name))
        return refuse([&] { return "lacks the required property '" + excerpt(name) + "'"; });
    return kValid;
  }

  Validity check_property(const Node& node, const std::string& name, const json::Value& value) {
    const Members& members = *node.members;
    const Step step{Step::kProperty, name};
    Validity all = members.names != nullptr ? attempt(*members.names, name) : kValid;
    if (all == kInvalid)
      return refuse([&] { return "has the name '" + excerpt(name) + "', against propertyNames"; });
    const auto property = members.properties.find(name);
    bool declared = property != members.properties.end();
    if (declared) all = std::min(all, check_at(step, *property->second, value));
    for (const auto& [pattern, schema] : members.patterns) {
      if (!budget_.spend(1)) return kInvalid;
      const std::optional<bool> matches = pattern->search(name, budget_);
      if (matches == false) continue;
      declared = true;
      all = std::min(all, matches.has_value() ? check_at(step, *schema, value) : kUnknown);
    }
    if (declared || node.additional == nullptr) return all;
    return std::min(all, check_at(step, *node.additional, value));
  }

  const Model& model_;
  size_t steps_;
  Budget budget_;
  std::vector<Step> path_;
  std::string problem_;
  size_t depth_ = 0;
  size_t trials_ = 0;
  bool too_deep_ = false;
};

}  // namespace

Result<> validate(const Model& model, const json::Value& value, size_t size_bytes) {
  // The budget grows with the record, so that many small records cannot each use the maximum.
  const size_t steps = 20'000 + 16 * model.nodes.size() + 128 * size_bytes;
  return Validator(model, std::min<size_t>(steps, 10'000'000)).run(value);
}

}  // namespace taffrail::schema::json_schema
