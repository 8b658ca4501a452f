// Kafka's ssl.principal.mapping.rules, which turn the subject of a client's certificate into the
// name of a user.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail::security {

/// Immutable, and cheap to copy.
class PrincipalRules {
 public:
  /// `text` is a list of DEFAULT and RULE:pattern/replacement/[LU], separated by commas. Errors:
  /// kInvalid, also for a pattern that RE2 cannot run or would read differently from Java.
  static Result<PrincipalRules> parse(std::string_view text);

  /// The name, without "User:", from the first rule whose pattern matches all of `subject`.
  /// Errors: kRefused if no rule matches, if the name is empty, or if L or U would have to change a
  /// letter beyond Latin-1.
  Result<std::string> apply(std::string_view subject) const;

 private:
  struct Rule;
  std::vector<std::shared_ptr<const Rule>> rules_;  ///< Null stands for DEFAULT.
};

}  // namespace taffrail::security
