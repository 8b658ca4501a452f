// The lanes that other brokers dial (net/lane_dialler.h), as shard 0 sees them. It admits each
// lane, moves its socket to the shard that reads it, and decides when its messages are delivered.
//
// I-N6: a lane is open from the LaneSwitch that begins it to the one that ends it, or to the end of
// its link. Shard 0 reports both events to every shard, in order with the messages of the link. So
// no message of a lane passes one that its sender gave to the link before, or arrives after one
// that it gave to the link afterwards. And once a link has ended, no late heartbeat of its lanes
// can delay an election.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "net/lane_inbox.h"

namespace taffrail {

struct LaneName;
struct LaneSwitch;

class LaneAcceptor {
 public:
  /// Further lanes are refused, and their messages take the links.
  static constexpr size_t kLanesMax = 4096;

  /// `inboxes` has one element for each shard.
  LaneAcceptor(Runtime& runtime, LaneInboxes inboxes);
  ~LaneAcceptor();

  /// Admits the connection `id` as a lane of a link that is up, in the place of an older lane of
  /// the same shard. Returns the reason for a refusal, or else nothing.
  std::string admit(uint64_t id, const LaneName& name, std::string secret_id);
  /// Waits for the switch to an admitted lane, and then gives the lane to its shard. The lane is
  /// closed instead if it has ended meanwhile, or if `deadline` passes.
  void hand_over(Task& task, uint64_t id, const LaneName& name, const PeerIdentity& from,
                 MovingStream stream, Instant deadline);

  // None of these waits.

  /// A switch has arrived on the connection `link`.
  void on_switch(uint64_t link, const LaneSwitch& change);
  void end_lanes_of(uint64_t link);
  /// Ends the lanes that have proved a secret which is not among these.
  void keep_secrets(const crypto::TlsContext* secret);

 private:
  struct Lane;
  /// By link and sending shard. A lane is shared with the fiber that hands it over.
  using Lanes = std::map<std::pair<uint64_t, ShardId>, std::shared_ptr<Lane>>;

  Lanes::iterator end(Lanes::iterator lane);

  Runtime& runtime_;
  const std::shared_ptr<const LaneInboxes> inboxes_;
  Lanes lanes_;
};

}  // namespace taffrail
