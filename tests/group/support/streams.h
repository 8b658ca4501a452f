// A thread of a Kafka Streams application, as a coordinator sees it: it sends its topology when it
// joins, reports its tasks when they have changed or a request has failed, and rejoins if fenced.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "group/support/bench.h"

namespace taffrail::group::test {

/// Subtopology 0 reads "t" and has a store, whose changelog is "log".
inline Subtopologies counting_topology() {
  return {{.subtopology_id = "0", .source_topics = {"t"}, .state_changelog_topics = {{"log"}}}};
}

inline Options streams_options(int32_t standbys = 0) {
  Options options = quick_options();
  options.streams.assignment_interval = {};
  options.streams.initial_rebalance_delay = {};
  options.streams.standby_replicas = standbys;
  return options;
}

/// "0_0 0_1".
inline std::string names_of(const TaskSet& tasks) {
  std::string out;
  for (const StreamsTask& task : tasks)
    out += (out.empty() ? "" : " ") + task.subtopology + "_" + std::to_string(task.partition);
  return out;
}

struct StreamThread {
  using Request = StreamsGroupHeartbeatRequest;

  std::string id;
  std::string process = id;
  Subtopologies topology = counting_topology();
  std::optional<StreamsEndpoint> endpoint = {};
  std::optional<std::string> instance = {};
  int32_t epoch = 0;
  int32_t endpoint_epoch = -1;
  TaskRoles given = {};  ///< The last assignment.
  TaskRoles owned = {};  ///< The same, and the tasks that it has yet to revoke.
  std::optional<TaskRoles> reported = {};
  StreamsBeatReply last = {};

  Request request() {
    Request r{.group_id = "g", .member_id = id, .member_epoch = epoch};
    r.endpoint_information_epoch = endpoint_epoch;
    r.instance_id = instance;
    if (epoch == 0) {
      r.rebalance_timeout_ms = 30'000;
      r.topology = Request::Topology{0, topology, {}};
      r.process_id = process;
      r.user_endpoint = endpoint;
    }
    if (epoch == 0 || reported != owned) {
      r.active_tasks = task_list(owned.active);
      r.standby_tasks = task_list(owned.standby);
      r.warmup_tasks.emplace();
      reported = owned;
    }
    return r;
  }
  /// Starts the tasks that are new. Those that are gone run until revoke().
  ErrorCode hear(const StreamsBeatReply& reply) {
    last = reply;
    if (reply.error_code == ErrorCode::kUnknownMemberId ||
        reply.error_code == ErrorCode::kFencedMemberEpoch) {
      epoch = 0;
      given = owned = {};
    }
    if (reply.error_code != ErrorCode::kNone) {
      reported.reset();
      return reply.error_code;
    }
    epoch = reply.member_epoch;
    endpoint_epoch = reply.endpoint_information_epoch;
    if (reply.active_tasks) given = {tasks_in(*reply.active_tasks), tasks_in(*reply.standby_tasks)};
    owned.active.insert(given.active.begin(), given.active.end());
    owned.standby.insert(given.standby.begin(), given.standby.end());
    return ErrorCode::kNone;
  }
  void revoke() { owned = given; }

  // These two need a log that commits at once.
  ErrorCode beat(Bench& bench) {
    return hear(bench.get<StreamsBeatReply>(bench.streams_beat(request())));
  }
  ErrorCode leave(Bench& bench, bool shutdown = false) {
    Request r{.group_id = "g", .member_id = id, .member_epoch = Request::kLeave};
    if ((r.instance_id = instance)) r.member_epoch = Request::kLeaveForAWhile;
    r.shutdown_application = shutdown;
    epoch = 0;
    given = owned = {};
    return bench.get<StreamsBeatReply>(bench.streams_beat(r)).error_code;
  }

  std::vector<StreamsStatusCode> statuses() const {
    std::vector<StreamsStatusCode> codes;
    for (const StreamsStatus& status : last.status.value()) codes.push_back(status.status_code);
    return codes;
  }
};

/// All revoke and send heartbeats for some rounds. False if the group is not stable by then.
inline bool stabilize(Bench& bench, const std::vector<StreamThread*>& threads) {
  for (int round = 0; round < 6; ++round) {
    for (StreamThread* thread : threads) {
      thread->revoke();
      if (thread->beat(bench) != ErrorCode::kNone) return false;
    }
  }
  return bench.streams_describe("g").group_state == "Stable";
}

}  // namespace taffrail::group::test
