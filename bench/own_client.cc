#include "own_client.h"

#include "client/producer.h"
#include "machine.h"
#include "posix/node.h"

namespace taffrail::bench {
namespace {

template <class T>
T or_die(Result<T> result) {
  if (!result) die("the client failed: " + result.error().text());
  return *std::move(result);
}

}  // namespace

void with_own_client(uint16_t port, const std::string& topic, int32_t partitions, size_t senders,
                     const std::vector<std::string>& values,
                     const std::function<void(const ProduceFor&)>& use) {
  posix::NodeOptions options;
  options.log.level = LogLevel::kWarn;
  options.handle_signals = false;
  const Result<> ran = posix::run_node(options, [&](Task& task, posix::Shard& shard) {
    Runtime& runtime = shard.runtime;
    client::ClusterOptions brokers;
    brokers.bootstrap = {or_die(Endpoint::parse("127.0.0.1:" + std::to_string(port)))};
    client::Cluster cluster(runtime, brokers);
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
    cluster.close(task);
  });
  if (!ran) die("the client failed: " + ran.error().text());
}

}  // namespace taffrail::bench
