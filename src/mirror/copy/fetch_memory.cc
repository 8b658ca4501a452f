#include "mirror/copy/fetch_memory.h"

#include <algorithm>

#include "mirror/copy/record_source.h"

namespace taffrail::mirror {

Result<ByteCount> FetchMemory::reserve(Task& task, ByteCount wanted) {
  Runtime& runtime = broker_.runtime();
  const Instant deadline = runtime.now() + 500_ms;
  const auto lock = TRY(turn_.lock(task));
  for (Duration pause = 1_ms;; pause = std::min(pause * 2, 16_ms)) {
    for (auto& [key, of] : uncommitted_) settle(key, of);
    std::erase_if(uncommitted_, [](const auto& entry) { return entry.second.charges.empty(); });
    const ByteCount granted = std::min(wanted, limit_ - std::min(limit_, used_));
    if (granted >= std::min(wanted, limit_ / 8) || runtime.now() >= deadline) {
      used_ += std::max(granted, 1_B);
      return std::max(granted, 1_B);
    }
    TRY(runtime.sleep_for(task, pause));
  }
}

void FetchMemory::charge(const Partition& partition, ByteCount bytes) {
  Uncommitted& of = uncommitted_[partition.key()];
  of.charges.push_back({partition.epoch(), partition.view().log_end, bytes});
  of.bytes += bytes;
  used_ += bytes;
}

bool FetchMemory::admits(const PartitionKey& key) {
  const auto found = uncommitted_.find(key);
  if (found == uncommitted_.end()) return true;
  settle(key, found->second);
  return found->second.bytes <= (used_ > limit_ ? 0 : std::min(fetch_max(), kPartitionFetchMax));
}

void FetchMemory::settle(const PartitionKey& key, Uncommitted& of) {
  const Partition* partition = broker_.find_partition(key);
  for (; !of.charges.empty(); of.charges.pop_front()) {
    const Charge& oldest = of.charges.front();
    if (partition != nullptr && partition->is_leader() && partition->epoch() == oldest.term &&
        partition->view().high_watermark < oldest.end)
      return;
    of.bytes -= oldest.bytes;
    used_ -= oldest.bytes;
  }
}

}  // namespace taffrail::mirror
