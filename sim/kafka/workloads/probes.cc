#include "sim/kafka/workloads/probes.h"

#include "client/admin/admin.h"
#include "client/consumer/consumer.h"
#include "client/consumer/group_assignment.h"
#include "client/consumer/group_offsets.h"
#include "client/coordinator_link.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/produce.h"
#include "record/builder.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

/// The client. Its fibers share it, because they may outlive the run in a world that is torn down.
struct Prober {
  /// A lost wake-up ends by the long wait. The slowest drawn world stays far below the bound.
  static constexpr Duration kLongWait = 30_s;
  static constexpr Duration kLatencyBound = 10_s;
  static constexpr const char* kOwnGroup = "probes";

  template <class Request>
  Result<typename Request::Response> ask_leader(Task& task, client::Cluster& view,
                                                const Request& request, Duration wait) {
    const Instant soon = view.runtime().now() + 1_s;
    const client::LeaderView leader = TRY(view.leader(task, place, soon));
    const auto connection = view.connect(task, leader.broker, soon);
    view.forget_leader(place, leader.epoch);  // No answer has to be searched for a new leader then.
    if (!connection) return std::unexpected(connection.error());
    return (*connection)->call(task, request, view.runtime().now() + wait, /*version_max=*/12);
  }

  void run(Task& task, Runtime& runtime);
  Result<Offset> write(Task& task, client::Cluster& view, Duration wait);
  Result<protocol::ListOffsetsResponse::Partition> list(Task& task, client::Cluster& view,
                                                        int64_t time);
  Result<> look_up(Task& task, client::Cluster& view);
  Result<> commit_epoch(Task& task, client::CoordinatorLink& link, Instant deadline);
  void abandon_join(Task& task, client::Cluster& view);
  void time_round_trip(Task& task, Runtime& runtime);

  SimCluster& cluster;
  const ProbeOptions options;
  Stream& draws = cluster.world().stream(StreamKind::kWorkload, kProbeStream);
  const client::TopicPartition place{"times", 0};
  std::map<Offset, int64_t> acknowledged = {};  ///< The time of each record.
  std::vector<Violation> found = {};
  std::map<std::string, uint64_t> reached = {};
  bool created = false;
  bool stop = false;
  bool stopped = false;
};

void Prober::run(Task& task, Runtime& runtime) {
  const Instant end = runtime.now() + options.length;
  client::Cluster view(runtime, cluster.bootstrap());
  client::CoordinatorLink link(view, kOwnGroup);
  client::NewTopic topic{place.topic, 1, options.replicas};
  if (draws.hits(1, 2, "records expire")) {
    topic.configs["retention.ms"] = std::to_string(draws.draw_between(1'000, 4'000, "retention"));
    topic.configs["segment.ms"] = "500";
  }
  while (!stop && runtime.now() < end && runtime.sleep_for(task, options.length / 40)) {
    if (!created) {
      const auto made = client::Admin(view).create_topic(task, topic, runtime.now() + 2_s);
      created = made || made.error().code == Errc::kExists;
      continue;
    }
    // A request that a fault swallows proves nothing, and the next round asks anew.
    const uint64_t what = draws.draw(options.group.empty() ? 8 : 11, "which probe");
    if (what < 4)
      (void)write(task, view, 1_s);
    else if (what < 8)
      (void)look_up(task, view);
    else if (what < 10)
      (void)commit_epoch(task, link, runtime.now() + 1_s);
    else
      abandon_join(task, view);
  }
  link.close(task);
  view.close(task);
  stopped = true;
}

Result<Offset> Prober::write(Task& task, client::Cluster& view, Duration wait) {
  BatchOptions header;
  if (draws.hits(1, 3, "compressed")) header.codec = Codec::kLz4;
  if (draws.hits(1, 3, "no max timestamp")) header.max_timestamp_ms = -1;
  BatchBuilder batch(header);
  std::vector<int64_t> times(1 + draws.draw(5, "records"));
  for (int64_t& time : times) {
    time = view.runtime().wall_now().ms + draws.draw_between(-1'000, 1'000, "early or late");
    batch.add(time, "key", "value");
  }
  protocol::ProduceRequest request = produce_request(place, batch.finish());
  request.timeout_ms = static_cast<int32_t>(wait.ms());
  const auto answer = TRY(ask_leader(task, view, request, wait));
  const auto& told = answer.responses.at(0).partition_responses.at(0);
  if (told.error_code != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable);
  for (int64_t i = 0; const int64_t time : times) acknowledged[told.base_offset + i++] = time;
  return told.base_offset;
}

Result<protocol::ListOffsetsResponse::Partition> Prober::list(Task& task, client::Cluster& view,
                                                              int64_t time) {
  protocol::ListOffsetsRequest request;
  request.topics.emplace_back().name = place.topic;
  request.topics[0].partitions.emplace_back().timestamp = time;
  const auto answer = TRY(ask_leader(task, view, request, 1_s));
  const auto& told = answer.topics.at(0).partitions.at(0);
  if (told.error_code != protocol::ErrorCode::kNone || told.offset == kNoOffset)
    return fail(Errc::kUnavailable);
  return told;
}

// "No such record" is not judged: a deposed leader may say so in good faith.
Result<> Prober::look_up(Task& task, client::Cluster& view) {
  if (acknowledged.empty()) return {};
  const int64_t which = draws.draw_between(0, std::ssize(acknowledged) - 1, "near which record");
  const int64_t time =
      std::next(acknowledged.begin(), which)->second + draws.draw_between(0, 1, "just after it");
  const auto told = TRY(list(task, view, time));
  constexpr int64_t kEarliest = -2;
  const Offset start = TRY(list(task, view, kEarliest)).offset;
  ++reached["times looked up"];
  for (const auto& [offset, its_time] : acknowledged) {
    const bool skipped = start <= offset && offset < told.offset && its_time >= time;
    const bool wrong = offset == told.offset && (its_time < time || its_time != told.timestamp);
    if (skipped || wrong)
      found.push_back(violated("I-S3 time lookup",
                               "{} gives offset {} for time {}, and offset {} has time {}",
                               place.text(), told.offset.value, time, offset.value, its_time));
  }
  return {};
}

// The epoch follows from the offset, so whichever commit is read back can be judged.
Result<> Prober::commit_epoch(Task& task, client::CoordinatorLink& link, Instant deadline) {
  const auto epoch_of = [](Offset offset) { return static_cast<int32_t>(offset.value % 97); };
  protocol::OffsetCommitRequest request;
  request.group_id = kOwnGroup;
  request.topics.emplace_back().name = place.topic;
  auto& commit = request.topics[0].partitions.emplace_back();
  commit.committed_offset = Offset(draws.draw_between(0, 1'000, "offset"));
  commit.committed_leader_epoch = epoch_of(commit.committed_offset);
  TRY(link.ask(task, request, deadline, 9));
  const auto question = client::committed_question(kOwnGroup, std::vector{place});
  const auto answer = TRY(link.ask(task, question, deadline, 9));
  if (link.moved(answer.groups.at(0).error_code)) return {};
  for (const auto& topic : answer.groups[0].topics)
    for (const auto& told : topic.partitions) {
      if (told.committed_offset == kNoOffset) continue;
      ++reached["leader epochs read back"];
      if (told.committed_leader_epoch != epoch_of(told.committed_offset))
        found.push_back(violated("I-G2 offsets last", "offset {} comes back with leader epoch {}",
                                 told.committed_offset.value, told.committed_leader_epoch));
    }
  return {};
}

// A member that is given its id and dies must not hold up the group's rebalances for good.
void Prober::abandon_join(Task& task, client::Cluster& view) {
  protocol::JoinGroupRequest request;
  request.group_id = options.group;
  request.session_timeout_ms = request.rebalance_timeout_ms = 600;
  request.protocol_type = "consumer";
  request.protocols.push_back({"range", client::encode_subscription({place.topic}), {}});
  client::CoordinatorLink link(view, options.group);
  const auto answer = link.ask(task, request, view.runtime().now() + 1_s);
  if (answer && answer->error_code == protocol::ErrorCode::kMemberIdRequired)
    ++reached["joins abandoned"];
  link.close(task);
}

void Prober::time_round_trip(Task& task, Runtime& runtime) {
  // A connection answers in order, so the writer needs its own.
  client::Cluster writer(runtime, cluster.bootstrap());
  client::Cluster reader(runtime, cluster.bootstrap());
  client::Consumer consumer(reader, {.wait_max = kLongWait});
  consumer.assign(place, client::StartAt::end());
  (void)consumer.poll(task, runtime.now() + 1_s);  // Its fetch stays at the broker.
  const Offset waits_at = consumer.position(place);
  const Instant bound = runtime.now() + kLatencyBound;
  const Result<Offset> written = write(task, writer, kLongWait);
  if (written && waits_at != kNoOffset) {
    ++reached["round trips timed"];
    while (consumer.position(place) <= *written && runtime.now() < bound)
      if (!consumer.poll(task, runtime.now() + 100_ms)) break;
  }
  if (runtime.now() >= bound)
    found.push_back(violated("I-L8 no lost wake-up", "a record of {} is not {} after {} ms",
                             place.text(), written ? "read" : "acknowledged", kLatencyBound.ms()));
  consumer.close(task);
  reader.close(task);
  writer.close(task);
}

class Probes final : public Activity {
 public:
  Probes(SimCluster& cluster, ProbeOptions options)
      : prober_(new Prober{cluster, std::move(options)}) {}

  void start() override {
    prober_->cluster.world().spawn(
        machine(), "probes",
        [prober = prober_](Task& task, Runtime& runtime) { prober->run(task, runtime); });
  }
  std::optional<Violation> finish() override {
    if (!prober_->created || !prober_->options.timed) return std::nullopt;
    World& world = prober_->cluster.world();
    world.run_to(std::max(world.now(), world.quiet_from()));
    (void)world.try_fiber(machine(), [prober = prober_](Task& task, Runtime& runtime) {
      prober->time_round_trip(task, runtime);
    });
    return std::nullopt;
  }
  void stop() override { prober_->stop = true; }
  bool stopped() const override { return prober_->stopped; }
  std::vector<Violation> judge() override { return prober_->found; }
  void count(std::map<std::string, uint64_t>& reached) const override {
    reached.insert(prober_->reached.begin(), prober_->reached.end());
  }

 private:
  NodeId machine() const { return prober_->cluster.client(0); }

  std::shared_ptr<Prober> prober_;
};

}  // namespace

std::unique_ptr<Activity> make_probes(SimCluster& cluster, ProbeOptions options) {
  return std::make_unique<Probes>(cluster, std::move(options));
}

}  // namespace taffrail::sim
