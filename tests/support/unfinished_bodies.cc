// Every suite links this file, so that a test fails if a body of World::run_fiber() does not
// finish.
#include <gtest/gtest.h>

#include "sim/world/unfinished.h"

namespace taffrail::tests {
namespace {

void fail_test(std::source_location call, std::string_view why) {
  ADD_FAILURE_AT(call.file_name(), static_cast<int>(call.line()))
      << "the body did not finish: " << why;
}

[[maybe_unused]] const auto kInstalled = sim::on_unfinished_body = fail_test;

}  // namespace
}  // namespace taffrail::tests
