#include "group/subscriptions.h"

#include <utility>

#include "base/check.h"
#include "group/metadata_hash.h"

namespace taffrail::group {

// The new is added before the old is removed, so that a name in both leaves the hash valid.
void Subscriptions::set(const std::string& member, std::optional<Subscription> subscription) {
  const auto before = members_.extract(member);
  if (subscription) {
    const auto [place, fresh] = distinct_.try_emplace(*std::move(subscription));
    if (fresh) add(place->first.names);
    if (!place->first.expression.empty()) ++expressions_[place->first.expression];
    ++place->second;
    members_[member] = place;
  }
  if (before.empty()) return;
  const Distinct::iterator old = before.mapped();
  const std::string& expression = old->first.expression;
  if (!expression.empty() && --expressions_.at(expression) == 0) expressions_.erase(expression);
  if (--old->second > 0) return;
  remove(old->first.names);
  distinct_.erase(old);
}

void Subscriptions::rematch(const std::vector<std::string>& before,
                            const std::vector<std::string>& after) {
  add(after);
  remove(before);
}

void Subscriptions::add(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (++uses_[name] > 1) continue;
    names_.insert(name);
    hashed_version_ = -1;
  }
}

void Subscriptions::remove(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    const auto uses = uses_.find(name);
    CHECK(uses != uses_.end(), "only a name that was counted is removed");
    if (--uses->second > 0) continue;
    uses_.erase(uses);
    names_.erase(name);
    hashed_version_ = -1;
  }
}

const Subscriptions::Subscription& Subscriptions::of(const std::string& member) const {
  static const Subscription kNothing;
  const auto it = members_.find(member);
  return it == members_.end() ? kNothing : it->second->first;
}

int64_t Subscriptions::hash(const Topics& topics) {
  if (std::exchange(hashed_version_, topics.version()) != topics.version())
    hash_ = metadata_hash(names_, topics);
  return hash_;
}

}  // namespace taffrail::group
