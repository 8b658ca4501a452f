// One shard's use of the bucket, as its node sees it. Until a bucket is needed, it runs no fiber
// and draws no random number.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "api/context.h"
#include "api/tiers.h"

namespace taffrail::tier {

inline constexpr const char* kPeerService = "tier";

/// How a node reads its machine's files, anew each time. Both are called on shard 0.
struct Files {
  std::function<Result<std::string>(Task&, const std::string& path)> read = nullptr;
  /// The table [tier] of NAME.toml in mirror.sources_dir.
  std::function<Result<TierConfig>(Task&, const std::string& name)> source = nullptr;
};

class Service : public Tiers {
 public:
  static Service& of(BrokerContext& shard) { return static_cast<Service&>(shard.tiers()); }
  virtual void set_files(Files files) = 0;
  virtual void set_registered() = 0;
  /// Called before the partition starts.
  virtual void attach(Partition& partition) = 0;
  virtual void on_applied() = 0;
  /// Also called when its mirror's ticket may have changed.
  virtual void on_leadership(Partition& partition) = 0;
  /// Called before the partitions stop.
  virtual void stop(Task& task) = 0;
  /// Answers kPeerService on shard 0.
  virtual Result<Slice> serve_peer(Task& task, ByteView body) = 0;
};

/// `broker` may still be under construction.
std::unique_ptr<Service> make_service(BrokerContext& broker);

}  // namespace taffrail::tier
