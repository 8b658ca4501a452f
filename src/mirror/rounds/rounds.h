// Copies everything but records: topics, configs, log starts, offsets, users and rules. It lives on
// shard 0, and works while its node leads group 0.
//
// A round reads the source's offsets before its ends, and commits the offsets once every
// partition's last stable offset has reached those ends. A program that writes before it commits
// therefore skips no input after a failover (I-F5).
#pragma once

#include <memory>

#include "client/metadata.h"
#include "controller/mirror/messages.h"
#include "mirror/service.h"

namespace taffrail::mirror {

class Rounds {
 public:
  virtual ~Rounds() = default;
  /// The metadata has changed.
  virtual void on_applied() = 0;
  /// Fills in the age and the remarks, for `status.record`.
  virtual void describe(MirrorStatus& status) const = 0;
  /// Serves kFinalRound and kCompare.
  virtual MirrorReply run_final(Task& task, const MirrorRequest& request) = 0;
  virtual void stop(Task& task) = 0;
};

/// `service` outlives it.
std::unique_ptr<Rounds> make_rounds(Service& service);

/// Serves kCheck, on shard 0 of any node. It changes nothing.
MirrorReply check_mirror(Task& task, Service& service, const MirrorRequest& request);
/// Serves kHeldOffsets and kOlderOffsets on any shard.
Result<MirrorReply> list_held_offsets(Task& task, BrokerContext& broker,
                                      const MirrorRequest& request, Instant deadline);
/// Serves kCommit and kCheckQueues on any shard, and takes each group to its coordinator's shard.
Result<MirrorReply> commit_offsets(Task& task, BrokerContext& broker, const MirrorRequest& request,
                                   Instant deadline);

}  // namespace taffrail::mirror
