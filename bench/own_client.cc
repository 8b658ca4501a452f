#include "own_client.h"

#include "client/producer/producer.h"
#include "posix/node.h"

namespace taffrail::bench {

void with_cluster(const std::vector<uint16_t>& ports, client::ClusterOptions options,
                  const std::function<void(Task&, client::Cluster&)>& use) {
  for (const uint16_t port : ports)
    options.bootstrap.push_back(or_die(Endpoint::parse("127.0.0.1:" + std::to_string(port))));
  posix::NodeOptions node;
  node.log.level = LogLevel::kWarn;
  node.handle_signals = false;
  or_die(posix::run_node(node, [&](Task& task, posix::Shard& shard) {
    client::Cluster cluster(shard.runtime, options);
    use(task, cluster);
    cluster.close(task);
  }));
}

void with_own_client(uint16_t port, const std::string& topic, int32_t partitions, size_t senders,
                     const std::vector<std::string>& values,
                     const std::function<void(const ProduceFor&)>& use) {
  with_cluster({port}, {}, [&](Task& task, client::Cluster& cluster) {
    Runtime& runtime = cluster.runtime();
    client::Producer producer(cluster, {});
    use([&](double seconds) {
      const double until = now() + seconds;
      double batches = 0;
      Scope scope;
      for (size_t i = 0; i < senders; ++i)
        runtime.spawn(scope, "bench/sender", [&, i](Task& sender) {
          std::vector<client::PlacedRecord> batch;
          for (const std::string& value : values)
            batch.push_back({static_cast<int32_t>(i) % partitions, {std::nullopt, value}});
          for (; now() < until; ++batches)
            for (const client::Delivery& delivery :
                 or_die(producer.send_together(sender, topic, batch, runtime.now() + 60_s)))
              or_die(delivery.wait(sender));
        });
      scope.join(task);
      return batches;
    });
    producer.close(task);
  });
}

}  // namespace taffrail::bench
