// Limits how much of something each user of the gateway holds at a time.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

namespace taffrail::gateway {

class Shares {
 public:
  using User = std::string;  ///< As Caller::user().
  /// It counts until it is destroyed, and must not be copied. It may outlive the Shares.
  using Held = std::shared_ptr<const User>;

  explicit Shares(size_t limit) : limit_(limit) {}

  /// Null if the user has reached the limit.
  Held take(const User& user) {
    if (by_user_.size() >= kUsersBeforeSweep)
      std::erase_if(by_user_, [](const auto& each) { return each.second.use_count() == 1; });
    Held& first = by_user_[user];
    if (first == nullptr) first = std::make_shared<const User>(user);
    return std::cmp_greater(first.use_count(), limit_) ? nullptr : first;
  }

 private:
  static constexpr size_t kUsersBeforeSweep = 2048;  ///< Twice the gateway's connections.

  const size_t limit_;
  std::map<User, Held> by_user_;
};

}  // namespace taffrail::gateway
