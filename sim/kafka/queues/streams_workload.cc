#include "sim/kafka/queues/streams_workload.h"

#include <algorithm>
#include <utility>

#include "base/text/strings.h"
#include "client/admin/group_admin.h"
#include "client/coordinator_link.h"
#include "controller/configs/features.h"
#include "controller/controller.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/streams_group_heartbeat.h"
#include "sim/kafka/queues/group_coordinator.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/queues/streams_history.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_activity.h"
#include "sim/world/recording.h"

namespace taffrail::sim {
namespace {

const NoteKind kNoteClientTasks("client.tasks");

std::set<StreamsTask> tasks_in(const std::vector<protocol::StreamsTaskIds>& lists) {
  std::set<StreamsTask> tasks;
  for (const protocol::StreamsTaskIds& list : lists)
    for (const int32_t partition : list.partitions) tasks.emplace(list.subtopology_id, partition);
  return tasks;
}

std::vector<protocol::StreamsTaskIds> task_lists(const std::set<StreamsTask>& tasks) {
  std::vector<protocol::StreamsTaskIds> lists;
  for (const auto& [subtopology, partition] : tasks) {
    if (lists.empty() || lists.back().subtopology_id != subtopology) lists.push_back({subtopology});
    lists.back().partitions.push_back(partition);
  }
  return lists;
}

class StreamsWorkload final : public ClientActivity {
 public:
  StreamsWorkload(SimCluster& cluster, StreamsWorkloadOptions options)
      : ClientActivity(cluster, kFirstStreamsGroupStream, options.length),
        options_(std::move(options)),
        history_{fmt::format("{}streams", kQueueGroupPrefix)} {}

  void start() override {
    for (uint32_t i = 0; i < options_.members; ++i)
      spawn("streams/member", [this, i](Client& c) {
        while (rest(c, 150_ms)) live(c, i, /*is_calm=*/false);
      });
  }
  std::optional<Violation> finish() override;
  std::vector<Violation> judge() override {
    if (auto wrong = history_.check()) return {*std::move(wrong)};
    return ClientActivity::judge();
  }

 private:
  using Request = protocol::StreamsGroupHeartbeatRequest;
  struct Member {
    std::string id;
    std::string process;
    int32_t epoch = Request::kJoin;
    std::set<StreamsTask> assigned = {};
    std::set<StreamsTask> running = {};  ///< It includes the tasks that are being stopped.
    std::set<StreamsTask> standbys = {};
  };

  Request request_of(const Member& member) const;
  /// False if the member has to join again.
  bool beat(Client& c, Member& member, bool is_calm);
  void live(Client& c, uint32_t number, bool is_calm);
  int64_t coordinator_term(uint32_t broker) const;
  std::optional<std::string> why_not_converged() const;
  void try_commits(Client& c);

  const StreamsWorkloadOptions options_;
  StreamsHistory history_;
  std::map<uint32_t, Member> members_;  ///< The latest member of each client.
  uint32_t joins_ = 0;
  bool is_over_ = false;
};

StreamsWorkload::Request StreamsWorkload::request_of(const Member& member) const {
  Request request{history_.group, member.id, member.epoch};
  if (member.epoch == Request::kLeave) return request;
  request.active_tasks = task_lists(member.running);
  request.standby_tasks = task_lists(member.standbys);
  request.warmup_tasks.emplace();
  if (member.epoch != Request::kJoin) return request;
  request.rebalance_timeout_ms = static_cast<int32_t>(options_.session_timeout.ms());
  request.process_id = member.process;
  request.user_endpoint = {member.process, 8080};
  request.client_tags = {{{"zone", member.process}}};
  std::vector<protocol::StreamsSubtopology>& parts =
      request.topology.emplace(decltype(request)::Topology{}).subtopologies;
  parts.push_back({"0", {options_.topic}});
  if (options_.replicas == 0) return request;
  const std::string repartition = history_.group + "-repartition";
  parts[0].repartition_sink_topics = {repartition};
  parts.push_back(
      {.subtopology_id = "1",
       .state_changelog_topics = {{history_.group + "-changelog", 0, options_.replicas}},
       .repartition_source_topics = {{repartition, 0, options_.replicas}}});
  if (options_.commits) parts[0].copartition_groups = {{.source_topics = {0}}};
  return request;
}

int64_t StreamsWorkload::coordinator_term(uint32_t broker) const {
  const std::optional<PartitionKey> key = log_of_group(cluster_, history_.group);
  const RaftGroup* replica = key ? cluster_.replica(broker, *key) : nullptr;
  return replica == nullptr ? -1 : replica->term().value;
}

bool StreamsWorkload::beat(Client& c, Member& member, bool is_calm) {
  using enum protocol::ErrorCode;
  if (!log_of_group(cluster_, history_.group))
    (void)client::find_coordinator(c.task, c.view, history_.group, c.in(1_s));
  const std::optional<uint32_t> broker = broker_of_group(cluster_, history_.group);
  if (!broker) return true;
  const auto connection = connect(c, *broker);
  if (!connection) return true;
  const size_t number = history_.heartbeats.size();
  history_.heartbeats.push_back({member.id, world_.now(), member.running});
  const int64_t term = coordinator_term(*broker);
  const auto answer = (*connection)->call(c.task, request_of(member), c.in(is_calm ? 10_s : 2_s));
  // A response that was lost may have had tasks, and they are not sent again.
  if (!answer) return !is_calm;
  StreamsHistory::Heartbeat& heartbeat = history_.heartbeats[number];
  heartbeat.answered = world_.now();
  if (answer->error_code != kNone)
    return !is_calm && (answer->error_code == kNotCoordinator ||
                        answer->error_code == kCoordinatorNotAvailable ||
                        answer->error_code == kCoordinatorLoadInProgress);
  if (coordinator_term(*broker) == term) heartbeat.term = term;
  member.epoch = answer->member_epoch;
  if (answer->standby_tasks) member.standbys = tasks_in(*answer->standby_tasks);
  if (!answer->active_tasks) return true;
  heartbeat.assigned = member.assigned = tasks_in(*answer->active_tasks);
  member.running.insert(member.assigned.begin(), member.assigned.end());
  if (!member.assigned.empty()) ++reached_["streams tasks assigned"];
  world_.note(kNoteClientTasks, std::nullopt, [&](Note& note) {
    std::string names;
    for (const auto& [part, partition] : member.assigned)
      append_item(names, fmt::format("{}_{}", part, partition));
    note.says("is assigned the active tasks [{}] in epoch {}", names, member.epoch)
        .about(client_subject(member.id))
        .about(subject::group(history_.group));
  });
  return true;
}

// Two members share a process, which must not get two copies of a task.
void StreamsWorkload::live(Client& c, uint32_t number, bool is_calm) {
  Member& member = members_[number];
  member = {fmt::format("streams-member-{}", ++joins_), fmt::format("process-{}", number % 2)};
  const auto one_in = [&](uint64_t cases, const char* what) {
    return !is_calm && c.draws.hits(1, cases, what);
  };
  while (beat(c, member, is_calm) && !one_in(60, "the member dies")) {
    const bool goes_on =
        is_calm ? c.runtime.sleep_for(c.task, 100_ms) && !is_over_ : rest(c, 100_ms);
    if (!goes_on || one_in(25, "the member leaves")) {
      member.epoch = Request::kLeave;
      member.running.clear();
      // The response to a leave proves nothing, so the request is not in the history.
      if (const std::optional<uint32_t> broker = broker_of_group(cluster_, history_.group))
        if (const auto connection = connect(c, *broker))
          (void)(*connection)->call(c.task, request_of(member), c.in(1_s));
      return;
    }
    if (one_in(60, "the member hangs")) (void)rest(c, options_.session_timeout);
    if (member.running == member.assigned || one_in(2, "a task is slow to stop")) continue;
    member.running = member.assigned;
    ++reached_["streams tasks revoked"];
  }
  member = {};
}

std::optional<std::string> StreamsWorkload::why_not_converged() const {
  std::set<StreamsTask> active;
  std::set<std::pair<std::string, StreamsTask>> copies;
  for (const auto& [number, member] : members_) {
    if (member.epoch <= 0 || member.epoch != members_.begin()->second.epoch)
      return fmt::format("{} is in epoch {}", member.id, member.epoch);
    for (const StreamsTask& task : member.running)
      if (!active.insert(task).second) return "a task is active twice";
    for (const auto* tasks : {&member.running, &member.standbys})
      for (const StreamsTask& task : *tasks)
        if (!copies.emplace(member.process, task).second) return "a process has a task twice";
  }
  const int32_t tasks = options_.partitions * (options_.replicas > 0 ? 2 : 1);
  if (std::ssize(active) == tasks) return std::nullopt;
  return fmt::format("{} of {} tasks are active", active.size(), tasks);
}

// In a group that has converged, a member may commit exactly the partitions of its own tasks.
void StreamsWorkload::try_commits(Client& c) {
  using enum protocol::ErrorCode;
  const auto connection = connect(c, broker_of_group(cluster_, history_.group).value_or(0));
  if (!connection) return;
  for (const auto& [number, member] : std::map(members_)) {
    const auto partition = static_cast<int32_t>(c.draws.draw(options_.partitions, "partition"));
    const int32_t ahead = c.draws.hits(1, 3, "another epoch")
                              ? static_cast<int32_t>(c.draws.draw_between(-1, 1, "by"))
                              : 0;
    protocol::OffsetCommitRequest request{history_.group, member.epoch + ahead, member.id};
    request.topics.push_back(
        {options_.topic, id_of_topic(options_.topic), {{partition, Offset(number)}}});
    const auto answer = (*connection)->call(c.task, request, c.in(2_s));
    const auto group = client::GroupAdmin(c.view).describe(c.task, history_.group, c.in(2_s));
    if (!answer || !group || group->epoch != member.epoch) return;
    const auto code = answer->topics.at(0).partitions.at(0).error_code;
    const bool runs = member.running.contains({"0", partition});
    if (code == kNone ? !runs || ahead > 0 : code == kStaleMemberEpoch && runs && ahead == 0)
      blame(violated(code == kNone ? "not-refused" : "wrongly-refused",
                     "{} is in epoch {} and {} task 0_{}, and its commit in epoch {} gets {}",
                     member.id, member.epoch, runs ? "runs" : "does not run", partition,
                     member.epoch + ahead, protocol::error_name(code))
                .about(subject::group(history_.group)));
  }
}

std::optional<Violation> StreamsWorkload::finish() {
  if (auto stuck = await_clients()) return stuck;
  int16_t serving = 0;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.serving(i)) ++serving;
  // Too few brokers may be left for new topics.
  if (serving < options_.replicas || !log_of_group(cluster_, history_.group)) return std::nullopt;
  // Streams groups need a format level, which cannot rise while a registered broker is away.
  if (const Controller* newest = cluster_.newest_controller();
      newest != nullptr && std::cmp_less(serving, cluster_.broker_count()) &&
      feature_level(newest->image(), kFormatVersion) < kQueueFormatLevel)
    return std::nullopt;
  for (uint32_t i = 0; i < options_.members; ++i) {
    members_[i] = {};
    spawn("streams/calm-member", [this, i](Client& c) {
      while (!is_over_ && c.runtime.sleep_for(c.task, 50_ms)) live(c, i, /*is_calm=*/true);
    });
  }
  const auto stuck = Wait(world_, "streams", 60_s).until([this]() -> std::optional<Missing> {
    const std::optional<std::string> why = why_not_converged();
    if (!why) return std::nullopt;
    return violated("liveness", "the streams group does not converge: {}", *why)
        .about(subject::group(history_.group));
  });
  is_over_ = !options_.commits;
  if (options_.commits)
    spawn("streams/end", [this](Client& c) {
      if (!why_not_converged()) try_commits(c);
      is_over_ = true;
      if (c.runtime.sleep_for(c.task, 200_ms))
        (void)client::GroupAdmin(c.view).remove(c.task, history_.group, c.in(1_s));
    });
  if (stuck) return stuck;
  ++reached_["streams groups converged"];
  return await_clients();
}

}  // namespace

std::unique_ptr<Activity> make_streams_workload(SimCluster& cluster,
                                                StreamsWorkloadOptions options) {
  return std::make_unique<StreamsWorkload>(cluster, std::move(options));
}

}  // namespace taffrail::sim
