// The fields that ShareFetch and ShareAcknowledge have in common (KIP-932).
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

/// Values of share_session_epoch. Each other request of a session has the next number.
inline constexpr int32_t kOpenShareSession = 0;
inline constexpr int32_t kCloseShareSession = -1;

/// A decoded value may be any number.
enum class AcknowledgeType : int8_t {
  kGap = 0,  ///< The offset holds no record.
  kAccept = 1,
  kRelease = 2,  ///< The record may be delivered again.
  kReject = 3,   ///< The record is not delivered again.
  kRenew = 4,    ///< The lock's time begins again; from v2 on (KIP-1222).
};

struct AcknowledgementBatch {
  static constexpr int16_t kReleaseDelayTag = 10'010;

  Offset first_offset = Offset(0);
  Offset last_offset = Offset(0);  ///< It is included.
  /// One type for all offsets, or one for each.
  std::vector<AcknowledgeType> acknowledge_types = {};
  /// Taffrail's own: released records wait for this long in place of the queue's back-off.
  int64_t release_delay_ms = -1;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("first_offset", self.first_offset);
    walk("last_offset", self.last_offset);
    walk("acknowledge_types", self.acknowledge_types);
    walk("release_delay_ms", self.release_delay_ms, always().tag(kReleaseDelayTag));
  }
  bool operator==(const AcknowledgementBatch&) const = default;
};

/// A partition of a request.
struct SharePartition {
  int32_t partition_index = 0;
  std::vector<AcknowledgementBatch> acknowledgement_batches = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("partition_index", self.partition_index);
    walk("acknowledgement_batches", self.acknowledgement_batches);
  }
  bool operator==(const SharePartition&) const = default;
};

struct ShareTopic {
  TopicId topic_id = {};
  std::vector<SharePartition> partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("topic_id", self.topic_id);
    walk("partitions", self.partitions);
  }
  bool operator==(const ShareTopic&) const = default;
};

/// A partition's current leader, with NOT_LEADER_OR_FOLLOWER. Kafka's default is broker 0, but a
/// client may follow any id other than -1.
using ShareLeader = CurrentLeader;
using ShareNode = NodeEndpoint;

}  // namespace taffrail::protocol
