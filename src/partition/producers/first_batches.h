// Which batch of a producer that a partition does not know may be its first there.
//
// Sequence 0 always may. A higher one comes from a producer that has expired or whose topic was
// created again, or else it has passed an earlier batch that was refused or lost, here or at
// another broker. Taking it then would tell the client that the earlier one was stored too.
//
// Only the client can tell the two apart, and it retries its batches in order. So such a batch is
// refused once, and is taken when it comes again while no lower sequence was seen. Forgetting what
// was seen, as a new leader does, only costs another refusal.
#pragma once

#include <cstdint>
#include <map>

#include "base/units.h"
#include "record/batch.h"

namespace taffrail {

class FirstBatches {
 public:
  enum class Verdict : uint8_t { kTake, kSendAgain, kOutOfOrder };

  /// Call for each batch of an unknown producer as it arrives, before anything can refuse it.
  void note(const BatchView& batch, Instant now);
  Verdict judge(const BatchView& batch, Instant now);
  /// The partition knows the producer from here on.
  void forget(ProducerId producer) { seen_.erase(producer); }
  void forget_before(Instant then);
  void clear() { seen_.clear(); }

 private:
  static constexpr size_t kProducersMax = 16'384;
  struct Seen {
    ProducerEpoch epoch;
    Sequence lowest;
    Instant at;  ///< When `lowest` came last.
    bool sent_back = false;
  };
  std::map<ProducerId, Seen> seen_;
};

}  // namespace taffrail
