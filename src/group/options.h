// What an operator sets about groups; the names are those of Kafka's broker configs.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/units.h"
#include "queue/config.h"

namespace taffrail::group {

/// group.consumer.migration.policy: which groups that have members become groups of the other
/// protocol.
enum class Migration : uint8_t { kDisabled = 0, kUpgrade = 1, kDowngrade = 2, kBidirectional = 3 };
/// A classic one, when somebody joins by the newer protocol.
constexpr bool allows_upgrade(Migration m) {
  return m == Migration::kUpgrade || m == Migration::kBidirectional;
}
/// A consumer group, when the last that speaks the newer protocol is gone.
constexpr bool allows_downgrade(Migration m) {
  return m == Migration::kDowngrade || m == Migration::kBidirectional;
}
/// The config value, such as "bidirectional".
std::string_view migration_name(Migration m);
std::optional<Migration> find_migration(std::string_view name);

/// Share groups (KIP-932): group.share.*. Topics::share_options() adds what is set for one group.
struct ShareOptions {
  Duration session_timeout = 45_s;    ///< session.timeout.ms.
  Duration heartbeat_interval = 5_s;  ///< heartbeat.interval.ms: what members are told.
  /// Between two assignments of a group, at least. The broker config assignment.interval.ms
  /// overrides it.
  Duration assignment_interval = 1_s;
  int32_t size_max = 200;  ///< max.size.
  /// An order to a queue, or a dead letter, is repeated after this long without an answer.
  Duration retry_interval = 250_ms;
  /// How long a request waits for the partitions to confirm its orders.
  Duration order_timeout = 5_s;
  queue::Config queue = {};
  bool operator==(const ShareOptions&) const = default;
};

/// Streams groups (KIP-1071): group.streams.*. Topics::streams_options() adds what is set for one
/// group.
struct StreamsOptions {
  Duration session_timeout = 45_s;    ///< session.timeout.ms.
  Duration heartbeat_interval = 5_s;  ///< heartbeat.interval.ms: what members are told.
  /// Between two assignments of a group, at least. The broker config assignment.interval.ms
  /// overrides it.
  Duration assignment_interval = 1_s;
  Duration initial_rebalance_delay = 3_s;  ///< initial.rebalance.delay.ms; it may be zero.
  int32_t size_max = INT32_MAX;            ///< max.size.
  int32_t standby_replicas = 0;            ///< num.standby.replicas.
  bool operator==(const StreamsOptions&) const = default;
};

struct Options {
  Duration initial_rebalance_delay = 3_s;  ///< group.initial.rebalance.delay.ms.
  Duration session_timeout_min = 6_s;      ///< group.min.session.timeout.ms.
  Duration session_timeout_max = 1800_s;   ///< group.max.session.timeout.ms.
  int32_t size_max = INT32_MAX;            ///< group.max.size.
  /// offset.metadata.max.bytes, in UTF-16 units as Kafka counts.
  int32_t offset_metadata_max = 4096;
  Duration offsets_retention = 604'800_s;  ///< offsets.retention.minutes.
  Duration retention_check = 600_s;        ///< offsets.retention.check.interval.ms.
  Duration commit_timeout = 5_s;           ///< offsets.commit.timeout.ms.
  int32_t offsets_partitions = 50;         ///< offsets.topic.num.partitions.
  /// offsets.topic.replication.factor; fewer while fewer brokers live.
  int16_t offsets_replicas = 3;

  // Consumer groups (KIP-848): group.consumer.*.
  Duration consumer_session_timeout = 45_s;    ///< session.timeout.ms.
  Duration consumer_heartbeat_interval = 5_s;  ///< heartbeat.interval.ms: what members are told.
  /// assignment.interval.ms: between two assignments of a group, at least.
  Duration consumer_assignment_interval = 1_s;
  int32_t consumer_size_max = INT32_MAX;                     ///< max.size.
  Migration consumer_migration = Migration::kBidirectional;  ///< migration.policy.
  /// Between two looks for topics that are new to an expression, at least.
  Duration consumer_regex_interval = 10_s;

  ShareOptions share = {};
  StreamsOptions streams = {};
  bool operator==(const Options&) const = default;
};

}  // namespace taffrail::group
