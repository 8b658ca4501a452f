// What the members of a consumer group subscribe to. It is counted as it changes, so that no
// heartbeat has to look at the subscriptions of other members.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "group/topics.h"

namespace taffrail::group {

class Subscriptions {
 public:
  struct Subscription {
    std::vector<std::string> names;
    std::string expression;  ///< Empty if there is none.
    auto operator<=>(const Subscription&) const = default;
  };

  /// Sets a member's subscription, or with nothing removes the member.
  void set(const std::string& member, std::optional<Subscription> subscription);
  /// The topics that an expression stands for were `before`, and are `after`.
  void rematch(const std::vector<std::string>& before, const std::vector<std::string>& after);

  /// Members that subscribe alike share one address. It is valid until the next set().
  const Subscription& of(const std::string& member) const;
  /// The number of members that use each expression.
  const std::map<std::string, size_t>& expressions() const { return expressions_; }
  /// The names that somebody reads, by name or by expression.
  const std::set<std::string>& names() const { return names_; }
  /// metadata_hash() of names(). It is computed again only after they or the topics have changed.
  int64_t hash(const Topics& topics);

 private:
  using Distinct = std::map<Subscription, size_t>;

  void add(const std::vector<std::string>& names);
  void remove(const std::vector<std::string>& names);

  Distinct distinct_;  ///< With the number of members that have each.
  std::map<std::string, Distinct::iterator> members_;
  std::map<std::string, size_t> expressions_;
  /// How many distinct subscriptions and expressions have each name in `names_`.
  std::map<std::string, size_t> uses_;
  std::set<std::string> names_;
  int64_t hash_ = 0;
  int64_t hashed_version_ = -1;
};

}  // namespace taffrail::group
