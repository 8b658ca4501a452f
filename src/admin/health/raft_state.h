// The state of one Raft group. Every replica is asked for its own state, so a group without a
// leader can be shown too. The replicas respond at slightly different times.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/survey.h"

namespace taffrail::admin {

struct RaftReplica {
  /// What the replica reports of itself.
  struct Own {
    std::string role;  ///< "leader", "follower", "pre-candidate" or "candidate".
    int64_t term = 0;
    int64_t last_index = 0;
    int64_t durable_index = 0;
    int64_t commit_index = 0;
  };
  BrokerId broker = kNoBroker;
  Uuid disk = {};                     ///< Zero if no replica names it.
  std::optional<bool> is_voter = {};  ///< Nothing unless it is known to be a member.
  std::optional<Own> own = {};
  /// What the leader reports of it: the last entry that it has acknowledged as durable, the number
  /// of the leader's entries after that one, and the time since its last response.
  std::optional<int64_t> match_index = {};
  std::optional<int64_t> lag = {};
  std::optional<int64_t> silent_ms = {};
  std::string problem = {};  ///< Why `own` is unknown, or what is wrong with the replica.
};

/// The numbers are the highest that any replica reports, and unknown if none responds.
struct RaftState {
  std::optional<int64_t> term;
  BrokerId leader = kNoBroker;  ///< The leader of that term, if any replica knows one.
  std::optional<int64_t> commit_index;
  std::optional<int64_t> high_watermark;
  std::vector<RaftReplica> replicas;  ///< By broker and disk.
};

/// Group 0 is partition 0 of kMetadataTopic. Errors: those of survey_topic(); kNotFound if there
/// is no such partition; kRefused without Describe on the cluster.
Result<RaftState> raft_state(Task& task, Inquiry& inquiry, const client::TopicPartition& of);

}  // namespace taffrail::admin
