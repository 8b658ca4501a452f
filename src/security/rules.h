// A set of access rules, indexed by principal and resource. A check or a change takes time in
// proportion to the logarithm of the set's size. security/authorizer.h decides with it.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "security/acl.h"

namespace taffrail::security {

class Rules {
 public:
  /// Returns false, and changes nothing, if the rule is invalid or exists.
  bool add(const Rule& rule);
  /// Returns false if the rule does not exist.
  bool remove(const Rule& rule);
  bool contains(const Rule& rule) const;
  size_t size() const { return size_; }
  /// The length of all names, principals and hosts.
  size_t text_bytes() const { return text_bytes_; }

  /// The rules that a valid filter selects, sorted. Adds a measure of the work to `*steps`. A
  /// filter without a name reads every rule of its principal, and one without a principal visits
  /// them all.
  std::vector<Rule> matching(const RuleFilter& filter, size_t* steps = nullptr) const;

  /// The operations that rules name for one principal, resource and host, without those that they
  /// imply.
  struct Named {
    Operations allowed = 0;
    Operations denied = 0;
    bool operator==(const Named&) const = default;
  };
  /// By the host as the rules spell it.
  using Hosts = std::map<std::string, Named, std::less<>>;
  using Visit = std::function<void(PatternType, const std::string& name, const Hosts&)>;
  /// Visits the literal, wildcard and prefixed patterns of exactly this principal that apply to the
  /// resource.
  void each_applying(std::string_view principal, ResourceType type, std::string_view name,
                     const Visit& visit) const;
  /// Visits all patterns of exactly this principal.
  void each_of(std::string_view principal, ResourceType type, const Visit& visit) const;
  /// The first principal, from `from` on, that has a rule of the type; empty if there is none.
  std::string_view first_principal(ResourceType type, std::string_view from) const;
  /// The same, after `after`.
  std::string_view next_principal(ResourceType type, std::string_view after) const;
  /// Whether a rule of any principal applies to the resource.
  bool covers(ResourceType type, std::string_view name) const;
  /// The first name that passes `test`, among one name for each pattern and one for all other
  /// resources; empty if none does. Every possible resource has the rules of one of these names.
  std::string find_example(ResourceType type,
                           const std::function<bool(std::string_view)>& test) const;

  bool operator==(const Rules&) const = default;

 private:
  /// No map in the index holds an empty value, so equal sets of rules have equal indexes.
  template <class Value>
  struct Patterns {
    std::map<std::string, Value, std::less<>> literal;
    std::map<std::string, Value, std::less<>> prefixed;
    bool operator==(const Patterns&) const = default;
  };
  struct OfType {
    std::map<std::string, Patterns<Hosts>, std::less<>> principals;
    Patterns<size_t> counts;  ///< The number of rules, over all principals.
    bool operator==(const OfType&) const = default;
  };
  const Patterns<Hosts>* find(std::string_view principal, ResourceType type) const;

  std::array<OfType, static_cast<size_t>(ResourceType::kUser) + 1> types_;
  size_t size_ = 0;
  size_t text_bytes_ = 0;
};

inline size_t text_bytes_of(const Rule& rule) {
  return rule.name.size() + rule.principal.size() + rule.host.size();
}

}  // namespace taffrail::security
