// The properties of Kafka 4.4's admin client, producer and consumer, which its tools take from
// files and options. Each acts on our client, is harmless, or is refused. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/kafka/arguments.h"
#include "client/consumer/group_member.h"
#include "client/producer/producer.h"

namespace taffrail::cli {

enum ClientKind : uint8_t { kAdminClient = 1, kProducerClient = 2, kConsumerClient = 4 };

/// What the properties set.
struct ClientSettings {
  std::string bootstrap;           ///< Empty: the properties name none.
  client::ClusterOptions cluster;  ///< All but its addresses and its security.
  Duration api_timeout = 30_s;     ///< Time for one call with its retries.

  client::ProducerOptions producer;
  std::optional<bool> idempotence;
  std::optional<Duration> block_max;  ///< How long a record may wait to be taken.
  std::optional<ByteCount> record_max;
  bool round_robin = false;  ///< Records go to the partitions in turn, whatever their keys.

  client::GroupMemberOptions member;
  std::string reset;  ///< auto.offset.reset, checked; empty if it is not set.
  bool newer_protocol = false;
  bool commits = true;
  Duration commit_interval = {};
  bool reader_creates_topics = true;
  bool excludes_internal = true;

  Properties security;  ///< For cluster_options().

  /// The properties that were given and have no effect, unknown ones included.
  std::vector<std::string> without_effect;
};

struct ClientProperty {
  std::string_view name;  ///< A name that ends with a dot stands for all that begin with it.
  uint8_t clients = 0;    ///< Which kinds of client have it.
  Treatment treatment = Treatment::kActs;
  /// With kActs. Errors: kInvalid with what is wrong with the value.
  Result<> (*apply)(ClientSettings& settings, std::string_view value) = nullptr;
  std::string_view tolerated = {};  ///< With kRefused: the value that asks for nothing.
  std::string_view why = {};        ///< With kRefused.
};

std::span<const ClientProperty> client_properties();
/// Null if that kind of client has no such property.
const ClientProperty* find_client_property(ClientKind kind, std::string_view name);

/// Errors: kInvalid for a bad value, and for values that contradict each other; kUnsupported for a
/// property that is refused.
Result<ClientSettings> client_settings(ClientKind kind, const Properties& properties);

}  // namespace taffrail::cli
