// Finds which brokers run, and which of them hear each other.
//
// One broker cannot say that. It may be the isolated one, and then it gives clients all registered
// brokers as alive (I-M6). So every broker is asked whom it hears. The *witness* is the one with
// the most mutual contacts, and the brokers in contact with it count as alive.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "client/cluster_admin.h"

namespace taffrail::admin {

struct Presence {
  std::string cluster_id;
  /// All that are registered, by id. Only `broker` and `alive` are filled in.
  std::vector<client::BrokerHealth> brokers;
  std::set<BrokerId> alive;
  std::set<BrokerId> cut_off;  ///< They answer, but are not in contact with the witness.
  BrokerId witness = kNoBroker;
  /// The leader of the metadata, if the witness is in contact with one. Version 0.3.0 names itself
  /// if there is none.
  BrokerId controller = kNoBroker;
  std::vector<BrokerId> voters;  ///< Empty if the witness runs version 0.3.0 or an earlier one.

  /// Says that too few of `members` are alive, and what to do. Empty if a majority is alive, or
  /// there are no members. `what` names them: "its replicas".
  std::string missing_majority(const std::vector<BrokerId>& members, std::string_view what) const;
  /// The same for the voters of the metadata.
  std::string missing_voters() const;
};

/// Waits two seconds at most for brokers that do not answer. Afterwards `cluster` sends to the
/// witness what any broker can answer. Errors: those of client::Admin, if no broker answers.
Result<Presence> find_presence(Task& task, client::Cluster& cluster, Instant deadline);

}  // namespace taffrail::admin
