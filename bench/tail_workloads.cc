// The time from when a record is due at its producer until a consumer has it, at half of Kafka's
// highest rate: on a calm broker, and while the broker works on a backlog in another topic.
#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <thread>

#include "generator.h"
#include "keyed_topic.h"
#include "protocol/messages/alter_partition_reassignments.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr int32_t kTailPartitions = 6;
constexpr uint32_t kTailRecordBytes = 1024;
constexpr uint32_t kTailBatchBytes = 16 * 1024;  // The Java producer's default.
constexpr double kRateWithoutKafka = 50'000;
constexpr double kLeadInSeconds = 1;
constexpr double kSteadySeconds = 4;
/// Only the beginning of a longer compaction or copy is measured.
constexpr double kDisturbedSecondsMax = 6;
/// Both sides get the same pace. Otherwise the faster broker would have more to do.
constexpr double kCatchUpBytesPerSecond = 200e6;

enum class During : uint8_t { kNothing, kCatchUp, kCompaction, kJoin };

/// False if `done` did not hold within `seconds`.
bool await(double seconds, const std::function<bool()>& done) {
  for (const double until = now() + seconds; !done(); sleep_until(now() + 0.05))
    if (now() > until) return false;
  return true;
}

/// One run. All its partitions start on one broker, which leads them throughout.
class TailRun {
 public:
  TailRun(const Setup& setup, Cluster cluster, const Configs& configs = {})
      : setup_(setup),
        cluster_(std::move(cluster)),
        port_(cluster_.is_beside() ? setup.beside : cluster_.ports().front()),
        leaders_(create_topic_at(port_, cluster_.topic(), kTailPartitions, configs)),
        requests_(
            build_produces(cluster_.topic(), kTailPartitions, kTailBatchBytes, kTailRecordBytes)),
        backlog_(cluster_.topic() + "-backlog") {}

  /// Records a second that reach the consumers if the producers do not pause.
  double highest_rate() {
    const uint64_t batches = backlog_records() / requests_.records;
    const WarmPages pages(1.1 * static_cast<double>(batches) * kTailBatchBytes);
    const double begin = now();
    deliver(leaders_, cluster_.topic(), requests_, std::nullopt,
            [&](uint64_t sent) { return sent < batches; });
    return static_cast<double>(batches) * requests_.records / (now() - begin);
  }

  Values measure(During during, double rate, double& others) {
    if (during != During::kNothing) prepare_backlog(during);
    const WarmPages pages(
        1.1 * rate * kTailRecordBytes *
            (kLeadInSeconds +
             (during == During::kNothing ? kSteadySeconds : kDisturbedSecondsMax)) +
        backlog_bytes_);
    std::atomic<bool> stop = false;
    std::vector<Sample> samples;
    const Stretch stretch(cluster_);
    std::thread load([&] {
      samples = deliver(leaders_, cluster_.topic(), requests_, rate / requests_.records,
                        [&](uint64_t) { return !stop; });
    });
    sleep_until(now() + kLeadInSeconds);
    const double from = now();
    disturb(during);
    const double until = now();
    stop = true;
    load.join();
    others = std::max(others, stretch.end().others);
    if (during != During::kNothing && cluster_.is_beside()) delete_topic(port_, backlog_);

    Latencies latency;
    for (const Sample& s : samples)
      if (s.due >= from && s.due < until) latency.all.push_back(s.latency);
    if (latency.all.empty()) die("no record was due during the run: raise --rate or --records");
    return {{"p50", "ms", latency.quantile(0.5) * 1e3},
            {"p99", "ms", latency.quantile(0.99) * 1e3},
            {"p99.9", "ms", latency.quantile(0.999) * 1e3},
            {"longest", "ms", latency.quantile(1) * 1e3},
            {"offered records", "k/s", rate / 1e3},
            {"duration", "s", until - from},
            {"memory at most", "MiB", cluster_.rss_peak() / (1 << 20)}};
  }

 private:
  /// At least sixteen of the smallest segments, because Kafka never compacts the last one.
  uint64_t backlog_records() const {
    return static_cast<uint64_t>(std::max<int64_t>(setup_.records * 2 / 5, 16 * 1024));
  }

  void prepare_backlog(During during) {
    backlog_bytes_ = static_cast<double>(backlog_records() * kTailRecordBytes);
    create_topic_at(port_, backlog_, 1,
                    {{"segment.bytes", fmt::format("{:.0f}", backlog_bytes_ / 16)}});
    if (during == During::kJoin && !cluster_.is_beside()) cluster_.add_node();
    if (during == During::kCompaction && !cluster_.is_beside())
      set_config(port_, protocol::ConfigResourceType::kBroker, "", "log.cleaner.backoff.ms", "100");
    write_keyed(port_, backlog_, backlog_records(), kTailRecordBytes);
    if (during == During::kJoin && !await(60, [&] { return ask_broker_ids(port_).size() == 2; }))
      die("the second broker did not join within a minute");
    cluster_.wait_in_segments();
    wait_until_idle(setup_);
    // Both sides read the backlog from the disk. Taffrail's topics share their data files.
    for (const std::string& file : files_below(keyed_replica(port_, backlog_).directory, ""))
      if (!cluster_.is_beside() || file.contains(backlog_)) drop_from_page_cache(file);
  }

  void disturb(During during) {
    switch (during) {
      case During::kNothing:
        return sleep_until(now() + kSteadySeconds);
      case During::kCatchUp:
        fetch_closed({.port = {port_}, .brokers = {port_}}, backlog_, 1, 1 << 20,
                     static_cast<uint64_t>(backlog_bytes_), kCatchUpBytesPerSecond);
        return;
      case During::kCompaction:
        set_config(port_, protocol::ConfigResourceType::kTopic, backlog_, "cleanup.policy",
                   "compact");
        await(kDisturbedSecondsMax, [&] {
          return static_cast<double>(keyed_replica(port_, backlog_).partition_size) <
                 backlog_bytes_ / 4;
        });
        return;
      case During::kJoin:
        return copy_backlog();
    }
  }

  void copy_backlog() {
    std::vector<BrokerId> replicas;
    for (const auto& [port, id] : ask_broker_ids(port_))
      replicas.insert(port == port_ ? replicas.begin() : replicas.end(), id);
    protocol::AlterPartitionReassignmentsRequest request;
    request.topics.push_back({.name = backlog_, .partitions = {{.replicas = replicas}}});
    const auto answer = Wire(port_).ask(request, 0);
    if (!answer || answer->error_code != protocol::ErrorCode::kNone ||
        answer->responses.at(0).partitions.at(0).error_code != protocol::ErrorCode::kNone)
      die("the reassignment was refused");
    await(kDisturbedSecondsMax, [&] {
      const auto seen = ask_leaders(port_, backlog_);
      return seen && seen->in_sync_min == 2;
    });
  }

  /// A generator that was pinned would wait for its core while the other core is idle.
  Unpinned unpinned_;
  const Setup& setup_;
  Cluster cluster_;
  uint16_t port_;
  Leaders leaders_;
  Requests requests_;
  std::string backlog_;
  double backlog_bytes_ = 0;
};

/// A JVM gets faster while it compiles, so this repeats until three runs in a row gain under 3 %.
double highest_rate_beside(const Setup& setup) {
  double highest = 0;
  for (int run = 0, flat = 0; run < 8 && flat < 3; ++run) {
    wait_until_idle(setup);
    const double rate = TailRun(setup, Cluster::beside(setup)).highest_rate();
    flat = rate < 1.03 * highest ? flat + 1 : 0;
    highest = std::max(highest, rate);
  }
  return highest;
}

/// `half` is half of Kafka's highest rate, which the first of these workloads finds for all.
Workload tail_workload(std::string name, const std::string& what, During during,
                       const std::shared_ptr<double>& half) {
  const auto rate = [half](const Setup& s) {
    if (s.rate > 0) return static_cast<double>(s.rate);
    if (s.beside == 0) return kRateWithoutKafka;
    if (*half == 0) *half = highest_rate_beside(s) / 2;
    return *half;
  };
  const std::vector<std::string> quantiles{"p50", "p99", "p99.9"};
  Workload w;
  w.name = std::move(name);
  w.what = "from producer to consumer, " + what;
  w.beside_brokers = during == During::kJoin ? 2 : 1;
  w.beside_targets = {{"p99", true, 1, 0.5}};
  w.ours = [=](const Setup& s, double& others) {
    const double offered = rate(s);
    const auto run = [&](const Configs& configs) {
      return TailRun(s, Cluster::with_defaults(s, 1), configs).measure(during, offered, others);
    };
    Values values = run({});
    if (during == During::kNothing)
      add_variant(values, "write.caching", run({{"write.caching", "true"}}), quantiles);
    return values;
  };
  w.beside = [=](const Setup& s, double& others) {
    const double offered = rate(s);
    wait_until_idle(s);
    Values values = TailRun(s, Cluster::beside(s)).measure(during, offered, others);
    add_variant(values, "write.caching", values, quantiles);
    return values;
  };
  return w;
}

}  // namespace

std::vector<Workload> tail_workloads() {
  const auto half = std::make_shared<double>(0);
  return {
      tail_workload("tail-steady", "at a fixed rate", During::kNothing, half),
      tail_workload("tail-catch-up", "while a backlog is read", During::kCatchUp, half),
      tail_workload("tail-compaction", "while a backlog is compacted", During::kCompaction, half),
      tail_workload("tail-join", "while a new broker copies a backlog", During::kJoin, half)};
}

}  // namespace taffrail::bench
