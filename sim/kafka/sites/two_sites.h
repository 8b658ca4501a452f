// A run with two clusters, and perhaps an object store. Each cluster has the oracles of Raft and of
// storage, a judge of losses and a repairer, as the cluster of any other run has. Runs with mirrors
// and runs with backups add their own clients, operator and judge.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>

#include "sim/faults/nemesis.h"
#include "sim/kafka/access/keyring.h"
#include "sim/kafka/checkers/white_box.h"
#include "sim/kafka/run/repairer.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/sites/site.h"
#include "sim/kafka/tier/object_store.h"

namespace taffrail::sim {

/// A fiber with a client of each cluster.
struct SiteClient {
  Task& task;
  Runtime& runtime;
  Stream& draws;
  std::array<client::Cluster*, 2> views;

  client::Cluster& at(Site site) const { return *views[site]; }
  Instant in(Duration time) const { return runtime.now() + time; }
  Result<> sleep(Duration time) const { return runtime.sleep_for(task, time); }
};

/// Only one node of each site has this super user, as separate controllers have none.
inline constexpr const char* kLoneSuperUser = "dba";

class TwoSites {
 public:
  SimCluster& cluster(Site site) { return *clusters_[site]; }
  LossJudge& losses(Site site) { return insides_[site]->losses(); }
  Nemesis& nemesis() { return *nemesis_; }
  ObjectStore& store() { return *store_; }
  int16_t replicas(Site site) const { return static_cast<int16_t>(std::min(sizes_[site], 3U)); }
  void spawn(std::string name, std::function<void(SiteClient&)> body);
  /// Runs `action` outside fibers, and waits for it.
  Result<> outside(SiteClient& c, std::function<void()> action);

  /// A step of an operator, which has to succeed after the heal.
  struct Step {
    std::string_view what;
    std::string_view oracle;  ///< It fails if the step does not.
    Duration usual = 60_s;
    std::function<uint64_t()> left = nullptr;  ///< Measures the progress of the attempts.
  };
  /// Repeats `attempt`, which is told how long the earlier attempts have taken.
  Result<> repeat(SiteClient& c, const Step& step,
                  const std::function<Result<>(Duration)>& attempt);

  // Call these outside fibers.
  /// Releases the faults. Those of the kind `steps` go to `order`.
  void begin(FaultKind steps, std::function<void(const Fault&)> order, RunReport& report);
  /// Runs until all clients have ended.
  void await_clients();
  /// Requires the site to settle, and checks its logs.
  void judge_site(Site site);
  void sum_up(const RunOptions& options, RunReport& report);

  /// Carries out `cut_sites`, `lose_site`, `bucket`, `stop` and `stutter`.
  void strike(const Fault& fault);
  /// The broker starts again after `time`, unless that is zero.
  void take_down(FaultKind how, Site site, BrokerId broker, Duration time);
  /// Kills all brokers and starts them again. Unlike a power cut, that closes their connections.
  void restart(Site site);
  void copy_disks(Site site);
  bool has_copy() const { return !copies_.empty(); }
  /// All brokers start from the copied disks. What was committed since the copy is lost.
  void put_disks_back(Site site);

  World& world;
  const Scenario& scenario;
  const RunSettings& settings;
  std::optional<Site> stays_paused;  ///< The operator wants its retention to stay paused.

 protected:
  /// All three outlive it.
  TwoSites(World& in, const Scenario& written, const RunSettings& set, uint32_t west_brokers,
           uint32_t first_stream);
  ~TwoSites() = default;

  /// `adapt` changes the options that both kinds of runs have in common.
  void build(bool has_store, const std::function<void(Site, ClusterOptions&)>& adapt);
  uint32_t first_broker(Site site) const { return site == kEast ? 0 : sizes_[kEast]; }

  std::array<uint32_t, 2> sizes_{};
  std::optional<Keyring> keyring_;
  std::array<ClusterOptions, 2> equipped_;  ///< What the store has added to each site.
  std::array<std::optional<SimCluster>, 2> clusters_;
  std::array<std::optional<WhiteBox>, 2> insides_;

 private:
  ClusterOptions options_of(Site site);
  std::pair<Site, uint32_t> broker_at(uint32_t machine) const;
  void note_damage(const Fault& fault);
  void blame(Site site, std::optional<Violation> violation);
  bool advance();

  std::optional<ObjectStore> store_;
  std::array<std::optional<Repairer>, 2> repairers_;
  std::optional<Nemesis> nemesis_;
  std::vector<DiskImage> copies_;
  WhiteBox::Commits copied_commits_;
  uint32_t next_stream_;
  uint32_t running_ = 0;
  bool is_healed_ = false;
};

}  // namespace taffrail::sim
