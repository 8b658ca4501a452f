// Rules whose author has probably taken a name for a pattern.
#pragma once

#include <optional>
#include <string>

#include "security/acl.h"

namespace taffrail::security {

/// Why a `*` in the rule's principal or topic is no wildcard; nothing if there is no such `*`.
std::optional<std::string> why_no_wildcard(const Rule& rule);

}  // namespace taffrail::security
