// Describes a change for the audit log, by the records that it writes.
#pragma once

#include <span>
#include <string>

#include "registry/records.h"

namespace taffrail::registry {

/// For example "register version 2 of subject orders-value with id 7". Names are escaped. A long
/// list ends with the number of the changes that it leaves out.
std::string change_text(std::span<const StoredRecord> records);

}  // namespace taffrail::registry
