// Which orders of share group coordinators a partition's leader carries out. Orders may arrive
// late, twice, and from a deposed coordinator. Three rules make that harmless (I-Q7):
//
//   - Each opening or reset has a new serial. Otherwise a repeated order would undo the
//     acknowledgements since the first.
//   - An order from an older state of its coordinator than one that was carried out is refused.
//     Otherwise a late opening would bring a deleted group back, or a late drop remove its
//     successor.
//   - A drop is appended even if there is nothing to drop. Otherwise it would leave no trace when
//     it overtakes its opening.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "queue/table.h"

namespace taffrail::queue {

/// All queues of a partition share its log, so their number is limited. This is the default.
inline constexpr size_t kQueuesMax = 100;

class OrderBook {
 public:
  enum class Verdict : uint8_t {
    kAppend,
    kRepeated,  ///< An earlier entry has carried it out.
    kStale,
    kTooMany,
  };

  /// `table` must hold all entries of the leader's log.
  explicit OrderBook(const Table& table);

  /// Judges a kOpen or kDrop. The offset of an opening does not matter. A partition with more than
  /// `queues_max` queues keeps them, and may reset them. An opening that `adopts` resets no queue.
  Verdict judge(const Change& order, size_t queues_max = kQueuesMax, bool adopts = false) const;
  /// Call for each order that is appended.
  void record(const Change& order);

 private:
  std::map<std::string, int64_t, std::less<>> serials_;
  std::map<PartitionKey, Coordinator> fences_;
};

}  // namespace taffrail::queue
