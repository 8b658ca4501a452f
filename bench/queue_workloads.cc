// Share groups as task queues: rate, latency, the pause at a failover, and memory.
#include <fmt/core.h>

#include <algorithm>
#include <cstring>

#include "client/admin/admin.h"
#include "client/admin/group_admin.h"
#include "client/producer/producer.h"
#include "generator.h"
#include "own_client.h"
#include "queue/headers.h"
#include "queue_workers.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

using client::ConsumedRecord;
using client::ShareLimit;
using protocol::AlterConfigOp;

constexpr int32_t kPartitions = 6;
constexpr uint32_t kRecordBytes = 100;
constexpr uint32_t kLargeBatchBytes = 16 * 1024;
/// Records a second. Workers are then idle most of the time, even on a small machine.
constexpr double kSteadyRate = 1000;
constexpr double kMiB = 1 << 20;

/// What a workload has to work with. The group has the name of the topic.
struct Queue {
  Task& task;
  client::Cluster& client;
  QueueWorkers& workers;
  Leaders leaders;
};

/// Creates the topic, and calls `use` once the workers have joined. `use` makes them leave.
void with_queue(const Cluster& cluster, const QueueWorkers::Options& options, Configs configs,
                const std::function<void(Queue&)>& use) {
  const std::string& name = cluster.topic();
  const uint16_t port = cluster.ports().front();
  // Kafka chooses the start at the first fetch, which may follow the first record.
  configs["share.auto.offset.reset"] = "earliest";
  alter_group(port, name, configs, AlterConfigOp::kSet);
  // The coordinators' topic comes first, so that its leaders settle while ours do.
  find_coordinator(port, name, protocol::CoordinatorType::kGroup);
  const auto replicas = static_cast<int16_t>(cluster.ports().size());
  const Leaders leaders = create_topic(cluster.ports(), name, kPartitions, replicas);
  // The pause at a failover is to be the brokers', so the client retries soon.
  client::ClusterOptions retries;
  retries.backoff_min = 10_ms;
  retries.backoff_max = 50_ms;
  with_cluster(cluster.ports(), retries, [&](Task& task, client::Cluster& client) {
    QueueWorkers workers(client, name, kPartitions, options);
    workers.join(task);
    Queue queue{task, client, workers, leaders};
    use(queue);
    if (!cluster.is_beside()) return;
    const Result<> removed =
        client::GroupAdmin(client).remove(task, name, client.runtime().now() + 10_s);
    if (!removed) fmt::print(stderr, "group {} is left: {}\n", name, removed.error().text());
  });
  if (cluster.is_beside()) alter_group(port, name, configs, AlterConfigOp::kDelete);
}

/// Produces at least `records` while the workers pause, and returns the exact number.
int64_t fill(Queue& queue, const Setup& setup, const std::string& topic, int64_t records,
             uint32_t batch_bytes) {
  queue.workers.pause(queue.task);
  const Requests requests = build_produces(topic, kPartitions, batch_bytes, kRecordBytes);
  const uint64_t batches = (static_cast<uint64_t>(records) - 1) / requests.records + 1;
  produce_closed(queue.leaders, requests, kPartitions, 4, batches * requests.batch_bytes);
  wait_until_idle(setup);
  // The event loop stood still meanwhile. Its clock and the overdue heartbeats catch up here.
  for (int turn = 0; turn < 2; ++turn) (void)queue.client.runtime().sleep_for(queue.task, 50_ms);
  return static_cast<int64_t>(batches * requests.records);
}

Values drain_run(const Setup& setup, Cluster cluster, const QueueWorkers::Options& options,
                 int64_t wanted, uint32_t batch_bytes, double& others) {
  Values values;
  with_queue(cluster, options, {}, [&](Queue& queue) {
    const int64_t records = fill(queue, setup, cluster.topic(), wanted, batch_bytes);
    const QueueWorkers::Counts& counts = queue.workers.counts();
    const Stretch stretch(cluster);
    const double begin = now();
    const double own = own_cpu();
    queue.workers.resume();
    // The last acknowledgements travel with fetches that wait for more records. That wait is not
    // the brokers' cost, so the time ends at the last delivery.
    queue.workers.await_records(queue.task, records);
    const Stretch::Cost cost = stretch.end();
    others = std::max(others, cost.others);
    const auto count = static_cast<double>(records);
    values = {{"records", "k/s", count / (counts.last_record_at - begin) / 1e3},
              {"CPU per record", "us", cost.cpu / count * 1e6},
              {"workers' CPU", "% of a core", (own_cpu() - own) / cost.seconds * 100}};
    queue.workers.finish(queue.task, records);
    values.push_back({"delivered again", "", static_cast<double>(counts.deliveries - records)});
    queue.workers.leave(queue.task);
  });
  return values;
}

client::Record job_due_in(Runtime& runtime, std::string value, int64_t ms) {
  return {std::nullopt,
          std::move(value),
          {{std::string(queue::kDeliverAtHeader), std::to_string(runtime.wall_now().ms + ms)}}};
}

/// Produces kSteadyRate records a second, without lingering. Each holds the time of its send, or
/// with `due_in_ms` the time for which it is scheduled.
class SteadyLoad {
 public:
  SteadyLoad(client::Cluster& client, const std::string& topic,
             std::optional<int64_t> due_in_ms = {})
      : producer_(client, {.linger = {}, .create_topics = false}) {
    Runtime& runtime = client.runtime();
    runtime.spawn(scope_, "bench/producer", [this, &runtime, topic, due_in_ms](Task& task) {
      std::string value(kRecordBytes, 'x');
      Instant due = runtime.now();
      for (int32_t partition = 0; is_running_; partition = (partition + 1) % kPartitions) {
        const double time = now() + static_cast<double>(due_in_ms.value_or(0)) / 1e3;
        std::memcpy(value.data(), &time, sizeof time);
        or_die(producer_.send(task, topic, partition,
                              due_in_ms ? job_due_in(runtime, value, *due_in_ms)
                                        : client::Record{std::nullopt, value}));
        due = due + 1_s / static_cast<int64_t>(kSteadyRate);
        (void)runtime.sleep_until(task, due);
      }
    });
  }

  /// Returns the number of records, all of which are acknowledged.
  int64_t stop(Task& task) {
    is_running_ = false;
    scope_.join(task);
    or_die(producer_.flush(task));
    const client::Producer::Counts counts = producer_.counts();
    if (counts.acked != counts.sent) die("the producer has given up records");
    producer_.close(task);
    return static_cast<int64_t>(counts.acked);
  }

  static double sent_at(const ConsumedRecord& record) {
    if (!record.value || record.value->size() != kRecordBytes) die("a record has changed");
    double time = 0;
    std::memcpy(&time, record.value->data(), sizeof time);
    return time;
  }

 private:
  client::Producer producer_;
  bool is_running_ = true;
  Scope scope_;
};

Values delivery_run(const Setup& setup, Cluster cluster, double& others) {
  constexpr Duration kWarmUp = 1500_ms;
  constexpr Duration kMeasured = 3_s;
  Latencies latency;
  double from = 0;
  const auto handle = [&](int32_t, const ConsumedRecord& record) {
    const double sent = SteadyLoad::sent_at(record);
    if (from != 0 && sent >= from) latency.all.push_back(static_cast<float>(now() - sent));
    return true;
  };
  wait_until_idle(setup);
  with_queue(cluster, {.handle = handle}, {}, [&](Queue& queue) {
    SteadyLoad load(queue.client, cluster.topic());
    (void)queue.client.runtime().sleep_for(queue.task, kWarmUp);
    const Stretch stretch(cluster);
    from = now();
    (void)queue.client.runtime().sleep_for(queue.task, kMeasured);
    queue.workers.finish(queue.task, load.stop(queue.task));
    others = std::max(others, stretch.end().others);
    queue.workers.leave(queue.task);
  });
  return {{"p50", "ms", latency.quantile(0.5) * 1e3}, {"p99", "ms", latency.quantile(0.99) * 1e3}};
}

/// Kills the leader of the first partition under load, again and again. The gap of a round is the
/// longest time without a delivery in any partition.
class QueueFailover {
 public:
  explicit QueueFailover(Cluster cluster) : cluster_(std::move(cluster)) {}

  Values run(int rounds) {
    Latencies gaps;
    int64_t repeated = 0;
    const auto handle = [this](int32_t partition, const ConsumedRecord& record) {
      Progress& p = progress_.at(static_cast<size_t>(partition));
      gap_ = std::max(gap_, now() - p.delivered_at);
      p = {now(), std::max(p.newest_sent_at, SteadyLoad::sent_at(record))};
      return true;
    };
    with_queue(cluster_, {.handle = handle}, {}, [&](Queue& queue) {
      SteadyLoad load(queue.client, cluster_.topic());
      for (int i = 0; i < rounds; ++i) gaps.all.push_back(static_cast<float>(round(queue)));
      const int64_t records = load.stop(queue.task);
      queue.workers.finish(queue.task, records);
      repeated = queue.workers.counts().deliveries - records;
      queue.workers.leave(queue.task);
    });
    return {{"gap, longest", "s", gaps.quantile(1)},
            {"gap, p50", "s", gaps.quantile(0.5)},
            {"delivered again in each round", "", static_cast<double>(repeated) / rounds}};
  }

 private:
  struct Progress {
    double delivered_at = 0;
    double newest_sent_at = 0;
  };

  // Waits until every partition has delivered a record that was sent after `time`.
  void await_newer(Queue& queue, double time) {
    queue.workers.await(queue.task, "every partition delivers", [&] {
      return std::ranges::min(progress_, {}, &Progress::newest_sent_at).newest_sent_at > time;
    });
  }

  // Waits until the broker at `port` sees all replicas in sync. Returns the first leader's port.
  uint16_t await_in_sync(Queue& queue, uint16_t port) {
    for (const double until = now() + 120; now() < until;) {
      const auto seen = ask_leaders(port, cluster_.topic());
      if (seen && seen->complete() && seen->in_sync_min == 3 && seen->brokers.size() == 3)
        return seen->port[0];
      (void)queue.client.runtime().sleep_for(queue.task, 100_ms);
    }
    die("a broker that was killed did not come back in sync within two minutes");
  }

  double round(Queue& queue) {
    await_newer(queue, now() + 0.5);
    const uint16_t killed = await_in_sync(queue, cluster_.ports().front());
    gap_ = 0;
    cluster_.kill(killed);
    // The margin also covers a gap that follows the first deliveries of the new leaders.
    await_newer(queue, now() + 0.1);
    await_newer(queue, now() + 0.2);
    const double gap = gap_;
    cluster_.start_again(killed);
    const auto survivor =
        std::ranges::find_if(cluster_.ports(), [&](uint16_t port) { return port != killed; });
    // The survivors may not have dropped the broker from the in-sync sets, so it is asked too.
    await_in_sync(queue, *survivor);
    await_in_sync(queue, killed);
    return gap;
  }

  Cluster cluster_;
  std::vector<Progress> progress_ = std::vector<Progress>(kPartitions);
  double gap_ = 0;
};

/// Workers go through the first records of a backlog, and release a few of them, then every second
/// one. Those wait out a long back-off, and each takes a range of its own in its queue.
Values memory_run(const Setup& setup, int64_t millions) {
  constexpr int64_t kStretch = 300'000;
  // A larger cache of records would hide the memory of the queues.
  const Cluster cluster = Cluster::taffrail(setup, 1, {"storage.memory_bytes=8388608"});
  int64_t one_in = kStretch / 100;
  int64_t released = 0;
  const auto handle = [&](int32_t, const ConsumedRecord& record) {
    const bool fails = record.offset.value % one_in == 0;
    if (fails) ++released;
    return !fails;
  };
  const Configs configs{{"taffrail.share.backoff.ms", "600000"},
                        {"taffrail.share.max.waiting", "100000"}};
  Values values;
  with_queue(cluster, {.handle = handle}, configs, [&](Queue& queue) {
    const auto add = [&](const char* figure, const char* unit, double value) {
      values.push_back({fmt::format("{} million: {}", millions, figure), unit, value});
    };
    const QueueWorkers::Counts& counts = queue.workers.counts();
    const int64_t records =
        fill(queue, setup, cluster.topic(), millions * 1'000'000, kLargeBatchBytes);
    cluster.wait_in_segments();
    add("memory before", "MiB", cluster.rss() / kMiB);
    const auto work = [&](const char* memory, const char* unfinished) {
      queue.workers.resume();
      queue.workers.await_records(queue.task, counts.records + kStretch);
      queue.workers.pause(queue.task);
      add(memory, "MiB", cluster.rss() / kMiB);
      add(unfinished, "", static_cast<double>(released));
    };
    work("memory, few fail", "unfinished, few fail");
    one_in = 2;
    work("memory, many fail", "unfinished, many fail");
    queue.workers.leave(queue.task);
    queue.workers.await_lag(queue.task, records - counts.accepted);
  });
  return values;
}

/// Schedules jobs for scattered times of the next week.
void schedule_for_later(Queue& queue, const std::string& topic, int64_t jobs) {
  constexpr int64_t kDayMs = 86'400'000;
  client::Producer producer(queue.client, {.create_topics = false});
  for (int64_t i = 0; i < jobs; ++i)
    or_die(producer.send(queue.task, topic, static_cast<int32_t>(i / 100 % kPartitions),
                         job_due_in(queue.client.runtime(), std::string(kRecordBytes, 'x'),
                                    kDayMs + i * 2'654'435'761 % (7 * kDayMs))));
  or_die(producer.flush(queue.task));
  producer.close(queue.task);
}

Values scheduled_run(const Setup& setup, double&) {
  const Cluster cluster = Cluster::taffrail(setup, 1, {"storage.memory_bytes=8388608"});
  Latencies late;
  const auto handle = [&](int32_t, const ConsumedRecord& record) {
    late.all.push_back(static_cast<float>(now() - SteadyLoad::sent_at(record)));
    return true;
  };
  Values values;
  with_queue(cluster, {.handle = handle}, {}, [&](Queue& queue) {
    Runtime& runtime = queue.client.runtime();
    or_die(client::Admin(queue.client)
               .alter_topic(queue.task, cluster.topic(), {{"taffrail.share.headers", "true"}},
                            runtime.now() + 10_s));
    int64_t sent = 0;
    const auto lateness_ms = [&](int64_t due_in_ms) {
      late = {};
      SteadyLoad load(queue.client, cluster.topic(), due_in_ms);
      (void)runtime.sleep_for(queue.task, 3_s);
      queue.workers.await_records(queue.task, sent += load.stop(queue.task));
      return late.quantile(0.5) * 1e3;
    };
    int64_t scheduled = 0;
    for (const int64_t millions : {0, 1, 10}) {
      const int64_t jobs = millions * 1'000'000;
      schedule_for_later(queue, cluster.topic(), jobs - std::exchange(scheduled, jobs));
      lateness_ms(0);  // The queues have then read all jobs.
      const auto named = [&](const char* figure) {
        return fmt::format("{} million: {}", millions, figure);
      };
      values.push_back({named("p50, due at once"), "ms", lateness_ms(0)});
      values.push_back({named("p50, due in 2 s"), "ms", lateness_ms(2'000)});
      values.push_back({named("memory"), "MiB", cluster.rss() / kMiB});
    }
    queue.workers.leave(queue.task);
    queue.workers.await_lag(queue.task, scheduled);
  });
  return values;
}

using QueueRun = std::function<Values(const Setup&, Cluster, double& others)>;

Workload on_three_brokers(std::string name, std::string what, const QueueRun& run) {
  Workload w;
  w.name = std::move(name);
  w.what = "three brokers, RF 3; " + what;
  w.ours = [run](const Setup& s, double& others) {
    return run(s, Cluster::taffrail(s, 3, kSlowElections), others);
  };
  w.beside = [run](const Setup& s, double& others) { return run(s, Cluster::beside(s), others); };
  w.beside_brokers = 3;
  return w;
}

Values no_warm_up(const Setup&, double&) { return {}; }

}  // namespace

std::vector<Workload> queue_workloads() {
  Workload drain = on_three_brokers(
      "queue-drain", "16 workers drain a backlog of 100 B records, 500 a fetch",
      [](const Setup& s, Cluster cluster, double& others) {
        return drain_run(s, std::move(cluster), {}, s.records, kLargeBatchBytes, others);
      });
  drain.beside_targets = {{"records", true, 1, 2}};

  Workload one =
      on_three_brokers("queue-one", "64 workers drain a backlog of 100 B records, one a fetch",
                       [](const Setup& s, Cluster cluster, double& others) {
                         constexpr uint32_t kTenRecordsBytes = 1200;
                         return drain_run(s, std::move(cluster), {64, 1, ShareLimit::kPerLeader},
                                          s.records / 50, kTenRecordsBytes, others);
                       });
  one.beside_targets = {{"records", true, 1, 3}};

  Workload latency = on_three_brokers(
      "queue-lat", "1,000 records a second, from the send until one of 16 workers has the record",
      delivery_run);
  latency.targets = {{"p50", true, 3, 2}};
  latency.against = "produce";
  latency.ceiling = [](const Setup& s, double& others) {
    return latency_run(Cluster::taffrail(s, 3, kSlowElections), kPartitions, kSteadyRate, 3,
                       others);
  };
  latency.warm_up = no_warm_up;  // Each run has its own.

  Workload failover = on_three_brokers(
      "queue-failover", "1,000 records a second to 16 workers; kill -9 of a leader, 10 times",
      [](const Setup&, Cluster cluster, double&) {
        // A JVM that has started again is cold, so a second round would be unfair.
        return QueueFailover(std::move(cluster)).run(1);
      });
  failover.ours = [](const Setup& s, double&) {
    return QueueFailover(Cluster::taffrail(s, 3)).run(10);
  };
  failover.targets = failover.beside_targets = {{"gap, longest", false, 1.5, 0.6}};
  failover.runs_max = 1;
  failover.warm_up = no_warm_up;
  failover.kills_brokers = true;

  Workload memory;
  memory.name = "queue-memory";
  memory.what = "one broker with a backlog of 1 and 10 million records, few or many of them failed";
  memory.runs_max = 1;
  memory.ours = [](const Setup& s, double&) {
    Values values = memory_run(s, 1);
    for (Value& value : memory_run(s, 10)) values.push_back(std::move(value));
    return values;
  };

  Workload scheduled;
  scheduled.name = "queue-scheduled";
  scheduled.what = "one broker with 0, 1 and 10 million jobs for later; how late a due job comes";
  scheduled.runs_max = 1;
  scheduled.ours = scheduled_run;
  return {drain, one, latency, failover, memory, scheduled};
}

}  // namespace taffrail::bench
