// Finds which brokers run, and which of them hear each other.
//
// One broker cannot say that. It may be the isolated one, and then it gives clients all registered
// brokers as alive (I-M6). So every broker is asked whom it hears. The *witness* is the one with
// the most mutual contacts, and the brokers in contact with it count as alive. Two of those may
// still not hear each other.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/admin/cluster_admin.h"

namespace taffrail::admin {

struct Presence {
  std::string cluster_id;
  /// All that are registered, by id. Only `broker` and `alive` are filled in.
  std::vector<client::BrokerHealth> brokers;
  /// The nodes that are controllers only, as the witness describes them. They have no address.
  std::vector<client::BrokerHealth> controllers;
  std::set<BrokerId> alive;    ///< Brokers and controllers.
  std::set<BrokerId> cut_off;  ///< They answer, but are not in contact with the witness.
  /// The pairs of running brokers in which at least one does not hear the other, lower id first.
  std::set<std::pair<BrokerId, BrokerId>> broken_links;
  BrokerId witness = kNoBroker;
  /// The leader of the metadata, if the witness is in contact with one. Before version 0.3.0 it
  /// names itself if there is none.
  BrokerId controller = kNoBroker;
  std::vector<BrokerId> voters;  ///< Empty if the witness runs a version before 0.3.0.
  /// An entry for each broker that has answered. Versions before 0.3.0 and Kafka give no text.
  std::map<BrokerId, std::string> versions;
  bool has_mirrors = false;  ///< There is a mirror, or a topic that is sealed or following.
  bool has_tiers = false;    ///< The cluster uses a bucket, or has restored topics.

  /// `alive` without the controllers.
  std::set<BrokerId> alive_brokers() const;
  bool is_broken(BrokerId a, BrokerId b) const;
  /// The size of the largest subset of `members` without a broken link. One broker that hears all
  /// others is not enough for an election, because its log may be too short to get their votes.
  size_t most_in_contact(std::vector<BrokerId> members) const;
  /// Says that too few of `members` are alive, and what to do. Empty if a majority is alive, or
  /// there are no members. `what` names them: "its replicas".
  std::string missing_majority(const std::vector<BrokerId>& members, std::string_view what) const;
  /// The same for the voters of the metadata.
  std::string missing_voters() const;
};

/// Waits two seconds at most for brokers that do not answer, and two more for running brokers to
/// make contact. Afterwards `cluster` sends to the witness what any broker can answer. Errors:
/// those of client::Admin, if no broker answers.
Result<Presence> find_presence(Task& task, client::Cluster& cluster, Instant deadline);
/// As find_presence(), but gives an ordinary election of a controller a third of the time to end.
Result<Presence> await_controller(Task& task, client::Cluster& cluster, Instant deadline);

}  // namespace taffrail::admin
