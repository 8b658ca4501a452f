// What several handlers need.
#pragma once

#include <algorithm>
#include <expected>
#include <functional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "api/handler.h"
#include "protocol/errors.h"

namespace taffrail::handlers {

/// An answer that makes a client discard its state comes only from a confirmed leader (I-D13). It
/// waits so long for the confirmation, and then becomes NOT_LEADER_OR_FOLLOWER.
inline constexpr Duration kConfirmWait = 1_s;

/// Kafka's code for what a partition answered.
protocol::ErrorCode error_of(const Fault& fault);
/// A topic as a request named it: by id from some version on, by name before.
const TopicRecord* resolve_topic(BrokerContext& broker, const std::string& name, const TopicId& id,
                                 bool by_id);
protocol::ErrorCode unknown_topic(bool by_id);
/// `topic`: null if there is none.
bool has_partition(const TopicRecord* topic, int32_t partition);
/// The replica of a partition on this shard, or the error code for the client.
std::expected<Partition*, protocol::ErrorCode> find_replica(BrokerContext& broker,
                                                            const std::string& topic,
                                                            int32_t partition);
/// Like find_replica(), but the replica must lead in the client's epoch; -1 accepts any epoch.
std::expected<Partition*, protocol::ErrorCode> find_leader(BrokerContext& broker,
                                                           const std::string& topic,
                                                           int32_t partition, int32_t epoch);
/// A broker's address for clients of `listener`; nothing if it has no such listener.
std::optional<Endpoint> address_of(BrokerContext& broker, BrokerId id, const std::string& listener);
/// Leader and epoch as this broker has heard, if the leader is alive; kNoBroker otherwise.
std::pair<BrokerId, int32_t> leader_of(BrokerContext& broker, const PartitionKey& key);
/// After a leadership error, names the partition's current leader in `out`, which saves the client
/// a Metadata request (KIP-951). Adds the leader's address to `endpoints`, unless that is null.
template <class Endpoints>
void name_leader(BrokerContext& broker, const std::string& listener, const PartitionKey& key,
                 auto& out, Endpoints* endpoints) {
  if (out.error_code != protocol::ErrorCode::kNotLeaderOrFollower &&
      out.error_code != protocol::ErrorCode::kFencedLeaderEpoch)
    return;
  const auto [leader, epoch] = leader_of(broker, key);
  if (leader == kNoBroker || leader == broker.id()) return;
  const auto address = address_of(broker, leader, listener);
  if (!address) return;
  out.current_leader = {leader, epoch, {}};
  if (endpoints == nullptr) return;
  for (const auto& node : *endpoints)
    if (node.node_id == leader) return;
  const BrokerRecord* record = broker.controller().image().find_broker(leader);
  endpoints->push_back({leader, address->host, address->port, record->rack, {}});
}
/// A deadline from a client's timeout in ms: negative is now, and none lies past a day.
Instant deadline_in(Runtime& runtime, int64_t timeout_ms);

/// The highest value of fetch.max.bytes.
inline constexpr ByteCount kFetchAnswerMax = ServerConfig().fetch_bytes_max;
/// The error message for ACL requests.
inline constexpr const char* kNoAuthorizer = "No Authorizer is configured.";

/// The error of a controller call that did not get through.
protocol::ErrorCode error_of_submit(const Error& error);
/// The reply's items, one for each of `count` things asked; a call that did not get through fails
/// them all.
std::vector<ItemReply> items_of(const Result<ControllerReply>& reply, size_t count);
/// The response's error message.
std::optional<std::string> message_of(const ItemReply& item);
/// Whether the cluster runs consumer groups whose assignments the coordinator makes
/// (group.version).
bool serves_consumer_groups(BrokerContext& broker);
/// The same for share groups (share.version) and streams groups (streams.version).
bool serves_share_groups(BrokerContext& broker);
bool serves_streams_groups(BrokerContext& broker);

}  // namespace taffrail::handlers
