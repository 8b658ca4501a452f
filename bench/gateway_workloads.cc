// The schema registry and producing over HTTP, with one broker and one gateway.
#include <fmt/core.h>

#include <algorithm>

#include "base/conditional_append.h"
#include "http_load.h"
#include "own_client.h"
#include "protocol/messages/produce.h"
#include "record/builder.h"
#include "wire.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr size_t kHttpConnections = 16;

/// A `taffrail gateway` that accepts connections.
class Gateway {
 public:
  Gateway(const Setup& setup, uint16_t broker, bool pinned)
      : port_(free_port()),
        process_({setup.broker, "gateway", fmt::format("--bind=127.0.0.1:{}", port_), "-b",
                  fmt::format("127.0.0.1:{}", broker)},
                 setup.scratch + "/gateway.txt", pinned) {
    for (const double until = now() + 60; !HttpWire(port_).connected(); sleep_until(now() + 0.001))
      if (now() > until) die("the gateway did not start");
  }
  uint16_t port() const { return port_; }
  pid_t pid() const { return process_.pid(); }

 private:
  uint16_t port_;
  Child process_;
};

/// A distinct Avro record of ten fields and about 550 bytes, as a JSON string. All are compatible.
std::string quoted_schema(int number) {
  std::string fields;
  for (int i = 0; i < 10; ++i)
    fields += fmt::format(R"({}{{\"name\":\"field_{}\",\"type\":\"long\",\"default\":{}}})",
                          i == 0 ? "" : ",", i, number);
  return fmt::format(
      R"("{{\"type\":\"record\",\"name\":\"Order\",\"namespace\":\"org.example\",\"fields\":[{}]}}")",
      fields);
}

std::string registration(const std::string& subject_path, int number) {
  return http_request("POST", subject_path + "/versions", "application/vnd.schemaregistry.v1+json",
                      fmt::format(R"({{"schema":{}}})", quoted_schema(number)));
}

bool has_schema(std::string_view body) { return body.contains("field_9"); }

/// Registers 100 schemas at `port`, and removes them in the end.
class Lookups {
 public:
  Lookups(uint16_t port, const std::string& prefix) : port_(port) {
    HttpWire wire(port);
    const auto run = static_cast<int64_t>(now() * 1e3);
    for (int i = 0; i < 100; ++i) {
      subjects_.push_back(fmt::format("{}/subjects/{}{}-{}", prefix, kBesideTopic, run, i));
      const std::string_view body = wire.ask(registration(subjects_.back(), i));
      const int id = std::stoi(std::string(body.substr(body.find("\"id\":") + 5)));
      requests_.push_back(http_request("GET", fmt::format("{}/schemas/ids/{}", prefix, id)));
    }
  }
  ~Lookups() {
    HttpWire wire(port_);
    for (const std::string& subject : subjects_)
      for (const char* query : {"", "?permanent=true"})
        wire.ask(http_request("DELETE", subject + query));
  }
  double run(double seconds) const {
    return http_closed(port_, requests_, kHttpConnections, seconds, has_schema);
  }

 private:
  uint16_t port_;
  std::vector<std::string> subjects_;
  std::vector<std::string> requests_;
};

struct Spent {
  double cpu = 0;
  double seconds = 0;
  double requests = 0;
  void add(pid_t server, const std::function<double()>& load) {
    const double cpu_before = cpu_of(server), begin = now();
    requests += load();
    cpu += cpu_of(server) - cpu_before;
    seconds += now() - begin;
  }
  double microseconds() const { return cpu / requests * 1e6; }
};

Values lookup_values(const Spent& lookups, pid_t server) {
  return {{"CPU per lookup", "us", lookups.microseconds()},
          {"lookups", "k/s", lookups.requests / lookups.seconds / 1e3},
          {"memory", "MiB", rss_of(server) / (1 << 20)}};
}

void note_others(const Stretch& stretch, double server_cpu, double& others) {
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others - server_cpu / cost.seconds);
}

// Lookups and empty answers take turns, so that a change of the machine's speed affects both.
Values lookup_run(const Setup& setup, double& others) {
  const Cluster cluster = Cluster::taffrail(setup, 1);
  create_topic(cluster.ports(), "ready", 1, 1);
  const Gateway gateway(setup, cluster.ports()[0], /*pinned=*/true);
  const Lookups load(gateway.port(), "");
  const std::vector<std::string> root{http_request("GET", "/")};
  load.run(0.2);
  Spent lookups, empty;
  const Stretch stretch(cluster);
  for (int i = 0; i < 8; ++i) {
    lookups.add(gateway.pid(), [&] { return load.run(0.2); });
    empty.add(gateway.pid(), [&] {
      return http_closed(gateway.port(), root, kHttpConnections, 0.2,
                         [](std::string_view body) { return body == "{}"; });
    });
  }
  note_others(stretch, lookups.cpu + empty.cpu, others);
  Values values = lookup_values(lookups, gateway.pid());
  values.push_back({"CPU per empty answer", "us", empty.microseconds()});
  values.push_back({"lookup / empty answer", "", lookups.microseconds() / empty.microseconds()});
  return values;
}

Values lookup_run_beside(const Setup& setup, double&) {
  constexpr const char* kApicurio = "/apis/ccompat/v7";
  HttpWire wire(setup.beside);
  wire.send(http_request("GET", fmt::format("{}/config", kApicurio)));
  const Lookups load(setup.beside, wire.receive().status == 200 ? kApicurio : "");
  const pid_t server = listener_at(setup.beside);
  load.run(10);  // A JVM needs many requests before it has compiled their code.
  Spent lookups;
  lookups.add(server, [&] { return load.run(3); });
  return lookup_values(lookups, server);
}

/// Appends the schemas with the ids in [first, end), ten to a subject. Id N has the offset N - 1.
void store_schemas(uint16_t broker, int first, int end) {
  Wire wire(broker, 60);
  for (int id = first; id < end;) {
    BatchBuilder builder({.base_offset = Offset(id - 1)});
    for (; id < end && builder.size_bytes() < (512 << 10); ++id) {
      const std::string version = fmt::format(R"("subject":"orders-{}-value","version":{})",
                                              (id - 1) / 10, (id - 1) % 10 + 1);
      builder.add(-1, fmt::format(R"({{"keytype":"SCHEMA",{},"magic":1}})", version),
                  fmt::format(R"({{{},"id":{},"schema":{},"deleted":false}})", version, id,
                              quoted_schema(id)));
    }
    protocol::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 60'000;
    request.topic_data.push_back({.name = "_schemas"});
    request.topic_data[0].partition_data.push_back({.index = 0, .records = builder.finish()});
    const auto answer = wire.ask(request, 7);
    if (!answer ||
        answer->responses.at(0).partition_responses.at(0).error_code != protocol::ErrorCode::kNone)
      die("the schemas were not stored");
  }
}

Values registry_start_run(const Setup& setup, double& others) {
  const Cluster cluster = Cluster::taffrail(setup, 1);
  const uint16_t broker = cluster.ports()[0];
  create_topic(cluster.ports(), "_schemas", 1, 1,
               {{"cleanup.policy", "compact"}, {std::string(kCheckOffsetsConfig), "true"}});
  Values values;
  int stored = 0;
  const auto measure = [&](int count, const std::string& name) {
    store_schemas(broker, std::exchange(stored, count) + 1, count + 1);
    cluster.wait_in_segments();
    const Stretch stretch(cluster);
    const double begin = now();
    const Gateway gateway(setup, broker, /*pinned=*/false);
    HttpWire wire(gateway.port());
    if (!has_schema(wire.ask(http_request("GET", fmt::format("/schemas/ids/{}", count)))))
      die("the gateway does not have the last schema");
    const double ms = (now() - begin) * 1e3, mib = rss_peak_of(gateway.pid()) / (1 << 20);
    note_others(stretch, cpu_of(gateway.pid()), others);
    values.push_back({name + ": first answer", "ms", ms});
    values.push_back({name + ": memory at most", "MiB", mib});
    return std::pair(ms, mib);
  };
  const auto few = measure(10'000, "10,000");
  const auto many = measure(100'000, "100,000");
  values.push_back({"growth of the time", "", many.first / few.first});
  values.push_back({"growth of the memory", "", many.second / few.second});
  return values;
}

constexpr int32_t kJsonPartitions = 4;

/// 100 JSON objects of 100 bytes.
std::vector<std::string> json_records() {
  std::vector<std::string> records;
  for (int i = 0; i < 100; ++i)
    records.push_back(fmt::format(
        R"({{"id":{},"customer":"customer-{:04}","total":{}.50,"paid":true,"items":["rope","chart","compass"]}})",
        100'000 + i, i * 37, 100 + i));
  return records;
}

/// `client_cpu` returns the CPU time so far of the process that speaks Kafka's protocol, the
/// "sender".
Values measure_batches(const Cluster& cluster, const ProduceFor& produce,
                       const std::function<double()>& client_cpu, bool is_gateway, double& others) {
  produce(1);
  const Stretch stretch(cluster);
  const double before = client_cpu();
  const double batches = produce(3);
  const double cpu = client_cpu() - before;
  const Stretch::Cost cost = stretch.end();
  note_others(stretch, is_gateway ? cpu : 0, others);
  return {{"time per batch", "us", cost.seconds / batches * 1e6},
          {"records", "k/s", batches * 100 / cost.seconds / 1e3},
          {"sender's CPU per batch", "us", cpu / batches * 1e6},
          {"broker's CPU per batch", "us", cost.cpu / batches * 1e6}};
}

Values http_produce_run(const Setup& setup, double& others) {
  const Cluster cluster = Cluster::taffrail(setup, 1);
  create_topic(cluster.ports(), cluster.topic(), kJsonPartitions, 1);
  const Gateway gateway(setup, cluster.ports()[0], /*pinned=*/false);
  std::string records;
  for (const std::string& record : json_records())
    records += fmt::format(R"({}{{"value":{}}})", records.empty() ? "" : ",", record);
  std::vector<std::string> requests;
  for (int32_t i = 0; i < kJsonPartitions; ++i)
    requests.push_back(http_request(
        "POST", fmt::format("/topics/{}/partitions/{}", cluster.topic(), i),
        "application/vnd.kafka.json.v2+json", fmt::format(R"({{"records":[{}]}})", records)));
  const auto all_written = [](std::string_view body) {
    return body.contains("\"offset\":") && !body.contains("\"outcome\"");
  };
  const auto produce = [&](double seconds) {
    return http_closed(gateway.port(), requests, kHttpConnections, seconds, all_written);
  };
  return measure_batches(cluster, produce, [&] { return cpu_of(gateway.pid()); }, true, others);
}

Values client_produce_run(const Setup& setup, double& others) {
  const Cluster cluster = Cluster::taffrail(setup, 1);
  create_topic(cluster.ports(), cluster.topic(), kJsonPartitions, 1);
  Values values;
  with_own_client(cluster.ports()[0], cluster.topic(), kJsonPartitions, kHttpConnections,
                  json_records(), [&](const ProduceFor& produce) {
                    values = measure_batches(cluster, produce, own_cpu, false, others);
                  });
  return values;
}

}  // namespace

std::vector<Workload> gateway_workloads() {
  const Target beside_empty{"lookup / empty answer", false, 2, 1.5};
  return {{.name = "registry-lookup",
           .what = "lookups of 100 schemas by id on 16 connections, and the empty answer to GET /",
           .targets = {beside_empty},
           .ours = lookup_run,
           .beside = lookup_run_beside,
           .beside_targets = {beside_empty, {"CPU per lookup", true, 1.0 / 3, 0.1}}},
          {.name = "registry-start",
           .what = "a gateway starts with 10,000 schemas, and with 100,000",
           .targets = {{"10,000: first answer", false, 1000, 250},
                       {"10,000: memory at most", false, 100, 50},
                       {"growth of the time", false, 10, 10},
                       {"growth of the memory", false, 10, 10}},
           .ours = registry_start_run},
          {.name = "http-produce",
           .what = "batches of 100 JSON records from 16 senders, over HTTP and by our own client",
           .targets = {{"time per batch", true, 2, 1.5}},
           .ours = http_produce_run,
           .ceiling = client_produce_run,
           .against = "client"}};
}

}  // namespace taffrail::bench
