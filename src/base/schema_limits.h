// The cluster configs that bound the stored schemas. Brokers keep them, and gateways enforce them.
#pragma once

#include <string_view>

namespace taffrail {

inline constexpr std::string_view kSchemasBytesConfig = "taffrail.schemas.max.bytes";
inline constexpr std::string_view kSubjectBytesConfig = "taffrail.schemas.subject.max.bytes";
inline constexpr std::string_view kUserSchemasBytesConfig = "taffrail.schemas.user.max.bytes";

}  // namespace taffrail
