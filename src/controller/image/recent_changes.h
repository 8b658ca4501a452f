// When each part of the metadata was last changed, so that a command takes effect at most once.
//
// A forwarded command names a committed entry that is older than its first try. The leader appends
// its records only if nothing that they touch has changed behind that entry. A try that took effect
// is such a change, and so is a topic that was deleted or created under the name. So neither a
// retry nor a delayed copy acts twice, on another topic of the same name, or over a later change.
#pragma once

#include <map>
#include <string>

#include "controller/image/cluster_image.h"

namespace taffrail {

class RecentChanges {
 public:
  /// Call before `record` is applied to `image`, with indexes that do not fall.
  void note(const ClusterImage& image, const MetadataRecord& record, LogIndex index);
  /// Everything counts as changed at `index`: the changes up to there are not known one by one.
  void forget_up_to(LogIndex index);
  /// Whether something that `record` would touch in `image` may have changed behind entry `since`.
  bool touched(const ClusterImage& image, const MetadataRecord& record, LogIndex since) const;

 private:
  std::map<std::string, LogIndex> changed_;
  LogIndex forgotten_;
};

}  // namespace taffrail
