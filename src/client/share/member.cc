#include "client/share/member.h"

#include <algorithm>

#include "client/consumer/group_offsets.h"
#include "client/retry.h"
#include "protocol/messages/share_group_heartbeat.h"

namespace taffrail::client {

using protocol::ErrorCode;
using protocol::ShareGroupHeartbeatRequest;

namespace {

/// Several heartbeats fit into the shortest session of Kafka, which is 45 s.
constexpr Duration kShareHeartbeatTime = 10_s;

Error heartbeat_refusal(const protocol::ShareGroupHeartbeatResponse& response,
                        const std::string& group) {
  return kafka_error(response.error_code, "group " + group, response.error_message.value_or(""));
}

}  // namespace

ShareMember::ShareMember(Cluster& cluster, std::string group, std::vector<std::string> topics,
                         WaitQueue& changed)
    : cluster_(cluster),
      runtime_(cluster.runtime()),
      group_(std::move(group)),
      topics_(std::move(topics)),
      changed_(changed),
      link_(cluster, group_) {
  const uint64_t high = runtime_.random().next();
  const uint64_t low = runtime_.random().next();
  id_ = Uuid{high, low}.text();
}

void ShareMember::join() {
  if (std::exchange(is_running_, true)) return;
  runtime_.spawn(scope_, "client/share-heartbeats", [this](Task& t) { run_heartbeats(t); });
  runtime_.spawn(scope_, "client/share-routing", [this](Task& t) { run_routing(t); });
}

void ShareMember::stand_alone(const std::vector<TopicPartition>& partitions) {
  std::vector<protocol::AssignedTopic> assigned;
  topics_.clear();
  for (const TopicPartition& at : partitions) {
    if (topics_.empty() || topics_.back() != at.topic) {
      const TopicView* view = cluster_.find_topic(at.topic);
      if (view == nullptr || view->error != ErrorCode::kNone) continue;
      topics_.push_back(at.topic);
      assigned.push_back({view->id});
    }
    assigned.back().partitions.push_back(at.partition);
  }
  assign(assigned);
  if (std::exchange(stands_alone_, true)) return;
  runtime_.spawn(scope_, "client/share-routing", [this](Task& t) { run_routing(t); });
}

Result<> ShareMember::leave(Task& task, Instant deadline) {
  scope_.cancel();
  scope_.join(task);
  routes_.clear();
  // A join whose response has not arrived may have succeeded.
  if (!std::exchange(is_running_, false) || (refusal_ && epoch_ == 0)) return {};
  ShareGroupHeartbeatRequest request;
  request.group_id = group_;
  request.member_id = id_;
  request.member_epoch = ShareGroupHeartbeatRequest::kLeave;
  for (Backoff pause = backoff();;) {
    // A coordinator whose machine has died must leave time for its successor.
    const auto response =
        link_.ask(task, request, std::min(deadline, runtime_.now() + attempt_time() * 2));
    const ErrorCode code = response ? response->error_code : ErrorCode::kUnknownServerError;
    if (code == ErrorCode::kNone || code == ErrorCode::kUnknownMemberId ||
        code == ErrorCode::kGroupIdNotFound)
      return {};
    const bool may_pass =
        response ? link_.moved(code) : is_temporary(response.error(), Repeat::kInSession);
    const Instant next = runtime_.now() + pause.next();
    if (!may_pass || next >= deadline)
      return std::unexpected(response ? heartbeat_refusal(*response, group_) : response.error());
    TRY(runtime_.sleep_until(task, next));
  }
}

void ShareMember::close(Task& task) {
  scope_.cancel();
  scope_.join(task);
  link_.close(task);
}

TopicPartition ShareMember::name_of(const ShareKey& key) const {
  const auto name = names_.find(key.first);
  return {name == names_.end() ? key.first.text() : name->second, key.second};
}

BrokerId ShareMember::leader_of(const ShareKey& key) const {
  const TopicView* view = cluster_.find_topic(name_of(key).topic);
  const PartitionView* partition = view == nullptr ? nullptr : view->find(key.second);
  return partition == nullptr ? kNoBroker : partition->leader;
}

Backoff ShareMember::backoff() const {
  const ClusterOptions& options = cluster_.options();
  return {runtime_, options.backoff_min,
          std::min(options.backoff_max, options.backoff_min * int64_t{4})};
}

// TLS and a login add up to five round trips to a new connection.
Duration ShareMember::attempt_time() const {
  return cluster_.options().connection.security ? 3_s : 1_s;
}

// The first assignment follows a join once the queues are open, so the pauses begin short and grow
// to the coordinator's interval.
void ShareMember::run_heartbeats(Task& task) {
  constexpr Duration kFirstPause = 20_ms;
  Backoff after_errors = cluster_.backoff();
  for (Duration pause = kFirstPause; !task.cancelled();) {
    if (epoch_ == ShareGroupHeartbeatRequest::kJoin) pause = kFirstPause;
    const Result<Duration> interval = beat(task);
    if (task.cancelled()) return;
    if (interval) {
      refusal_.reset();
      after_errors.reset();
      pause = std::min(pause * int64_t{2}, std::max(*interval, kFirstPause));
    } else if (!is_temporary(interval.error(), Repeat::kInSession)) {
      refusal_ = interval.error();
      changed_.notify_all();
    }
    if (!runtime_.sleep_for(task, interval ? pause : after_errors.next())) return;
  }
}

Result<Duration> ShareMember::beat(Task& task) {
  ShareGroupHeartbeatRequest request;
  request.group_id = group_;
  request.member_id = id_;
  request.member_epoch = epoch_;
  if (std::exchange(subscribes_, true)) request.subscribed_topic_names = topics_;
  const auto response = TRY(link_.ask(task, request, runtime_.now() + kShareHeartbeatTime));
  const ErrorCode code = response.error_code;
  if (code == ErrorCode::kNone) {
    subscribes_ = false;
    epoch_ = response.member_epoch;
    if (response.assignment) assign(response.assignment->topic_partitions);
    return Duration::from_ms(response.heartbeat_interval_ms);
  }
  Error error = heartbeat_refusal(response, group_);
  // Locks belong to sessions, so a member that has to join again keeps its records.
  const bool is_out = code == ErrorCode::kUnknownMemberId ||
                      code == ErrorCode::kFencedMemberEpoch ||
                      (code == ErrorCode::kGroupIdNotFound && epoch_ != 0);
  if (is_out) {
    epoch_ = ShareGroupHeartbeatRequest::kJoin;
    assign({});
  }
  if (is_out || link_.moved(code)) error.code = Errc::kUnavailable;
  return std::unexpected(std::move(error));
}

void ShareMember::assign(const std::vector<protocol::AssignedTopic>& topics) {
  std::map<ShareKey, Route> routes;
  for (const protocol::AssignedTopic& topic : topics)
    for (const int32_t partition : topic.partitions) {
      const ShareKey key{topic.topic_id, partition};
      if (auto known = routes_.extract(key))
        routes.insert(std::move(known));
      else
        routes.emplace(key, Route{kNoBroker, Instant(), backoff()});
    }
  routes_ = std::move(routes);
  if (!find_leaders()) doubt_leaders();
}

// Reads the cached metadata, and returns whether every partition has a leader.
bool ShareMember::find_leaders() {
  std::map<TopicId, const TopicView*> views;
  for (const std::string& name : topics_) {
    const TopicView* view = cluster_.find_topic(name);
    if (view == nullptr || view->error != ErrorCode::kNone) continue;
    views[view->id] = view;
    names_[view->id] = name;
  }
  bool is_complete = true;
  for (auto& [key, route] : routes_) {
    const auto view = views.find(key.first);
    const PartitionView* partition = view == views.end() ? nullptr : view->second->find(key.second);
    const bool is_led = partition != nullptr && cluster_.brokers().contains(partition->leader);
    const BrokerId leader = is_led ? partition->leader : kNoBroker;
    if (leader != route.leader) route.resume_at = Instant();
    route.leader = leader;
    is_complete = is_complete && is_led;
  }
  changed_.notify_all();
  return is_complete;
}

void ShareMember::doubt_leaders() {
  doubts_ = true;
  doubt_.notify_all();
}

void ShareMember::redirect(const ShareKey& key, const protocol::ShareLeader& hint) {
  const auto route = routes_.find(key);
  if (route == routes_.end()) return;
  const BrokerId before = route->second.leader;
  route->second.resume_at = runtime_.now() + route->second.pause.next();
  cluster_.learn_leader(name_of(key), hint.leader_id, hint.leader_epoch);
  // Another member that shares the cluster may have learnt the new leader already.
  if (!find_leaders() || route->second.leader == before) doubt_leaders();
}

void ShareMember::run_routing(Task& task) {
  Backoff pause = backoff();
  while (!task.cancelled()) {
    if (!doubts_) {
      pause.reset();
      if (!doubt_.wait(task)) return;
      continue;
    }
    doubts_ = false;
    const std::vector<std::string> topics = topics_;  // They may change during the wait.
    const Result<> refreshed = cluster_.refresh(task, topics, runtime_.now() + attempt_time());
    if (!find_leaders() || !refreshed) doubts_ = true;
    if (!runtime_.sleep_for(task, pause.next())) return;
  }
}

}  // namespace taffrail::client
