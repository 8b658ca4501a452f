// Copies the objects that restored partitions have borrowed into this cluster's archive (I-O4).
#pragma once

#include <deque>

#include "tier/cold/objects.h"

namespace taffrail::tier {

class BorrowedCopier {
 public:
  BorrowedCopier(Shard& shard, ColdObjects& objects)
      : shard_(shard), broker_(shard.broker()), objects_(objects) {}

  /// Begins to copy for the partitions that are led here, and retries after failures.
  void look();
  void report(TierReply& reply) const;
  void stop(Task& task);

 private:
  struct Copy {
    bool is_active = false;
    std::string trouble = {};
  };

  /// Null unless this shard has to copy for the partition now.
  Partition* borrower(const PartitionKey& key) const;
  void run(Task& task);
  Result<> copy_next(Task& task, const PartitionKey& key);
  Result<> copy_object(Task& task, const ColdTable& table, const ObjectId& id, Offset from);

  Shard& shard_;
  BrokerContext& broker_;
  ColdObjects& objects_;
  std::map<PartitionKey, Copy> copies_;
  std::deque<PartitionKey> queue_;
  size_t workers_ = 0;
  Scope scope_;
};

}  // namespace taffrail::tier
