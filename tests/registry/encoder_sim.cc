// Goal: encoding many records with a schema does not keep a gateway from its other requests.
// Method: a second fiber counts its turns meanwhile.
#include "gateway/records/encoder.h"
#include "registry/support/registry_world.h"

namespace taffrail::test {
namespace {

TEST(SchemaEncoder, LetsOtherFibersRunBetweenRecords) {
  RegistryWorld w;
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    gateway::Encoder encoder{.format = gateway::Format::kAvro,
                             .schema = schema::parse(schema::Type::kAvro, order_with("n")).value()};
    int turns = 0;
    bool is_done = false;
    Scope scope;
    kafka.runtime().spawn(scope, "other", [&](Task& other) {
      while (!is_done) {
        other.scheduler().yield(other);
        ++turns;
      }
    });
    const json::Value record = json::Object();
    for (int i = 0; i < 320; ++i) EXPECT_TRUE(encoder.encode(task, &record));
    is_done = true;
    EXPECT_GT(turns, 0);
    scope.join(task);
  });
}

}  // namespace
}  // namespace taffrail::test
