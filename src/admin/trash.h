// The closed logs of all brokers: the trash and the strays. These calls need a super user.
#pragma once

#include <map>
#include <vector>

#include "client/metadata.h"
#include "controller/trash_messages.h"

namespace taffrail::admin {

struct TrashListing {
  std::vector<ClosedLog> logs;  ///< Sorted by key and replica.
  std::optional<DeletedTopic> topic;
  std::map<BrokerId, Error> failed;  ///< These brokers may have more logs.
};

/// Sends one request to one broker. Errors: kRefused; kUnsupported if the broker has no trash;
/// kInvalid with the broker's reason; and those of the connection.
Result<TrashReply> ask_trash(Task& task, client::Cluster& cluster, BrokerId broker,
                             const TrashRequest& request, Instant deadline);
/// Sends a request of kList or kPurge to every registered broker. Errors: as ask_trash(),
/// if no broker has carried it out.
Result<TrashListing> ask_every_trash(Task& task, client::Cluster& cluster,
                                     const TrashRequest& request, Instant deadline);

}  // namespace taffrail::admin
