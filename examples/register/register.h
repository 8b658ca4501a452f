// A register that holds one number on several replicas. The number only grows. It is meant to
// survive the loss of power on every machine, but register.cc has a bug
// (docs/simulate/tutorial.md).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "runtime/runtime.h"

namespace example {

using namespace taffrail;

/// Explanations follow a number through the notes that have it as a subject.
inline Subject number(int64_t value) { return {"number", "register", value, value}; }

/// The process of one replica. It runs for as long as the result lives.
std::shared_ptr<void> start_replica(Runtime& runtime);

/// The client's side. Both calls try again until a majority of `replicas` has answered.
Result<> write(Task& task, Runtime& runtime, const std::vector<std::string>& replicas,
               int64_t value);
Result<int64_t> read(Task& task, Runtime& runtime, const std::vector<std::string>& replicas);

}  // namespace example
