// What the metadata says about a log on a broker's disk, and how long the trash keeps it. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "controller/image/cluster_image.h"

namespace taffrail {

inline constexpr std::string_view kTrashRetentionConfig = "taffrail.trash.retention.ms";

/// The numbers appear in messages.
enum class Fate : int8_t {
  kAssigned = 0,
  kMoved = 1,    ///< In the trash, because a move has taken the replica from this broker.
  kDeleted = 2,  ///< In the trash, because its topic was deleted.
  kStray = 3,    ///< No record names it. Only an operator deletes it.
};

struct LogToJudge {
  PartitionKey key;
  ReplicaId replica;
  int64_t joined = 0;  ///< LogPromise::joined().
  /// The revision of the log's newest membership if that includes `replica`, and otherwise 0.
  int64_t member_at = 0;
  int64_t revision = 0;  ///< That of the log's newest membership, whatever its members.
  Term last_term = {};   ///< That of the log's last entry; zero if it never had any.
};

struct LogFate {
  Fate fate = Fate::kStray;
  /// When it entered the trash. Nothing if it bypasses the trash.
  std::optional<WallTime> since = {};
  const DeletedTopic* topic = nullptr;  ///< With kDeleted. It points into the image.
};

/// I-M20. The absence of a log from the image proves nothing, because metadata can lose its end.
/// An assignment does not adopt an older stray either, whose entries the group would overwrite.
/// kMoved is reliable only if the image includes the registration of the broker's present run.
LogFate fate_of(const ClusterImage& image, const LogToJudge& log);

/// How long the trash keeps the logs of a topic with the configs `topic` at most, on a broker with
/// the configs `broker`. Nothing if the topic must erase values by a deadline: closed logs are not
/// compacted, so they bypass the trash.
std::optional<int64_t> trash_retention_ms(const ConfigMap& topic, const ConfigMap& broker);

}  // namespace taffrail
