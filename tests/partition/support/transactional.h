// Batches and markers of transactions, and a coordinator made by hand.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "partition/producers/transactions.h"
#include "record/builder.h"
#include "record/control.h"

namespace taffrail::test {

inline Slice transactional_batch(int64_t producer, int16_t epoch, int32_t sequence,
                                 int32_t count = 1, int64_t base = 0, size_t size = 1) {
  BatchBuilder builder({.base_offset = Offset(base),
                        .producer_id = ProducerId(producer),
                        .producer_epoch = ProducerEpoch(epoch),
                        .base_sequence = Sequence(sequence),
                        .transactional = true});
  for (int32_t i = 0; i < count; ++i) builder.add(-1, "k", std::string(size, 'v'));
  return builder.finish();
}

/// Notes who asks, and answers at once where it was told what to say.
struct CoordinatorsByHand final : TransactionCoordinators {
  struct Question {
    TransactionRef transaction;
    std::function<void(Joined)> done;
  };
  std::vector<Question> questions;
  std::optional<Joined> at_once;

  void join(const PartitionKey&, const std::string&, const TransactionRef& transaction,
            std::function<void(Joined)> done) override {
    questions.push_back({transaction, at_once ? nullptr : done});
    if (at_once) done(*at_once);
  }
  bool may_log_starts() override { return true; }
};

}  // namespace taffrail::test
