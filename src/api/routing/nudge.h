// Ends a long poll that is one piece of a larger one.
#pragma once

#include "partition/partition.h"

namespace taffrail {

/// Asks a long poll to answer with what there is: another piece of the same request has enough.
struct Nudge {
  bool given = false;
  FetchWatch* waiting = nullptr;  ///< Woken by give().
  void give() {
    given = true;
    if (waiting != nullptr) waiting->wake();
  }
};

}  // namespace taffrail
