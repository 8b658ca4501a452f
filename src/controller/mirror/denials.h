// A restored or undeleted topic under another name gets the rules that deny access to its original.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "controller/mirror/records.h"
#include "security/rules.h"

namespace taffrail {

/// The first ten rules in quotes, for a message.
std::string text_of_rules(const std::vector<security::Rule>& rules);

/// Adds to `missing` the rules that `own` lacks to deny on `copy` what `from` denies on `original`.
void find_missing_denials(const security::Rules& from, const security::Rules& own,
                          const std::string& original, const std::string& copy,
                          std::set<security::Rule>& missing);

/// Fails with kInvalid if `mirror` would remove the `missing` rules again.
Result<> check_denials_stay(const MirrorRecord& mirror, const std::set<security::Rule>& missing);

}  // namespace taffrail
