// What TLS and access rules cost, beside the same broker without them.
#include <fmt/core.h>
#include <pthread.h>

#include <algorithm>
#include <thread>

#include "generator.h"
#include "protocol/messages/create_acls.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

using Run = std::function<Values(Cluster, double& others)>;

std::string certificate_of(const Setup& setup) {
  const std::string path = setup.scratch + "/bench.pem";
  write_certificate(path);
  return path;
}

Cluster broker_with_tls(const Setup& setup, std::vector<std::string> settings = {}) {
  settings.insert(settings.end(),
                  {"listen.PLAINTEXT.protocol=SSL", "tls.certificate=" + certificate_of(setup)});
  Cluster cluster = Cluster::taffrail(setup, 1, settings);
  use_tls_at(cluster.ports().front(), true);
  return cluster;
}

/// `part`: what the broker asks of OpenSSL in this workload.
Workload tls_workload(std::string name, std::string what, const std::vector<std::string>& settings,
                      const Run& run, double CipherCost::* part) {
  Workload w;
  w.name = std::move(name);
  w.what = std::move(what) + "; a column \"plain\" includes OpenSSL's own CPU per GB";
  w.targets = {{"CPU per GB", true, 1.3, 1.1}};
  w.against = "plain";
  w.ours = [=](const Setup& s, double& others) {
    return run(broker_with_tls(s, settings), others);
  };
  w.ceiling = [=](const Setup& s, double& others) {
    Values values = run(Cluster::taffrail(s, 1, settings), others);
    std::ranges::find(values, "CPU per GB", &Value::figure)->value +=
        measure_cipher(certificate_of(s)).*part;
    return values;
  };
  w.beside = [=](const Setup& s, double& others) { return run(Cluster::beside(s, true), others); };
  return w;
}

// All rules are the producer's own, which is the worst case. The last one lets it write.
Cluster broker_with_rules(const Setup& setup, int count) {
  Cluster cluster =
      Cluster::taffrail(setup, 1, {"security.acls=enforce", "security.allow_without_rules=true"});
  create_topic(cluster.ports(), "ready", 1, 1);
  constexpr int8_t kTopic = 2, kLiteral = 3, kPrefixed = 4, kAll = 2, kAllow = 3;
  protocol::CreateAclsRequest request;
  for (int i = 1; i <= count; ++i)
    request.creations.push_back({kTopic, i == count ? cluster.topic() : fmt::format("bench-{}", i),
                                 i % 2 == 0 ? kLiteral : kPrefixed, "User:ANONYMOUS", "*", kAll,
                                 kAllow});
  const auto answer = Wire(cluster.ports().front(), 60).ask(request, 2);
  if (!answer || answer->results.back().error_code != protocol::ErrorCode::kNone)
    die("the rules were not created");
  return cluster;
}

Workload rules_workload() {
  const auto run = [](Cluster cluster, double& others) {
    return produce_run(std::move(cluster), 1100, 1024, uint64_t{192} << 20, 1, others);
  };
  return {"rules-tiny",
          "prod-tiny with 10,000 access rules enforced, and with none",
          {{"CPU per request", true, 1.02, 1.0}},
          7,
          [=](const Setup& s, double& others) { return run(broker_with_rules(s, 10'000), others); },
          [=](const Setup& s, double& others) { return run(Cluster::taffrail(s, 1), others); },
          nullptr,
          "no rules"};
}

Values latency_among_handshakes(const Setup& setup, double per_second, double& others) {
  Cluster cluster = broker_with_tls(setup);
  const uint16_t port = cluster.ports().front();
  const Leaders leaders = create_topic(cluster.ports(), cluster.topic(), 4, 1);
  const Requests requests = build_produces(cluster.topic(), 4, 1100, 1024);
  produce_open(leaders, requests, 4, 2000, 0.5);
  double made = 0;
  const Stretch stretch(cluster);
  std::jthread dialler([&](std::stop_token stop) {
    // The client's half of a handshake must not delay the generator, whose core it shares.
    const sched_param none{};
    ::pthread_setschedparam(::pthread_self(), SCHED_IDLE, &none);
    for (const double began = now(); per_second > 0 && !stop.stop_requested(); ++made) {
      sleep_until(began + made / per_second);
      if (!Link(port).connected()) die("a handshake failed");
    }
  });
  Outcome out = produce_open(leaders, requests, 4, 2000, 4);
  dialler.request_stop();
  dialler.join();
  others = std::max(others, stretch.end().others);
  return {{"p50", "ms", out.latency.quantile(0.5) * 1e3},
          {"p99", "ms", out.latency.quantile(0.99) * 1e3},
          {"handshakes", "1/s", made / out.seconds}};
}

}  // namespace

std::vector<Workload> security_workloads() {
  const Run produce = [](Cluster cluster, double& others) {
    return produce_run(std::move(cluster), 64 * 1024, 1024, uint64_t{1} << 30, 1, others);
  };
  const Run fetch = [](Cluster cluster, double& others) {
    return fetch_run(std::move(cluster), uint64_t{256} << 20, others);
  };
  return {tls_workload("prod-64k-tls", "prod-64k over TLS", {}, produce, &CipherCost::decrypt),
          tls_workload("fetch-cached-tls", "fetch-cached over TLS",
                       {"storage.memory_bytes=8388608"}, fetch, &CipherCost::encrypt),
          rules_workload(),
          {"handshakes",
           "2,000 produces a second over TLS, with and without 200 handshakes a second",
           {{"p99", true, 2, 1.2}},
           7,
           [](const Setup& s, double& others) { return latency_among_handshakes(s, 200, others); },
           [](const Setup& s, double& others) { return latency_among_handshakes(s, 0, others); },
           nullptr,
           "quiet"}};
}

}  // namespace taffrail::bench
