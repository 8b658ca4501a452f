// The parser of SQL, and the changes that are made to its tree.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/check.h"
#include "query/support/expression_body.h"
#include "schema/schema.h"
#include "sim/world/world.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace taffrail;
  static const auto stacks = std::make_shared<StackPool>(schema::kStackBytes);
  const std::string text = test::sql_of_bytes({reinterpret_cast<const char*>(data), size});
  sim::World world(1, {}, stacks);
  const sim::NodeId node = world.add_node();
  world.start(node);
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    const std::string wrong = test::misreading_of(task, runtime, text);
    CHECK(wrong.empty(), wrong + ": " + text);
  });
  return 0;
}
