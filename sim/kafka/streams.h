// The numbers of the random streams that a run draws from. A number decides what every seed draws,
// so none is ever changed or used again.
#pragma once

#include <cstdint>

namespace taffrail::sim {

/// Streams of StreamKind::kKnobs.
enum class Knob : uint32_t {
  kNodeConfig = 1,
  kShards = 2,
  kGroupConfig = 3,
  kGroupProtocol = 4,
  kOffsetExpiry = 5,
  kShardsAtRestart = 6,
  kStrictOffsets = 7,
  kDiskReplacement = 8,
  kCodec = 9,
  kDefaultReplication = 10,
  kStartTimes = 11,
  kAppendSize = 12,
  kLastPowerCut = 13,
  kLostMajority = 16,
  kTransactions = 20,
  kDataFiles = 21,
  kMirrors = 70,
  kTiers = 71,
};

// Streams of StreamKind::kWorkload. A "first" one is followed by one for each client of its kind.
inline constexpr uint32_t kAdminStream = 0;
inline constexpr uint32_t kFirstWriterStream = 1;
inline constexpr uint32_t kFirstReaderStream = 50;
inline constexpr uint32_t kOffsetCounterStream = 97;
inline constexpr uint32_t kGroupAbsenceStream = 99;
inline constexpr uint32_t kFirstMemberStream = 100;
inline constexpr uint32_t kFirstMemberProtocolStream = 200;
inline constexpr uint32_t kFirstBrokerQueryStream = 300;
inline constexpr uint32_t kProbeStream = 399;
inline constexpr uint32_t kRawFetchStream = 400;
inline constexpr uint32_t kForeignBrokerStream = 401;
inline constexpr uint32_t kUnreadConnectionStream = 402;
inline constexpr uint32_t kFirstKeyedStream = 600;
inline constexpr uint32_t kTransactionStream = 700;
inline constexpr uint32_t kFirstFleetingStream = 1'000;
inline constexpr uint32_t kFirstRecreationStream = 2'000;
inline constexpr uint32_t kFirstOddBatchStream = 3'000;
inline constexpr uint32_t kFirstBulkStream = 4'000;
inline constexpr uint32_t kFirstIdleIdStream = 5'000;
inline constexpr uint32_t kFirstOutsizeStream = 9'000;
inline constexpr uint32_t kFirstOrphanStream = 11'000;
inline constexpr uint32_t kFirstTransferStream = 21'000;
inline constexpr uint32_t kFirstInspectorStream = 22'000;
inline constexpr uint32_t kFirstInheritorStream = 23'000;
inline constexpr uint32_t kFirstUpgradeStream = 45'000;
inline constexpr uint32_t kVersionStream = 30'000;
// The stream before each of the next three is that activity's own.
inline constexpr uint32_t kFirstDrawnWriteStream = 31'001;
inline constexpr uint32_t kFirstDrawnReadStream = 32'001;
inline constexpr uint32_t kFirstDrawnMemberStream = 33'001;
inline constexpr uint32_t kFirstPipelineStream = 34'000;
inline constexpr uint32_t kFirstAccessStream = 46'000;
inline constexpr uint32_t kFirstSecurityFaultStream = 47'000;
inline constexpr uint32_t kFirstRegistryStream = 48'000;
inline constexpr uint32_t kFirstCachingStream = 57'000;
inline constexpr uint32_t kFirstBalancingStream = 58'000;
inline constexpr uint32_t kFirstPlacementStream = 58'500;
inline constexpr uint32_t kFirstBookkeeperStream = 70'000;
inline constexpr uint32_t kFirstArchivistStream = 71'000;
inline constexpr uint32_t kFirstClerkStream = 72'000;
inline constexpr uint32_t kFirstOperatorStream = 73'000;
inline constexpr uint32_t kFirstStuckStream = 74'000;
inline constexpr uint32_t kFirstQueueStream = 59'000;
inline constexpr uint32_t kFirstStreamsGroupStream = 60'000;
inline constexpr uint32_t kFirstSiteStream = 80'000;
inline constexpr uint32_t kObjectStoreStream = 89'999;

}  // namespace taffrail::sim
