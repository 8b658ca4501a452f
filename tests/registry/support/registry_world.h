// Gateways on a simulated cluster, with short forms of the registry's requests.
#pragma once

#include <gmock/gmock.h>

#include "client/admin/admin.h"
#include "client/producer/producer.h"
#include "gateway/support/gateway_world.h"
#include "registry/support/registry_examples.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {

class RegistryWorld : public GatewayWorld {
 public:
  using GatewayWorld::GatewayWorld;

  Reply post(std::string_view target, std::string body, uint32_t gateway = 0) {
    return send("POST", target, std::move(body), login, gateway);
  }
  Reply put(std::string_view target, std::string body) {
    return send("PUT", target, std::move(body), login);
  }
  Reply remove(std::string_view target, uint32_t gateway = 0) {
    return send("DELETE", target, {}, login, gateway);
  }
  Reply read(std::string_view target, uint32_t gateway = 0) { return get(target, login, gateway); }
  /// The id, or the error's code as a negative number.
  int64_t add(std::string_view subject, std::string_view schema, std::string_view more = {},
              uint32_t gateway = 0) {
    const Reply reply =
        post(fmt::format("/subjects/{}/versions", subject), schema_body(schema, more), gateway);
    last_body = reply.body;
    return reply.status == 200 ? *reply.json().find("id")->integer() : -reply.code();
  }

  void alter_schemas(const std::map<std::string, std::optional<std::string>>& configs) {
    with_kafka([&](Task& task, client::Cluster& kafka) {
      const Result<> done = client::Admin(kafka).alter_topic(task, "_schemas", configs, soon());
      EXPECT_TRUE(done) << done.error().text();
    });
    world.run_for(1_s);
  }
  /// Creates `_schemas`, and writes it as another registry would.
  void write_foreign(const registry::Batch& records, std::string policy = "compact",
                     int32_t partitions = 1) {
    with_kafka([&](Task& task, client::Cluster& kafka) {
      (void)client::Admin(kafka).create_topic(
          task, {"_schemas", partitions, -1, {{"cleanup.policy", policy}}}, soon());
      client::Producer producer(kafka, {});
      for (const registry::RawRecord& record : records)
        EXPECT_TRUE(producer.send(task, "_schemas", 0, {record.key, record.value})->wait(task));
      producer.close(task);
    });
  }
  /// By the clock of the clients' machine.
  Instant soon() { return world.runtime(cluster().client(0)).now() + 60_s; }

  std::string login;  ///< For the requests above.
  std::string last_body;
};

}  // namespace taffrail::test
