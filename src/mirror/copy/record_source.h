// A place from which batches are read at their own offsets, such as one broker of the source.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "partition/mirror/mirroring.h"
#include "record/batch.h"

namespace taffrail::mirror {

/// Two fetches of one partition fit into PartitionOptions::uncommitted_max.
inline constexpr ByteCount kPartitionFetchMax = 15_MiB;

/// Where one partition reads next.
struct ReadPosition {
  PartitionKey key = {};   ///< The local partition. The source's has the same number.
  std::string topic = {};  ///< The name and the id at the source.
  TopicId id = {};
  int32_t leader_epoch = -1;
  Offset offset = {};
};

/// The end of a local log, which the source's log must continue.
struct CopiedTail {
  ReadPosition at = {};
  Offset first_wanted = {};                ///< Copying begins no lower.
  Offset batch_end = kNoOffset;            ///< The end of the last copied batch, if that is known.
  int32_t batch_epoch = -1;                ///< Its leader epoch at the source.
  std::optional<uint32_t> batch_crc = {};  ///< Unset if compaction may have changed it.
};

struct TailVerdict {
  std::optional<Error> error = {};  ///< Nothing is proven, so the rest does not count.
  std::string divergence = {};      ///< The evidence, if the source has other records.
  Offset start = kNoOffset;
  Offset end = kNoOffset;
  Offset read_from = {};  ///< The lowest offset to ask for. It may lie inside a batch.
  Offset skip_to = {};    ///< The log must end here or later before it takes that batch.
  std::optional<uint32_t> last_crc = {};  ///< That of its batch that ends where the copy does.
};

struct FetchedRecords {
  PartitionKey key = {};
  Offset from = {};
  std::optional<Error> error = {};  ///< The partition has to be verified again.
  Slice records = {};               ///< The last batch may be cut.
  Offset start = kNoOffset;
  Offset end = kNoOffset;
  /// Unset for Kafka, where a missing marker does not show that its transaction was committed.
  Offset stable = kNoOffset;
  /// If the records have a gap: the source's delete.retention.ms, as it was after their fetch.
  std::optional<int64_t> delete_retention_ms = {};
};

/// Some whole batches of a log, from an offset on.
struct LogExcerpt {
  std::vector<Slice> batches = {};  ///< Empty only if the log has none up to `end`.
  std::vector<AbortedTransaction> aborted = {};
  Offset start = {};  ///< The bounds of what can be read.
  Offset end = {};
  Offset high_watermark = {};
};

/// One fiber uses it. After an error of verify() or fetch() itself, it can only be closed.
class RecordSource {
 public:
  virtual ~RecordSource() = default;
  /// Gives a verdict for each tail, in their order. It holds only for this object's fetches.
  virtual Result<std::vector<TailVerdict>> verify(Task& task, const std::vector<CopiedTail>& tails,
                                                  ByteCount max) = 0;
  /// Adds a partition to the fetches, or moves it. False if another local partition reads it.
  virtual bool seek(const ReadPosition& at) = 0;
  /// Takes it out again. Other fibers may call this at any time.
  virtual void forget(const ReadPosition& at) = 0;
  /// Returns the partitions that have news, with up to `max` bytes but at least one batch.
  virtual Result<std::vector<FetchedRecords>> fetch(Task& task, ByteCount max, Duration wait) = 0;
  /// Reads one partition below its last stable offset. An error concerns only that partition.
  /// With kBusy the source has returned nothing, as it does while it reads from its bucket.
  virtual Result<LogExcerpt> read_stable(Task& task, const ReadPosition& at, ByteCount max) = 0;
  /// The size beyond which a larger fetch would hardly raise the rate.
  virtual ByteCount efficient_size() const = 0;
  /// False for good once the connection has ended.
  virtual bool is_open() const = 0;
  virtual void close(Task& task) = 0;
};

}  // namespace taffrail::mirror
