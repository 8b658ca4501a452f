// Adds share groups and a streams group to a run, with the clients and oracles of sim/kafka/queues.
#include <algorithm>

#include "sim/kafka/queues/queue_workload.h"
#include "sim/kafka/queues/streams_workload.h"
#include "sim/kafka/run/run.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/workloads/clerk.h"

namespace taffrail::sim {
namespace {

queue::Config draw_queue_config(const RunSettings& set) {
  queue::Config config;
  config.reset = set.get<queue::Config::Reset>("queues.start");
  if (config.reset == queue::Config::Reset::kByDuration) config.reset_age = 1_s;
  config.lock_duration = set.time("queues.lock");
  config.delivery_limit = set.get<int32_t>("queues.deliveries");
  if (set.on("queues.locks")) config.locks_max = set.get<int32_t>("queues.locks");
  if (set.on("queues.waiting")) config.waiting_max = set.get<int32_t>("queues.waiting");
  config.read_committed = set.on("queues.read_committed");
  config.allows_renewal = !set.on("queues.no_renewal");
  const auto letters = set.get<QueueDeadLetters>("queues.dead_letters");
  if (letters != QueueDeadLetters::kOff) config.dead_letter_topic = kDeadJobsTopic;
  config.copies_dead_records = letters >= QueueDeadLetters::kCopied;
  set_backoff(config, Duration::from_ms(set.get("queues.backoff_ms")));
  config.delay = Duration::from_ms(set.get("queues.delay_ms"));
  config.orders_by_key = set.on("queues.key_order");
  config.filter = filter_text(set.get<QueueFilter>("queues.filter"));
  config.limits_records = set.on("queues.run_once");
  config.free_closes = config.limits_records ? 2 : 0;
  return config;
}

}  // namespace

QueueOptions draw_queues(const Scenario& scenario, const RunSettings& set) {
  return {.replicas = draw_workload(scenario, set).replication_factor,
          .partitions = set.get<int32_t>("queues.partitions"),
          .workers = set.get<uint32_t>("queues.workers"),
          .records = set.get<uint32_t>("queues.records"),
          .length = scenario.length,
          .config = draw_queue_config(set),
          .cleanup = set.get<QueueCleanup>("queues.cleanup"),
          .obeys_headers = set.on("queues.headers"),
          .late_dead_letter_topic =
              set.get<QueueDeadLetters>("queues.dead_letters") == QueueDeadLetters::kLate &&
              scenario.run == RunKind::kSurvivable,
          .strict_dead_letter_topic = set.on("queues.strict_letters"),
          .small_dead_letters = set.on("queues.small_letters"),
          .transactions = set.on("queues.transactions"),
          .grows = set.on("queues.growth"),
          .has_absence = set.on("queues.absence"),
          .resets = set.on("queues.resets"),
          .changes = set.get<uint32_t>("queues.changes"),
          .redrivers = set.get<uint32_t>("queues.redrivers"),
          .is_mostly_scheduled = set.on("queues.scheduled"),
          .has_distant_jobs = set.on("queues.distant_jobs"),
          .cancels = set.on("queues.cancels"),
          .purges = set.on("queues.purges"),
          .chooses_delays = set.on("queues.chosen_delays"),
          .limits_sessions = set.on("queues.max_sessions"),
          .clocks_jump = scenario.has(FaultKind::kClockJump)};
}

// A session outlasts an election, which in turn outlasts a few syncs and round trips.
void configure_queues(const Scenario& scenario, const RunSettings& set, NodeConfig& config) {
  const Duration session = std::max(1'500_ms, config.raft.election_min * 3);
  const Duration interval = set.time("group.assignment_interval");
  group::ShareOptions& share = config.groups.share;
  const bool has_clerk = set.get<ClerkWork>("clients.clerk") == ClerkWork::kQueue;
  if (has_queues(scenario) || has_clerk) {
    share.session_timeout = session;
    share.heartbeat_interval = 200_ms;
    share.assignment_interval = interval;
  }
  // The metadata may lose a group's configs, so the clerk's are the brokers' defaults.
  if (has_clerk)
    share.queue = {
        .reset = queue::Config::Reset::kEarliest, .lock_duration = 1_s, .delivery_limit = 25};
  if (has_queues(scenario)) {
    const queue::Config drawn = draw_queue_config(set);
    share.queue.lock_duration = drawn.lock_duration;
    share.queue.locks_max = drawn.locks_max;
    // The groups that have workers override this limit.
    share.queue.delivery_limit = drawn.delivery_limit == 2 ? 3 : 2;
    if (set.on("queues.max_members")) share.size_max = set.get<int32_t>("queues.max_members");
    if (set.on("queues.max_sessions"))
      config.queues.sessions_max = set.get<int32_t>("queues.max_sessions");
  }
  if (!has_streams_group(scenario)) return;
  group::StreamsOptions& streams = config.groups.streams;
  streams.session_timeout = session;
  streams.heartbeat_interval = 200_ms;
  streams.assignment_interval = interval;
  streams.initial_rebalance_delay = set.time("group.first_rebalance_delay");
  streams.standby_replicas = set.get<int32_t>("streams.standbys");
  streams.size_max = set.get<int32_t>("streams.members") + 1;
}

void Run::add_queues() {
  if (has_queues(scenario_))
    activities_.push_back(
        make_queue_workload(cluster_, inside_.applied(), draw_queues(scenario_, settings_)));
  if (!has_streams_group(scenario_)) return;
  const WorkloadOptions& load = workload_.options();
  // No topic can be created once a broker is gone for good.
  const bool has_stores = scenario_.run == RunKind::kSurvivable;
  activities_.push_back(make_streams_workload(
      cluster_, {.topic = load.topic,
                 .partitions = load.partitions,
                 .members = settings_.get<uint32_t>("streams.members"),
                 .replicas = has_stores ? load.replication_factor : int16_t{0},
                 .session_timeout = drawn_.options.config.groups.streams.session_timeout,
                 .length = scenario_.length,
                 .commits = settings_.on("streams.commits")}));
}

}  // namespace taffrail::sim
