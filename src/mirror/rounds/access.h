// The users, rules and quotas of a source, and how this cluster's differ from them.
#pragma once

#include "mirror/rounds/reader.h"

namespace taffrail::mirror::rounds {

/// The super users of all nodes, for the leader of the metadata. Errors: kUnavailable until every
/// founder has registered, because a copied user could take the name of one of its super users.
Result<std::set<std::string>> all_super_users(BrokerContext& broker);

/// Fails unless the answer is complete (I-F6). Users whose keys the source withholds are listed
/// without them, and get a remark if they are missing here.
Result<MirrorAccess> read_access(Task& task, BrokerContext& broker, Reader& reader,
                                 Remarks& remarks);

MirrorAccess describe_access(const ClusterImage& image);

struct AccessDifference {
  bool exists = false;
  std::vector<std::string> surplus = {};  ///< What copying would remove, in words.
};
AccessDifference compare_access(const ClusterImage& image, const MirrorAccess& source);

}  // namespace taffrail::mirror::rounds
