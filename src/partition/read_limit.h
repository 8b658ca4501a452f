// Where a reader's view of a partition ends.
#pragma once

#include <cstdint>

namespace taffrail {

enum class ReadLimit : uint8_t {
  kStable,     ///< At the last stable offset.
  kCommitted,  ///< At the high watermark.
  kHeld,       ///< With taffrail.deliver.cached, at the end of what a majority holds (I-D14).
};

}  // namespace taffrail
