// The rules of a data contract. Confluent's serializers run them, and our encoders do not.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace taffrail::schema {

/// Whether writing by schema `id` skips a condition. `rule_set` is JSON, or empty. Errors: kInvalid
/// if a rule would have changed the record, for example by encrypting a field.
Result<bool> check_write_rules(int32_t id, std::string_view rule_set);

}  // namespace taffrail::schema
