// A run with two clusters, and perhaps an object store. Each cluster has the oracles of Raft and of
// storage, a judge of losses and a repairer, as the cluster of any other run has.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "sim/faults/nemesis.h"
#include "sim/kafka/access/keyring.h"
#include "sim/kafka/checkers/white_box.h"
#include "sim/kafka/run/repairer.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/sites/history.h"
#include "sim/kafka/tier/object_store.h"

namespace taffrail::sim::sites {

class BucketJudge;
class MirrorJudge;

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
// The file of a mirror's source has the name of a site, and may have these endings.
/// The site offers the requests of an old Kafka.
inline constexpr const char* kAsKafka = ".kafka";
/// The same, but it hides its topic of offsets, and refuses to describe quotas and users.
inline constexpr const char* kAsManaged = ".kafka.managed";
inline constexpr const char* kAsApp = ".app";  ///< The login is kAppUser.

class TwoSites {
 public:
  /// All three outlive it.
  TwoSites(World& in, const Scenario& written, const RunSettings& set);
  ~TwoSites();

  // two_sites.cc
  SimCluster& cluster(Site site) { return *clusters_[site]; }
  LossJudge& losses(Site site) { return insides_[site]->losses(); }
  Nemesis& nemesis() { return *nemesis_; }
  ObjectStore& store() { return *store_; }
  int16_t replicas(Site site) const { return static_cast<int16_t>(std::min(sizes_[site], 3U)); }
  void spawn(std::string name, std::function<void(Client&)> body);
  /// Runs `body` in the same fiber, with clients that know nothing yet.
  Result<> with_new_clients(const Client& c, const std::function<Result<>(Client&)>& body);
  /// Runs `action` outside fibers, and waits for it.
  Result<> outside(const Client& c, std::function<void()> action);

  // Call all other functions but the last two outside fibers.
  /// Releases the faults. The operators' steps go to `order`.
  void begin(std::function<void(const Fault&)> order, RunReport& report);
  /// Runs until all clients have ended.
  void await_clients();
  /// Requires the site to settle, and checks its logs.
  void judge_site(Site site);
  void sum_up(const RunOptions& options, RunReport& report);

  // troubles.cc
  /// Carries out `cut_sites`, `lose_site`, `bucket`, `stop` and `stutter`.
  void strike(const Fault& fault);
  /// Kills all brokers and starts them again. Unlike a power cut, that closes their connections.
  void restart(Site site);
  /// The broker starts again after `time`, unless that is zero.
  void take_down(FaultKind how, Site site, BrokerId broker, Duration time);
  /// Only the clients reach the broker on `host` for that time.
  void seclude(Site site, const std::string& host, Duration time);
  /// Removals of the objects that the copy names land only after `delay`.
  void copy_disks(Site site, Duration delay);
  /// All brokers of `copied` start from those disks. What was committed since the copy is lost.
  void put_disks_back();
  /// Restarts the site, whose address then leads to an empty bucket, or again to its own.
  void swap_bucket(Site site);
  /// The site never returns. Call it after the heal.
  void destroy(Site site, bool with_bucket);
  /// Whether the history has every record that a broker of the site could have served.
  bool has_applied_all(Site site);

  // sources.cc
  client::ClusterOptions login(Site site, std::string_view user);

  World& world;
  const Scenario& scenario;
  const RunSettings& settings;
  History history;
  std::unique_ptr<MirrorJudge> mirrors;  ///< Null in a run without mirrors.
  std::unique_ptr<BucketJudge> bucket;   ///< Null in a run without a store.
  std::optional<Site> copied;            ///< The site whose disks can be put back.
  std::array<bool, 2> was_rewound{};
  std::optional<Site> gone;
  std::optional<Site> stays_paused;   ///< An operator wants its retention to stay paused.
  std::optional<Site> has_other_url;  ///< From its next start on.
  bool is_misdirected = false;        ///< Each source's file names the cluster that reads it.
  bool is_demoted = false;            ///< Each file has the login kFileUser, which lacks rights.

 private:
  // two_sites.cc
  ClusterOptions options_of(Site site);
  void add_store();
  void watch(Site site);
  void blame(Site site, std::optional<Violation> violation);
  bool advance();

  // troubles.cc
  uint32_t first_broker(Site site) const { return site == kEast ? 0 : sizes_[kEast]; }
  std::pair<Site, uint32_t> broker_at(uint32_t machine) const;
  void note_damage(const Fault& fault);

  // sources.cc
  Result<client::ClusterOptions> read_source(Site reader, std::string_view name);

  std::array<uint32_t, 2> sizes_{};
  std::optional<Keyring> keyring_;
  std::array<ClusterOptions, 2> equipped_;  ///< What the store has added to each site.
  std::array<std::optional<SimCluster>, 2> clusters_;
  std::array<std::optional<WhiteBox>, 2> insides_;
  std::optional<ObjectStore> store_;
  std::array<std::optional<Repairer>, 2> repairers_;
  std::optional<Nemesis> nemesis_;
  std::vector<DiskImage> copies_;
  WhiteBox::Commits copied_commits_;
  std::map<std::string, ObjectStore::Object> aside_;
  uint32_t spawned_ = 0;
  uint32_t running_ = 0;
  bool is_healed_ = false;
};

}  // namespace taffrail::sim::sites
