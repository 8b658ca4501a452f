#include "sim/kafka/drills/recreation.h"

#include <algorithm>

#include "base/internal_topics.h"
#include "client/coordinator_link.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "protocol/messages/create_topics.h"
#include "protocol/messages/delete_topics.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/offset_fetch.h"
#include "sim/kafka/checkers/group_replicas.h"
#include "sim/kafka/checkers/recreation_rules.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class Recreation final : public ClientActivity {
 public:
  Recreation(SimCluster& cluster, int16_t replicas, Duration length)
      : ClientActivity(cluster, kFirstRecreationStream, length), replicas_(replicas) {}

  void start() override;
  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override;

 private:
  static constexpr const char* kTopic = "again";
  static constexpr const char* kGroups[] = {"again-a", "again-b", "again-c"};

  void keep_creating(Client& c);
  Result<> ask_to_delete(Client& c, const Fault& fault);
  void use_offsets(Client& c, const std::string& group);
  Result<> commit(Client& c, client::CoordinatorLink& link, const std::string& group);
  Result<> fetch(Client& c, client::CoordinatorLink& link, const std::string& group);
  TopicId agreed_topic();
  Result<> await_current_metadata(Client& c);
  void coordinate_on_late_broker();
  std::optional<Violation> check_swept();

  const int16_t replicas_;
  RecreationRules rules_;
  LogIndex applied_;  ///< The most recent metadata that was looked at.
  Offset next_offset_{1};
  bool may_move_ = false;  ///< The coordinators move at most once after each DeleteTopics.
};

void Recreation::start() {
  spawn("recreation/creator", [this](Client& c) { keep_creating(c); });
  for (const char* group : kGroups)
    spawn("recreation/group", [this, group](Client& c) { use_offsets(c, group); });
}

std::optional<Violation> Recreation::look() {
  if (const Controller* newest = cluster_.newest_controller();
      newest != nullptr && newest->applied() >= applied_) {
    applied_ = newest->applied();
    blame(rules_.now_named(id_of_topic(kTopic)));
  }
  return ClientActivity::look();
}

// The topic, if all that could answer a client know it; else zero. As in Kafka, a coordinator that
// has not heard of a deletion yet tells the offsets of the deleted topic.
TopicId Recreation::agreed_topic() {
  (void)look();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    for (BrokerShard* shard : cluster_.node(i)->shards())
      if (shard->controller().image().find_topic(rules_.topic()) == nullptr) return {};
  }
  return rules_.topic();
}

// Brokers may apply a deletion, tell the coordinator of it, and stop, all between two looks.
Result<> Recreation::await_current_metadata(Client& c) {
  const auto is_current = [this] {
    const std::optional<uint32_t> leader = cluster_.leader_of(kMetadataPartition);
    const RaftGroup* group = leader ? cluster_.replica(*leader, kMetadataPartition) : nullptr;
    return group != nullptr && group->commit_is_current() && applied_ >= group->commit();
  };
  for (const Instant end = c.in(30_s); !is_current() && c.runtime.now() < end; (void)look())
    TRY(c.runtime.sleep_for(c.task, 20_ms));
  return {};
}

// Such a broker finds offsets of a topic that it has not heard of.
void Recreation::coordinate_on_late_broker() {
  std::optional<BrokerId> late;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.serving(i) &&
        cluster_.node(i)->context().controller().image().find_topic(rules_.topic()) == nullptr)
      late = id_of_broker(i);
  if (!late || !std::exchange(may_move_, false)) return;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    for (BrokerShard* shard : cluster_.node(i)->shards())
      world_.after({}, [this, i, late, life = world_.incarnation(cluster_.broker(i)), shard] {
        if (!cluster_.serving(i) || world_.incarnation(cluster_.broker(i)) != life) return;
        shard->run("recreation/hand-over", [shard, late](Task&) {
          for (Partition* partition : shard->partitions())
            if (partition->is_leader() && partition->topic_name() == kOffsetsTopic)
              (void)partition->group()->hand_over([&](BrokerId id) { return id == *late; });
        });
      });
  }
}

void Recreation::keep_creating(Client& c) {
  protocol::CreateTopicsRequest request;
  request.timeout_ms = 1'000;
  auto& topic = request.topics.emplace_back();
  topic.name = kTopic;
  topic.num_partitions = 1;
  topic.replication_factor = replicas_;
  while (rest(c, 50_ms)) {
    (void)look();
    const std::optional<uint32_t> controller = cluster_.leader_of(kMetadataPartition);
    if (!rules_.topic().is_zero() || !controller) continue;
    if (const auto connection = connect(c, *controller))
      (void)(*connection)->call(c.task, request, c.in(1_s));
  }
}

bool Recreation::request(const Fault& fault) {
  if (fault.kind == KafkaFault::kWiden) {
    spawn("recreation/widener", [count = static_cast<int32_t>(fault.amount)](Client& c) {
      (void)client::Admin(c.view).grow_topic(c.task, std::string(kOffsetsTopic), count, c.in(2_s));
    });
    return true;
  }
  if (fault.kind != KafkaFault::kRecreate || rules_.topic().is_zero()) return false;
  may_move_ = true;
  spawn("recreation/deleter", [this, fault](Client& c) { (void)ask_to_delete(c, fault); });
  return true;
}

// By default the broker has time to ask the controller again. The client asks only once.
Result<> Recreation::ask_to_delete(Client& c, const Fault& fault) {
  const Connection connection = TRY(connect(c, fault.nodes[0]));
  const auto version = static_cast<int16_t>(c.draws.draw_between(1, 6, "version"));
  protocol::DeleteTopicsRequest request;
  request.timeout_ms = static_cast<int32_t>(
      (fault.duration > Duration{} ? std::min(fault.duration, 8_s) : 8_s).ms());
  if (version >= 6)
    request.topics.emplace_back().name = kTopic;
  else
    request.topic_names.push_back(kTopic);
  (void)look();
  const size_t number = rules_.deletion_asked();
  const auto answer = TRY(connection->call(c.task, request, c.in(10_s), version));
  const protocol::ErrorCode code = answer.responses.at(0).error_code;
  if (code == protocol::ErrorCode::kNone) rules_.deletion_ended(number);
  if (code == protocol::ErrorCode::kNotController) {
    (void)look();
    blame(rules_.deletion_refused(number));
  }
  return {};
}

// Commits are rare, so that an offset is read many times, and some topics get none. While some
// broker does not know the topic, the first group commits often. The others fetch as soon as all
// know it, which is before a late coordinator has swept.
void Recreation::use_offsets(Client& c, const std::string& group) {
  client::CoordinatorLink link(c.view, group);
  for (bool first = true; rest(c, 200_ms);) {
    const bool agreed = !agreed_topic().is_zero();
    if (!agreed && group != kGroups[0]) {
      while (agreed_topic().is_zero() && rest(c, 3_ms)) {
      }
      (void)fetch(c, link, group);
      continue;
    }
    if (rules_.topic().is_zero()) continue;
    if (first || c.draws.hits(1, agreed ? 5 : 2, "a commit"))
      first = !commit(c, link, group) && first;
    else
      (void)fetch(c, link, group);
  }
  link.close(c.task);
}

Result<> Recreation::commit(Client& c, client::CoordinatorLink& link, const std::string& group) {
  constexpr int64_t kDayMs = 86'400'000;
  const auto version = static_cast<int16_t>(c.draws.draw_between(2, 7, "version"));
  const Offset offset = std::exchange(next_offset_, next_offset_ + 1);
  protocol::OffsetCommitRequest request;
  request.group_id = group;
  if (version <= 4 && c.draws.hits(3, 4, "a retention of its own"))
    request.retention_time_ms = kDayMs;
  request.topics.emplace_back().name = kTopic;
  request.topics[0].partitions.emplace_back().committed_offset = offset;
  (void)look();
  const TopicId topic = rules_.topic();
  rules_.commit_asked(group, offset);
  const auto answer = TRY(link.ask(c.task, request, c.in(1_s), version));
  const protocol::ErrorCode code = answer.topics.at(0).partitions.at(0).error_code;
  if (link.moved(code) || code != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable);
  (void)look();
  if (topic.is_zero() || topic != rules_.topic()) return {};
  rules_.committed(group, offset);
  coordinate_on_late_broker();
  return {};
}

Result<> Recreation::fetch(Client& c, client::CoordinatorLink& link, const std::string& group) {
  const auto version = static_cast<int16_t>(c.draws.draw_between(2, 7, "version"));
  protocol::OffsetFetchRequest request;
  request.group_id = group;
  request.topics->push_back({kTopic, {0}});
  if (c.draws.hits(1, 3, "all topics")) request.topics.reset();
  const TopicId topic = agreed_topic();
  const auto answer = TRY(link.ask(c.task, request, c.in(1_s), version));
  if (link.moved(answer.error_code) || answer.error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable);
  Offset told = kNoOffset;
  for (const auto& of_topic : answer.topics) {
    for (const auto& partition : of_topic.partitions) {
      if (partition.error_code != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable);
      told = partition.committed_offset;
    }
  }
  if (topic.is_zero() || topic != agreed_topic()) return {};
  ++reached_["offsets of a recreated topic"];
  const std::optional<Violation> wrong = rules_.check_fetched(group, told);
  if (wrong && told == kNoOffset) TRY(await_current_metadata(c));
  if (topic == rules_.topic()) blame(wrong);
  return {};
}

// No client is told an offset of a deleted topic, so only the coordinator's table shows it.
std::optional<Violation> Recreation::check_swept() {
  (void)look();
  return find_stale_offset(cluster_, kTopic, rules_.topic());
}

std::optional<Violation> Recreation::finish() {
  if (auto stuck = await_clients()) return stuck;
  blame(Wait(world_, "stale offsets", 10_s).until([this]() -> std::optional<Missing> {
    return check_swept();
  }));
  for (const char* group : kGroups)
    spawn("recreation/final", [this, group](Client& c) {
      client::CoordinatorLink link(c.view, group);
      repeat(
          c, {world_, "recreation", 30_s}, 200_ms, [&] { return fetch(c, link, group); },
          fmt::format("group {} has no coordinator", group));
      link.close(c.task);
    });
  return await_clients();
}

}  // namespace

std::unique_ptr<Activity> make_recreation(SimCluster& cluster, int16_t replicas, Duration length) {
  return std::make_unique<Recreation>(cluster, replicas, length);
}

}  // namespace taffrail::sim
