// The inside of a RaftDriver: its groups, the code that carries out their effects, and one member
// for each of its other jobs.
#pragma once

#include <map>

#include "consensus/driver/append.h"
#include "consensus/driver/campaign.h"
#include "consensus/driver/contacts.h"
#include "consensus/driver/counts.h"
#include "consensus/driver/deadlines.h"
#include "consensus/driver/doubt.h"
#include "consensus/driver/durable.h"
#include "consensus/driver/early_votes.h"
#include "consensus/driver/group.h"
#include "consensus/driver/group_index.h"
#include "consensus/driver/heartbeats.h"
#include "consensus/driver/repair.h"
#include "consensus/driver/send.h"
#include "consensus/driver/snapshot.h"
#include "storage/store.h"

namespace taffrail {

struct DriverState {
  DriverState(RaftDriver& d, Runtime& r, Store& s, PeerChannel& p, ReplicaId me, DriverOptions o)
      : owner(d), runtime(r), store(s), peers(p), self(me), options(o) {}

  /// Null if the group is absent, or if `incarnation` is given and the group has another.
  RaftGroupState* find(const PartitionKey& key, uint64_t incarnation = 0);
  /// Looks the group up, and keeps its log and events alive while `step` runs, which may wait.
  /// Errors: kClosed if the group was removed; those of `step`.
  Result<> in_group(const GroupRef& group, const std::function<Result<>(RaftGroupState&)>& step);
  std::unique_ptr<RaftGroup> take_out(const PartitionKey& key);
  /// Records contact with a replica.
  void hear(const ReplicaId& replica);
  void on_raft_message(const PeerIdentity& from, const Slice& body);
  bool is_wal_behind() const;
  /// `request` and `payloads` are given if the effects come from an AppendRequest.
  void carry_out(RaftGroupState& g, Effects& effects, const AppendRequest* request = nullptr,
                 std::span<const Slice> payloads = {});
  /// The part of carry_out() that suffices for a proposal, which moves no deadline and no member's
  /// position.
  void run_effects(RaftGroupState& g, Effects& effects, const AppendRequest* request = nullptr,
                   std::span<const Slice> payloads = {});
  /// An empty list, in the memory of the last one that was carried out.
  Effects new_effects() { return std::move(spare_effects); }

  RaftDriver& owner;
  Runtime& runtime;
  Store& store;
  PeerChannel& peers;
  const ReplicaId self;
  const DriverOptions options;

  std::map<PartitionKey, std::unique_ptr<RaftGroup>> groups;
  RaftGroupIndex group_index;
  uint64_t next_incarnation = 1;
  bool stopping = false;
  bool serving = true;
  DriverCounts counts;
  Effects spare_effects;

  DurableQueue durable{*this};
  RaftOutbox outbox{*this};
  AppendSenders senders{*this};
  RaftDeadlines deadlines{*this};
  CampaignQueue campaigns{*this};
  EarlyPreVotes early_pre_votes{*this};
  ReplicaContacts contacts;
  RaftHeartbeats heartbeats{*this};
  RaftDoubts doubts{*this};
  SnapshotExchange snapshots{*this};
  LogRepairs repairs{*this};
  HistoryChecks histories{*this};
  Scope scope;
};

}  // namespace taffrail
