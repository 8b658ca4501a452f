// The membership that a log has on disk, before or without its Raft group.
#pragma once

#include "consensus/raft/configuration.h"
#include "storage/log/log.h"

namespace taffrail {

/// It is empty if the log holds no membership. Nothing if that cannot be decoded.
inline std::optional<Configuration> newest_members(const Log& log) {
  if (log.configs().empty()) return Configuration{};
  Result<Configuration> members = decode_configuration(log.configs().back().payload);
  return members ? std::optional(*std::move(members)) : std::nullopt;
}

/// The log's membership if `self` is its only voter, and so could lead without asking anybody.
/// `first` are the voters of a log that holds no membership.
inline std::optional<Configuration> members_if_sole_voter(const Log& log, const ReplicaId& self,
                                                          std::vector<ReplicaId> first) {
  std::optional<Configuration> members = newest_members(log);
  if (log.configs().empty()) members = Configuration{.voters = std::move(first)};
  if (members && members->all_voters() != std::vector{self}) members.reset();
  return members;
}

}  // namespace taffrail
