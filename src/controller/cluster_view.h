// What a shard of a broker knows of group 0, and how it asks for changes: the controller itself
// where it lives, a copy of its image and a way there on the other shards.
#pragma once

#include "base/ids.h"
#include "base/units.h"
#include "controller/commands.h"
#include "controller/image/cluster_image.h"
#include "runtime/scheduler.h"

namespace taffrail {

class ClusterView {
 public:
  virtual ~ClusterView() = default;

  /// Committed, and applied on this shard. Changes only between waits.
  virtual const ClusterImage& image() const = 0;
  /// Leader of group 0; kNoBroker while unknown.
  virtual BrokerId leader() const = 0;
  /// Decides here or on the leader, and returns when the result is committed and, if it succeeded,
  /// applied to image(). Errors: kTimedOut, kUnavailable (no leader known), kCancelled.
  /// After kTimedOut the command may or may not have taken effect. A leader that goes away before
  /// it has answered is followed by its successor, as Kafka's brokers do it: an item may then be
  /// refused because this very call had done it before (TOPIC_ALREADY_EXISTS). It takes effect
  /// at most once: where a repetition could undo a later change, the error is kTimedOut.
  virtual Result<ControllerReply> submit(Task& task, const ControllerCommand& command,
                                         Instant deadline) = 0;
  /// Like submit(), but only this broker decides, as the leader of group 0 in `term`. That is for
  /// work which the next leader takes over: a late command would repeat what has since been undone.
  /// Errors: also kNotLeader.
  virtual Result<ControllerReply> submit_as_leader(Task&, const ControllerCommand&, Term /*term*/,
                                                   Instant /*deadline*/) {
    return fail(Errc::kNotLeader);
  }
  /// What an operator must know about this broker's place in the cluster; empty if all is well.
  /// Only shard 0 knows.
  virtual std::string trouble() const { return {}; }
};

}  // namespace taffrail
