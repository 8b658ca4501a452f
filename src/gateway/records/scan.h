// Finds the records of a page in short steps, so that its caller can report progress and stop.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "gateway/records/brokers.h"
#include "gateway/records/filter.h"
#include "gateway/records/topic_reader.h"

namespace taffrail::gateway {

/// For one fiber at a time.
class Scan {
 public:
  /// After this time, a partition whose leader has not responded counts as unavailable.
  static constexpr Duration kLeaderTime = 2_s;

  struct Step {
    enum Kind : uint8_t {
      kFound,
      kWorked,   ///< It has waited, or has let other fibers run.
      kBlocked,  ///< Only unavailable partitions are left.
    };
    Kind kind = kWorked;
    int32_t partition = 0;
    client::ConsumedRecord record = {};
  };

  virtual ~Scan() = default;
  /// Errors, which are final: as TopicReader::fetch() and RecordFilter::matches().
  virtual Outcome<Step> step(Task& task) = 0;
  /// Only records that were found, or that do not match, lie between the first cursor and this one.
  virtual Cursor cursor() const = 0;
  virtual bool is_at_end() const = 0;
  /// The offsets that are left in the partitions that can be read.
  virtual int64_t remaining() const = 0;
  virtual std::map<int32_t, std::string> troubles() const = 0;
  virtual std::vector<TopicReader::Lost> take_lost() { return {}; }
  /// Before it is destroyed.
  virtual void close(Task& task) = 0;
};

struct ScanStart {
  client::TopicView topic;
  Cursor cursor;
  bool committed_only = true;
};

// `cluster` and `filter` outlive the results.

/// Reads the records from the cursor on. The partitions take turns.
std::unique_ptr<Scan> scan_forward(client::Cluster& cluster, RecordFilter& filter,
                                   const ScanStart& start);
/// Reads the records before the cursor, each partition from its last offset to its first. Among
/// the partitions, the latest timestamp comes first. `extents` covers the cursor's partitions.
std::unique_ptr<Scan> scan_backward(client::Cluster& cluster, RecordFilter& filter,
                                    const ScanStart& start, const Extents& extents, int64_t limit);

}  // namespace taffrail::gateway
