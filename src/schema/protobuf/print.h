// Writes a schema as source text.
//
// A record names its message by position, and a map or a group declares a nested message that takes
// a position. So messages are never reordered, and they are written between the maps and groups
// wherever their positions require it.
#pragma once

#include <string>

#include "base/result.h"
#include "schema/protobuf/load.h"

namespace taffrail::schema::protobuf {

enum class Order : uint8_t { kDeclared, kSorted };

/// Errors: kTooLarge if the text exceeds kTextSizeMax; kInvalid for what no source can express.
Result<std::string> print(const Loaded& schema, Order order);

}  // namespace taffrail::schema::protobuf
