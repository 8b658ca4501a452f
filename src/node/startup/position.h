// How far a node's disks have come, and how far it has seen those of the other nodes come.
// docs/internals/formats.md, "node.position".
//
// A data directory that is put back to an earlier state looks intact, but has forgotten votes and
// acknowledgements. So a node counts its *position* up while it writes, makes that
// durable, and then tells its peers. Each greeting tells a node the position that the other side
// remembers of it. A node that stands below it puts all its logs in doubt before that link comes up
// (I-R21). The first data directory remembers the positions of the others in the same way.
#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "net/peers.h"

namespace taffrail {

inline constexpr std::string_view kPositionFile = "node.position";
/// Stands for all disks of a node that a peer no longer tells apart.
inline constexpr uint64_t kForgottenDisks = 0;

struct PositionFile {
  uint64_t own = 0;
  /// The node has gone back, and may still lack logs that it had. Only the first directory has this
  /// and the following fields.
  bool lacks_logs = false;
  /// A node that starts on an empty disk may return to its old one. The newest disk comes last.
  std::map<BrokerId, std::vector<SeenPosition>> peers = {};
  /// The positions of the further directories, by the low half of the id of each disk that has
  /// been one of them since the node last went back.
  std::map<uint64_t, uint64_t> disks = {};
  bool has_gone_back = false;
  /// Used directories have joined a new first one. They are an old copy if another first disk has
  /// reached this position. 0 if there are none.
  uint64_t inherited = 0;
  /// What each peer may be told: the position that was last reached while it had a link. So an old
  /// copy never passes its original by counting on without that peer.
  std::map<BrokerId, uint64_t> shown = {};
  uint64_t shown_to_all = 0;  ///< No peer can have heard more of a history that is lost.

  uint64_t shown_to(BrokerId node) const;
  std::vector<SeenPosition> seen_of(BrokerId node) const;
  /// Returns whether that is news. Beyond four disks of a node, the oldest become kForgottenDisks.
  bool remember(BrokerId node, const SeenPosition& told);

  Slice encode() const;
  /// Errors: kCorrupt, kUnsupported.
  static Result<PositionFile> decode(ByteView bytes);
  /// A missing file has the position 0, because a copy may be older than the first one. A damaged
  /// file proves nothing, and gets a position above all that a node can have counted to.
  /// Errors: kUnsupported.
  static Result<PositionFile> load(Task& task, Runtime& runtime);
  Result<> save(Task& task, Runtime& runtime) const;
  bool operator==(const PositionFile&) const = default;
};

}  // namespace taffrail
