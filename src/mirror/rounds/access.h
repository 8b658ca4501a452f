// The users, rules and quotas of a source, and how this cluster's differ from them.
#pragma once

#include "mirror/rounds/reader.h"

namespace taffrail::mirror::rounds {

/// Fails unless the answer is complete (I-F6). Adds a remark for each user that is missing here and
/// whose keys the source withholds.
Result<MirrorAccess> read_access(Task& task, BrokerContext& broker, Reader& reader,
                                 Remarks& remarks);

struct AccessDifference {
  bool exists = false;
  std::vector<std::string> surplus = {};  ///< What copying would remove, in words.
};
AccessDifference compare_access(const ClusterImage& image, const MirrorAccess& source);

}  // namespace taffrail::mirror::rounds
