// The name that a scratch file has in its shard's directory until it is unlinked.
#pragma once

#include <string_view>

namespace taffrail {

/// A crash may leave such a file behind. It holds nothing that is needed.
inline constexpr std::string_view kScratchFile = "scratch";

}  // namespace taffrail
