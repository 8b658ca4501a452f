#include <fmt/core.h>

#include <algorithm>

#include "generator.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr double kKiB = 1024;

Values partitions_run(Cluster cluster, int topics, double& others) {
  constexpr int32_t kMany = 10'000;
  create_topic(cluster.ports(), "first", 1, 1);
  sleep_until(now() + 0.5);
  const double before = cluster.rss();
  const double begin = now();
  for (int topic = 0; topic < topics; ++topic)
    create_topic(cluster.ports(), "many-" + std::to_string(topic), kMany, 1);
  const double created = now() - begin;
  sleep_until(now() + 62);  // A new partition is idle from its second round of housekeeping on.
  const double each = (cluster.rss() - before) / kMany / topics;
  const double cpu = cluster.cpu();
  const double from = now();
  sleep_until(from + 5);
  const double idle = (cluster.cpu() - cpu) / (now() - from);
  Values values{{"created, all led", "s", created},
                {"idle CPU", "% of a core", idle * 100},
                {"memory each", "KiB", each / kKiB}};
  add_variant(values, "another topic",
              latency_run(std::move(cluster), 4, 1'000, 1, others, {.measured = 5}), {"p99"});
  return values;
}

/// 10 GiB in 1,000 partitions, kill -9 behind the last answer, and how long the next start takes
/// until every partition has its leader and a record was taken.
Values restart_run(Cluster cluster) {
  constexpr int32_t kMany = 1000;
  constexpr uint64_t kBytes = uint64_t{10} << 30;
  const Leaders leaders = create_topic(cluster.ports(), "bench", kMany, 1);
  const Requests requests = build_produces("bench", kMany, 64 * 1024, 1024);
  produce_closed(leaders, requests, 16, 4, kBytes);
  const uint16_t port = leaders.port[0];
  cluster.kill(port);
  const double begin = now();
  cluster.start_again(port);
  for (const double until = now() + 300;; sleep_until(now() + 0.005)) {
    if (now() > until) die("it did not come back within five minutes");
    const auto seen = ask_leaders(port, "bench");
    if (seen && seen->complete()) break;
  }
  const double led = now() - begin;
  Wire wire(port);
  const auto answer = wire.exchange(as_bytes(requests.frames[kMany - 1]));
  if (!answer) die("the first produce was not answered");
  return {{"until the first answered produce", "s", now() - begin},
          {"until all are led", "s", led},
          {"memory", "MiB", cluster.rss() / (kKiB * kKiB)}};
}

/// Kills the leader of the first partition under load, again and again.
class Failover {
 public:
  Failover(Cluster cluster, int32_t partitions)
      : cluster_(std::move(cluster)),
        leaders_(create_topic(cluster_.ports(), "bench", partitions, 3)),
        requests_(build_produces("bench", 1, 300, 200)) {}

  Values run(int rounds) {
    const double memory = cluster_.rss_peak();
    for (int i = 0; i < rounds; ++i) {
      // Many partitions take longer to fall quiet.
      load(leaders_.port.size() == 1 ? 0.3 : 2);
      const uint16_t killed = leaders_.port[0];
      gaps_.all.push_back(static_cast<float>(gap_after_kill(killed)));
      load(0.2);
      if (i + 1 < rounds) bring_back(killed);
    }
    return {{"gap, longest", "s", gaps_.quantile(1)},
            {"gap, p50", "s", gaps_.quantile(0.5)},
            {"memory before the first kill", "MiB", memory / (kKiB * kKiB)}};
  }

 private:
  static constexpr double kRate = 5000;

  void load(double seconds) {
    produce_open({.port = {leaders_.port[0]}, .brokers = leaders_.brokers}, requests_, 1, kRate,
                 seconds);
  }

  // The time from a kill until every partition has a living leader, and the first takes a record.
  double gap_after_kill(uint16_t killed) {
    cluster_.kill(killed);
    const double at = now();
    // Like a client, ask the surviving brokers for the leader and send to it. 30 s are far past
    // every goal.
    for (bool done = false; !done;) {
      if (now() > at + 30) die("no leader within 30 s of a kill");
      const double began = now();
      for (const uint16_t port : cluster_.ports()) {
        if (port == killed) continue;
        const auto seen = ask_leaders(port, "bench");
        if (!seen || !seen->complete() || std::ranges::count(seen->port, killed) != 0) continue;
        Wire wire(seen->port[0], 2);
        const auto answer = wire.exchange(as_bytes(requests_.frames[0]));
        if (!answer || produce_error(*answer) != 0) continue;
        leaders_ = *seen;
        done = true;
        break;
      }
      // Asking for many partitions loads the brokers.
      if (!done) sleep_until(now() + std::max(0.002, now() - began));
    }
    return now() - at;
  }

  void bring_back(uint16_t killed) {
    cluster_.start_again(killed);
    for (const double until = now() + 60;;) {
      const auto seen = ask_leaders(leaders_.port[0], "bench");
      if (seen && seen->complete() && seen->in_sync_min == 3 && seen->brokers.size() == 3) {
        leaders_ = *seen;
        return;
      }
      if (now() > until) die("a broker that was killed did not come back in sync within a minute");
      sleep_until(now() + 0.02);
    }
  }

  Cluster cluster_;
  Leaders leaders_;
  Requests requests_;
  Latencies gaps_;
};

Workload replicated_workload() {
  Workload produce;
  produce.name = "repl3-fsync-64k";
  produce.what =
      "three brokers, RF 3, acks=all, synced by a majority; beside one ceiling, and three";
  produce.targets = {{"CPU per GB", true, 7, 4.5}, {"replicating: CPU per GB", true, 1.45, 1.25}};
  produce.ours = [](const Setup& s, double& others) {
    return produce_run(Cluster::taffrail(s, 3, kSlowElections), 64 * 1024, 1024,
                       uint64_t{256} << 20, 3, others);
  };
  produce.ceiling = [](const Setup& s, double& others) {
    return produce_run(Cluster::ceiling(s), 64 * 1024, 1024, uint64_t{256} << 20, 1, others);
  };
  produce.second = {"replicating",
                    {"CPU per GB", "throughput to the last answer"},
                    [](const Setup& s, double& others) {
                      return produce_run(Cluster::ceiling(s, {"--new-files", "--direct"}, 2),
                                         64 * 1024, 1024, uint64_t{256} << 20, 1, others);
                    }};
  produce.beside = [](const Setup& s, double& others) {
    return produce_run(Cluster::beside(s), 64 * 1024, 1024, uint64_t{256} << 20, 3, others);
  };
  return produce;
}

}  // namespace

std::vector<Workload> cluster_workloads() {
  std::vector<Workload> all{replicated_workload()};

  Workload latency;
  latency.name = "repl3-lat-5k";
  latency.what =
      "three brokers, RF 3, acks=all, 5,000 produces of 1 KB a second; beside the ceiling at "
      "10,000 over 4";
  latency.targets = {{"p50", true, 3, 2}};
  latency.ours = [](const Setup& s, double& others) {
    return latency_run(Cluster::taffrail(s, 3, kSlowElections), 16, 5'000, 3, others);
  };
  latency.ceiling = [](const Setup& s, double& others) {
    return latency_run(Cluster::ceiling(s, {"--partitions=4"}), 4, 10'000, 1, others);
  };
  latency.beside = [](const Setup& s, double& others) {
    return latency_run(Cluster::beside(s), 16, 5'000, 3, others);
  };
  all.push_back(std::move(latency));

  Workload parts;
  parts.name = "parts-10k";
  parts.what = "10,000 partitions of one broker, RF 1";
  parts.targets = {
      {"created, all led", false, 5, 3}, {"idle CPU", false, 2, 1}, {"memory each", false, 32, 16}};
  parts.runs_max = 2;
  parts.ours = [](const Setup& s, double& others) {
    return partitions_run(Cluster::taffrail(s, 1), 1, others);
  };
  all.push_back(parts);
  parts.name = "parts-100k";
  parts.what = "100,000 partitions of one broker, RF 1";
  parts.targets = {{"idle CPU", false, 2, 1}};
  parts.ours = [](const Setup& s, double& others) {
    return partitions_run(Cluster::taffrail(s, 1), 10, others);
  };
  all.push_back(std::move(parts));

  Workload restart;
  restart.name = "start-10g-kill";
  restart.what = "10 GiB in 1,000 partitions of one broker, kill -9, and it starts again";
  restart.targets = {{"until the first answered produce", false, 1.5, 0.5}};
  restart.runs_max = 1;
  restart.ours = [](const Setup& s, double&) { return restart_run(Cluster::taffrail(s, 1)); };
  all.push_back(std::move(restart));

  Workload failover;
  failover.name = "failover-kill";
  failover.what = "three brokers, RF 3, 5,000 records a second; kill -9 of the leader, 20 times";
  failover.targets = {{"gap, longest", false, 1.5, 0.6}};
  failover.runs_max = 1;
  failover.ours = [](const Setup& s, double&) {
    return Failover(Cluster::taffrail(s, 3), 1).run(20);
  };
  all.push_back(failover);

  failover.name = "failover-10k";
  failover.what = "failover-kill with 10,000 partitions, until all have a leader again";
  failover.targets = {{"gap, longest", false, 1, 0.6}};
  failover.ours = [](const Setup& s, double&) {
    // Beside a baseline, the pairs are the repetitions.
    return Failover(Cluster::taffrail(s, 3), 10'000).run(s.baseline.empty() ? 5 : 1);
  };
  all.push_back(std::move(failover));
  return all;
}

}  // namespace taffrail::bench
