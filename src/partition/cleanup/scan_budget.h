// Lets a shard check compressed batches where they arrive, without a fiber or a queue, for a few
// milliseconds in each turn of its loop. What does not fit is checked in turns with other work.
#pragma once

#include <utility>

#include "record/scanner.h"
#include "runtime/remote.h"

namespace taffrail {

class ScanBudget {
 public:
  explicit ScanBudget(Runtime& runtime) : runtime_(runtime) {}

  /// For scans that do not wait.
  RecordScanner& scanner() { return scanner_; }
  /// Whether this turn has space for so much more work.
  bool allows(uint64_t work) {
    const uint64_t used = scanner_.work() - renewed_at_;
    if (used > kWorkOfATurn / 4 && !std::exchange(renewing_, true))
      anchor_.from(runtime_.shard()).post(runtime_, [](ScanBudget& self) {
        self.renewed_at_ = self.scanner_.work();
        self.renewing_ = false;
      });
    return used + work <= kWorkOfATurn;
  }

 private:
  static constexpr uint64_t kWorkOfATurn = 12_MiB;
  Runtime& runtime_;
  RecordScanner scanner_;
  uint64_t renewed_at_ = 0;
  bool renewing_ = false;
  Anchor<ScanBudget> anchor_{*this};
};

}  // namespace taffrail
