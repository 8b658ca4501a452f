// Copies the records of the following partitions that one shard leads.
#pragma once

#include <memory>

#include "client/metadata.h"
#include "controller/mirror/messages.h"
#include "mirror/service.h"

namespace taffrail::mirror {

class Copier {
 public:
  virtual ~Copier() = default;
  /// The metadata has changed.
  virtual void on_applied() = 0;
  /// The partition's leadership or ticket may have changed. It must not append during the call.
  virtual void on_partition(const PartitionKey& key) = 0;
  /// Fills in the fields from `is_verified` on, for `partition.key`.
  virtual void describe(MirrorPartition& partition) const = 0;
  virtual std::map<std::string, MirrorFigures> figures() const = 0;
  /// On shard 0: counts bytes that any shard has fetched, and gives the pause that the rate
  /// demands.
  virtual Duration spend(const std::string& mirror, int64_t rate_bytes, ByteCount bytes) = 0;
  virtual void stop(Task& task) = 0;
};

/// It finds the partitions that the shard leads already. `service` outlives it.
std::unique_ptr<Copier> make_copier(Service& service);

}  // namespace taffrail::mirror
