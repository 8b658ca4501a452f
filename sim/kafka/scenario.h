// One run of a whole cluster: drawn from a seed, executed, judged. A scenario is text that people
// can read, edit and keep; the seed alone gives the same one on the same commit.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "sim/explore/model.h"
#include "sim/kafka/kafka_faults.h"
#include "sim/kafka/time_line.h"

namespace taffrail::sim {

/// Values by the name of their setting (sim/kafka/run/settings.h).
using SettingValues = std::map<std::string, int64_t, std::less<>>;

/// "expect repairs>0": the run fails unless that counter of RunResult::reached, or the number of
/// notes of that kind, is above `above`.
struct Expectation {
  std::string name;
  uint64_t above = 0;
};

struct Scenario {
  /// The source of the settings that are not stated.
  enum class Unstated : uint8_t {
    kDefault,      ///< They have their defaults, as in a file of format 2.
    kAsInFormat1,  ///< The seed draws those that format 1 knew. Newer ones have their defaults.
    kDrawn,        ///< The seed draws all of them.
  };

  uint64_t seed = 0;
  RunKind run = RunKind::kSurvivable;
  uint32_t brokers = 3;
  /// The number of founding brokers; the others join. 0: all are founders.
  uint32_t seeds = 0;
  uint32_t clients = 2;
  Duration length = 10_s;  ///< Until everything heals.
  uint32_t operations = 200;
  int32_t partitions = 3;
  uint32_t replicas = 3;      ///< Copies of each partition; in a liveness run one on every broker.
  uint32_t members = 0;       ///< Members of a consumer group; 0: there is none.
  Duration retention{};       ///< How long its offsets are kept; 0: for ever.
  uint32_t directories = 1;   ///< Data directories of each broker, on a disk each.
  bool other_shards = false;  ///< Brokers may start again with another number of shards.
  uint32_t metadata_snapshot =
      0;                      ///< Entries of group 0 between two snapshots of it; 0: as by default.
  bool settings = false;      ///< One quota after another is set.
  bool probes = false;        ///< The client of sim/kafka/workloads/probes.h runs.
  bool other_topics = false;  ///< And topics are made and deleted.
  bool deletes_records = false;  ///< And the first records of the topic.
  bool alters_topic =
      false;            ///< How it is stored changes: codec, times, retention, replicas in sync.
  bool bursts = false;  ///< Some of the writers send several batches at a time.
  /// Bytes that requests and answers of a broker share; 0: as by default.
  uint32_t client_memory = 0;
  bool raw_clients = false;  ///< Brokers are spoken to by hand, and by brokers of another cluster.
  /// If false, the settings of the world and of the run's end are not drawn.
  bool drawn_world = true;
  uint32_t transactions = 0;  ///< Transactional programs. With any, no offsets expire.
  bool compaction = false;    ///< Keys are set and deleted in a compacted topic.
  /// A topic keeps its records this long, until kRetain or kCompact change that; 0: there is none.
  Duration fleeting{};
  bool recreation = false;   ///< A topic with committed offsets is there for kRecreate.
  bool odd_batches = false;  ///< The client of sim/kafka/workloads/odd_batches.h runs.
  bool idle_ids = false;     ///< The client of sim/kafka/drills/idle_ids.h runs.
  bool small_links =
      false;  ///< The limits of the links between brokers are a 256th of the real ones.
  /// The bytes that a link carries in a second, with a short latency; 0: as the world has it.
  uint32_t link_rate = 0;
  uint32_t shards = 0;  ///< The shards that each broker starts with; 0: as the world has it.
  /// The seconds between two returns of leaderships to preferred replicas; 0: none returns.
  uint32_t leader_return = 0;
  /// The run stays within the promise to its end: no majority is lost after the heal.
  bool within_promise = false;
  SettingValues stated{};
  Unstated unstated = Unstated::kAsInFormat1;
  std::vector<Fault> faults{};
  std::vector<Expectation> expected{};

  bool has(FaultKind kind) const;

  /// The seed's default scenario. Most seeds draw a small one, and the others a large one
  /// (sim/kafka/themes/sizes.h).
  static Scenario from_seed(uint64_t seed);
  /// The general profile, in which anything may meet anything.
  static Scenario general(uint64_t seed);
  /// The seed's general scenario, with a consumer group.
  static Scenario with_group(uint64_t seed);
  /// This scenario with transactional programs.
  Scenario with_transactions() const;
  /// The same over a time `by` times as long: operations and faults lie that much further apart,
  /// and last as long as they did.
  Scenario stretched(uint32_t by) const;
  static constexpr uint32_t kStretchMax = 10'000;  ///< A day and more.
  /// A file's text, which states every setting that is not at its default, and back. Errors:
  /// kInvalid with the line. A line that can be run, but hardly as it was meant, adds a sentence to
  /// `warnings`.
  std::string print() const;
  static Result<Scenario> parse(std::string_view text,
                                std::vector<std::string>* warnings = nullptr);
  /// What replays it: the seed, if nothing was edited. "TF1-6", with a group that was asked for
  /// "TF1-6g", with transactions "TF1-6t", with compaction "TF1-6c", with security "TF1-6s",
  /// with queues "TF1-6q", stretched by sixty "TF1-6x60".
  std::string token() const;
  /// "taffrail sim replay TF1-6", in a build with plants with the bug that is planted now. For a
  /// run with TLS, a shell comment follows that names the release of OpenSSL.
  std::string replay_command() const;
  static Result<Scenario> from_token(std::string_view token);
};

/// The result of a run, with the counts that only a cluster of brokers has.
struct RunReport : RunResult {
  /// Leaders that came to be, over all partitions and group 0, beyond the first of each.
  uint64_t elections = 0;
  uint64_t truncations = 0;  ///< Cuts of uncommitted entries.
  /// What damage took and other replicas gave back: pieces of holes, ends of logs.
  uint64_t repairs = 0;
  uint64_t refused = 0;      ///< Brokers that, after damage, refuse to start and say why.
  uint64_t generations = 0;  ///< Generations of the group that members were told of.
  uint64_t commits = 0;      ///< Acknowledged commits of offsets.
  uint64_t expired = 0;      ///< Offsets that had had their time, on all replicas together.
  /// 1 if something is missing that a disk lied about, and nobody could have known.
  uint64_t lies = 0;
  /// 1 if the rest waits for an operator: one disk may hold less than it promised, another is gone.
  uint64_t waiting = 0;
  /// Looks of the operator that found a broker without one of its directories.
  uint64_t directories_failed = 0;
  uint64_t other_shards = 0;  ///< Starts of a broker with another number of shards than it had.
  uint64_t recoveries = 0;    ///< Starts of a broker on a directory that was not empty.
  std::map<std::string, uint64_t> faults;  ///< Kinds that took effect, with how often.
  /// Response counts of clients other than writers, readers and members.
  std::map<std::string, uint64_t> asides;
  std::vector<std::string> stops;  ///< Processes that stopped themselves, and why.
};

RunReport run_scenario(const Scenario& scenario, const RunOptions& options = {});

}  // namespace taffrail::sim
