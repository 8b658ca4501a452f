// The actions of the private request that concern the partitions that one shard leads.
#pragma once

#include "api/context.h"
#include "controller/mirror/messages.h"

namespace taffrail::mirror {

/// The existing topics that the request selects, each once, in the order of their ids.
std::vector<const TopicRecord*> selected_topics(const ClusterImage& image,
                                                const MirrorRequest& request);

/// Serves kReport.
Result<MirrorReply> report_replicas(Task& /*task*/, BrokerContext& shard,
                                    const MirrorRequest& request, Instant /*deadline*/);
/// Serves kComplete. A partition that misses it completes the next round.
Result<MirrorReply> complete_replicas(Task& /*task*/, BrokerContext& shard,
                                      const MirrorRequest& request, Instant /*deadline*/);
/// Serves kAppend, whose one partition names the `end` that the client has seen committed, and as
/// `source_start` the offset below which records are to be deleted.
Result<MirrorReply> append_to_replica(Task& task, BrokerContext& shard,
                                      const MirrorRequest& request, Instant deadline);

}  // namespace taffrail::mirror
