// One heartbeat from node to node for all groups that they share: ten thousand partitions cost two
// nodes one small message each way.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/random.h"
#include "base/units.h"
#include "consensus/raft/configuration.h"

namespace taffrail {

/// "My replica `leader` leads `group` in `term`, and a replica on your node follows it."
struct Listing {
  PartitionKey group;
  Term term;
  ReplicaId leader;
  bool operator==(const Listing&) const = default;
};

/// A list's digest: its length, and a sum over its elements that does not depend on their order.
struct ListDigest {
  uint64_t count = 0;
  uint64_t sum = 0;
  void add(const Listing& listing);
  void remove(const Listing& listing);
  bool operator==(const ListDigest&) const = default;
};

/// The groups whose listing has changed since the last heartbeat that the receiver confirmed. It
/// leads from the list of that heartbeat, or of any later one, to the sender's present list.
struct ListDifference {
  std::vector<Listing> listed;        ///< Sorted by group.
  std::vector<PartitionKey> dropped;  ///< Sorted; none of them is in `listed`.
  bool operator==(const ListDifference&) const = default;
};

struct Heartbeat {
  uint64_t sequence = 0;
  ListDigest digest;
  /// Sorted by group; only if the receiver has not confirmed the list of this digest.
  std::optional<std::vector<Listing>> list;
  /// In place of `list`. The receiver applies it only if the result has `digest`.
  std::optional<ListDifference> difference = {};
  bool operator==(const Heartbeat&) const = default;
};

struct HeartbeatAnswer {
  uint64_t sequence = 0;
  ListDigest digest;       ///< The list that the answering node has now.
  bool need_list = false;  ///< The digests differ: the sender must send its list.
  /// Listed groups of which this node has no replica, or one that no longer follows: they do not
  /// count as contact with a member. Sorted; at most as many as were listed.
  std::vector<PartitionKey> refused;
  bool operator==(const HeartbeatAnswer&) const = default;
};

/// The sending side, for one other node.
///
/// The list is sent until an answer confirms its digest, then only the digest until it changes. A
/// change is sent as a difference, again until it is confirmed. A peer that restarted has another
/// digest, says so, and is sent the whole list again.
class HeartbeatSender {
 public:
  /// This node's replica leads `group` in `term`, and the peer has a member of it. Returns whether
  /// the list has changed.
  bool lead(const Listing& listing);
  /// Removes the group from the list. Returns whether the list has changed.
  bool drop(const PartitionKey& group);
  bool empty() const { return listings_.empty(); }

  /// The next heartbeat. Send one each interval, even if the list is empty.
  /// `differences`: the peer can read them.
  Heartbeat next(Instant now, bool differences = false);
  /// The peer's answer. Gives the time at which the heartbeat that it answers was sent, a time at
  /// which the peer is known to have been alive *after*; nothing if that is not known any more.
  std::optional<Instant> on_answer(const HeartbeatAnswer& answer);
  /// The connection broke: nothing is confirmed any more.
  void on_link_reset() { start_over(); }

  const ListDigest& digest() const { return digest_; }

 private:
  void note_change(const PartitionKey& group);
  void start_over();

  std::map<PartitionKey, Listing> listings_;
  ListDigest digest_;
  /// The whole list is sent until the peer confirms this heartbeat or a later one.
  std::optional<uint64_t> whole_from_ = 1;
  /// The unconfirmed changes, each with the first heartbeat that carries it.
  std::map<PartitionKey, uint64_t> changes_;
  uint64_t sequence_ = 0;
  std::map<uint64_t, Instant> sent_;
};

/// The receiving side, for one other node.
class HeartbeatReceiver {
 public:
  /// What a heartbeat changed. Unchanged groups are not reported: they call heard() when their
  /// election timer is due, so an unchanged heartbeat costs nothing per group.
  struct Heard {
    HeartbeatAnswer answer;
    std::vector<Listing> fresh;  ///< New listings, and those whose term or leader changed.
  };
  /// A heartbeat older than one seen already changes nothing.
  Heard on_heartbeat(const Heartbeat& heartbeat, Instant now);

  /// When the peer last listed `group` as led in `term`; nothing if it does not.
  std::optional<Instant> heard(const PartitionKey& group, Term term) const;
  /// When a heartbeat came last; zero if none did.
  Instant last() const { return heard_; }
  /// The listing of `group`; null if there is none.
  const Listing* find(const PartitionKey& group) const;

  /// Responses refuse `group` until it is listed again or follow() is called.
  void refuse(const PartitionKey& group);
  void follow(const PartitionKey& group) { refused_.erase(group); }
  /// HeartbeatAnswer::refused as of now.
  std::vector<PartitionKey> refused() const;

 private:
  void take_list(const std::vector<Listing>& list, const ListDigest& expected, Heard& heard);
  void take_difference(const ListDifference& difference, const ListDigest& expected, Heard& heard);

  std::map<PartitionKey, Listing> listings_;
  std::map<PartitionKey, bool> refused_;
  ListDigest digest_;
  std::optional<uint64_t> last_sequence_;
  Instant heard_;
};

std::string encode_heartbeat(const Heartbeat& heartbeat);
/// Bounded, never trusted. Errors: kCorrupt; kTooLarge past kMaxListings; kUnsupported.
Result<Heartbeat> decode_heartbeat(ByteView bytes);
std::string encode_heartbeat_answer(const HeartbeatAnswer& answer);
Result<HeartbeatAnswer> decode_heartbeat_answer(ByteView bytes);

inline constexpr size_t kMaxListings = 1'000'000;

}  // namespace taffrail
