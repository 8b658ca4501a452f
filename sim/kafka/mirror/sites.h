// The two clusters of a run with mirrors, their faults, and what their clients share.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "sim/faults/nemesis.h"
#include "sim/kafka/access/keyring.h"
#include "sim/kafka/checkers/white_box.h"
#include "sim/kafka/mirror/judge.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/tier/object_store.h"

namespace taffrail::sim::mirrors {

// A source's file has the name of a site, and may have these endings.
inline constexpr const char* kAsKafka =
    ".kafka";                                  ///< The site offers the requests of an old Kafka.
inline constexpr const char* kAsApp = ".app";  ///< The login is kAppUser.

/// A fiber with a client of each cluster.
struct Client {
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
inline void add_lone_super_user(uint32_t node, bool of_late_founder, NodeConfig& config) {
  if (node == (of_late_founder ? 1U : 0U) && !config.security.super_users.empty())
    config.security.super_users.push_back(std::string("User:") + kLoneSuperUser);
}

class Sites {
 public:
  /// All three outlive it.
  Sites(World& in, const Scenario& written, const RunSettings& set);

  SimCluster& cluster(Site site) { return *clusters_[site]; }
  WhiteBox& inside(Site site) { return *insides_[site]; }
  Nemesis& nemesis() { return *nemesis_; }
  int16_t replicas(Site site) const;
  client::ClusterOptions login(Site site, std::string_view user);
  void spawn(std::string name, std::function<void(Client&)> body);
  bool has_clients() const { return running_ > 0; }

  // Call these outside fibers.
  /// Carries out `cut_sites`, `lose_site`, `bucket` and `stop`.
  void strike(const Fault& fault);
  /// Kills all brokers and starts them again. Unlike a power cut, that closes their connections.
  void restart(Site site);
  void kill(Site site, BrokerId broker, Duration time);
  /// The broker starts again with empty disks.
  void wipe(Site site, BrokerId broker);
  /// Only the clients reach the broker on `host` for that time.
  void seclude(Site site, const std::string& host, Duration time);
  void back_up(Site site);
  /// All brokers start from the disks that back_up() has copied, or else from their own.
  void rewind(Site site);
  /// Replaces the damaged disks from which brokers refuse to start.
  void replace_disks();

  /// By broker of the site: whether a fault damages its disk.
  std::vector<bool> damaged(Site site) const;
  bool refuses_start(Site site, uint32_t broker);

  World& world;
  const Scenario& scenario;
  const RunSettings& settings;
  Judge judge;
  bool is_misdirected = false;  ///< Each source's file names the cluster that reads it.
  bool is_demoted = false;      ///< Each file has the login kFileUser, which lacks rights.

 private:
  uint32_t first_broker(Site site) const { return site == 0 ? 0 : sizes_[0]; }
  ClusterOptions options_of(Site site);
  Result<client::ClusterOptions> read_source(Site reader, std::string_view name);
  void add_store();
  void watch(Site site);

  std::array<uint32_t, 2> sizes_{};
  std::optional<Keyring> keyring_;
  std::optional<ObjectStore> store_;
  std::array<ClusterOptions, 2> equipped_;
  std::array<std::optional<SimCluster>, 2> clusters_;
  std::array<std::optional<WhiteBox>, 2> insides_;
  std::optional<Nemesis> nemesis_;
  std::vector<DiskImage> backup_;
  uint32_t spawned_ = 0;
  uint32_t running_ = 0;
};

}  // namespace taffrail::sim::mirrors
