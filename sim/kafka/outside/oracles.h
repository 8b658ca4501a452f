// The brokers' own oracles in a run with real clients, and the committed logs that they collect.
#pragma once

#include <set>

#include "sim/kafka/audit/audit.h"
#include "sim/kafka/checkers/white_box.h"
#include "sim/kafka/outside/story.h"

namespace taffrail::sim::outside {

class Oracles {
 public:
  Oracles(SimCluster& cluster, const NodeConfig& config);

  /// The audit has no model of some requests, so it omits the rules that they would upset.
  void see_request(protocol::ApiKey key);
  void see_http(std::string_view bytes);
  /// The brokers' timers may be late until end_stall() is called with the result.
  size_t begin_stall();
  void end_stall(size_t stall);

  /// Judges the run so far, and frees what was collected. Call it outside fibers.
  void stop();
  bool is_checking() const { return audit_ != nullptr; }
  /// Sentences about omitted rules.
  std::vector<std::string> remarks() const;

  // The rest gives nothing after stop().

  std::vector<const Ledger*> logs_of(std::string_view topic);
  /// The offsets that are committed now, by group.
  std::map<std::string, OffsetMap> committed_offsets();
  uint64_t committed_records(std::string_view topic);
  bool has_open_transaction();

 private:
  void look();
  void report(std::optional<Violation> violation);

  SimCluster& cluster_;
  std::vector<Fault> stalls_;
  std::unique_ptr<WhiteBox> inside_;
  std::unique_ptr<Audit> audit_;
  std::set<std::string> upsets_groups_;  ///< The names of such requests.
  bool upsets_transactions_ = false;
};

}  // namespace taffrail::sim::outside
