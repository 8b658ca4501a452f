// The two clusters and the object store of a run, their faults, and what their clients share.
#pragma once

#include "sim/kafka/mirror/sites.h"
#include "sim/kafka/tier/judge.h"
#include "sim/kafka/tier/object_store.h"

namespace taffrail::sim::tiers {

using mirrors::Client;

class Sites {
 public:
  /// All three outlive it.
  Sites(World& in, const Scenario& written, const RunSettings& set);

  SimCluster& cluster(Site site) { return *clusters_[site]; }
  WhiteBox& inside(Site site) { return *insides_[site]; }
  /// Raft's checker would take the operator's losses for violations.
  bool is_checked(Site site) const { return site == kWest || !judge.deeds.has_lost; }
  Nemesis& nemesis() { return *nemesis_; }
  ObjectStore& store() { return *store_; }
  int16_t replicas(Site site) const { return static_cast<int16_t>(std::min(sizes_[site], 3u)); }
  void spawn(std::string name, std::function<void(Client&)> body);
  bool has_clients() const { return running_ > 0; }
  /// Runs `action` outside fibers, and waits for it.
  Result<> outside(Client& c, std::function<void()> action);

  // Call these outside fibers.
  /// Carries out `bucket` and `stop`.
  void strike(const Fault& fault);
  /// Strikes a broker of east, which starts again after `time`.
  void take_down(FaultKind how, BrokerId broker, Duration time);
  void restart_east();
  /// The same, and any partition may have lost its end.
  void restart_after_loss();
  /// Removals of the objects that the copy names land only after `delay`.
  void copy_disks(Duration delay);
  /// East starts from the copied disks.
  void rewind();
  /// Restarts east, whose address then leads to an empty bucket, or again to its own.
  void swap_bucket();
  void destroy_east();
  /// Replaces the damaged disks from which brokers refuse to start.
  void replace_disks();

  bool has_copy() const { return !copies_.empty(); }
  /// By broker of the site: whether a fault damages its disk.
  std::vector<bool> damaged(Site site) const;
  bool refuses_start(Site site, uint32_t broker);

  World& world;
  const Scenario& scenario;
  const RunSettings& settings;
  Judge judge;
  bool has_other_url = false;  ///< From east's next start on.

 private:
  uint32_t first_broker(Site site) const { return site == kEast ? 0 : sizes_[kEast]; }
  ClusterOptions options_of(Site site);
  void watch(Site site);

  std::array<uint32_t, 2> sizes_{};
  std::optional<Keyring> keyring_;
  std::optional<ObjectStore> store_;
  std::array<ClusterOptions, 2> equipped_;
  std::array<std::optional<SimCluster>, 2> clusters_;
  std::array<std::optional<WhiteBox>, 2> insides_;
  std::optional<Nemesis> nemesis_;
  std::vector<DiskImage> copies_;
  LogIndex copied_metadata_;
  std::map<std::string, ObjectStore::Object> aside_;
  uint32_t spawned_ = 0;
  uint32_t running_ = 0;
};

}  // namespace taffrail::sim::tiers
