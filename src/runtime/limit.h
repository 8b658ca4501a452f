// Limits that a short simulated run would never reach.
#pragma once

#include <string_view>
#include <type_traits>

#include "runtime/runtime.h"

namespace taffrail {

/// Returns `real` in production. A simulated run gets `small` whenever the fault point `name`
/// fires, so the caller must be correct with a limit that changes from one call to the next.
template <class T>
T drawn_limit(Runtime& runtime, std::string_view name, T real, std::type_identity_t<T> small) {
  return runtime.fault_point(name) ? small : real;
}

}  // namespace taffrail
