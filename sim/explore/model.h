// All that campaigns, the shrinker and explanations know of the system under test.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/violation.h"
#include "runtime/fiber.h"
#include "sim/faults/faults.h"
#include "sim/world/recording.h"
#include "sim/world/trace.h"

namespace taffrail::sim {

/// Selects the lines to show. World events are always shown, because nodes react to them.
struct TimeLineFilter {
  std::vector<uint32_t> nodes;  ///< Machines, from 1; empty: all.
  std::string about;            ///< Text that a line has, as "orders-1"; empty: any.
  Instant from{};               ///< Nothing before; world time.
};

/// How a run is observed. None of these changes what happens in it.
struct RunOptions {
  bool time_line = false;
  TimeLineFilter shown = {};                    ///< What the time line shows.
  uint64_t watch_first = 0;                     ///< The first entry of the trace to keep.
  uint64_t watch_count = 0;                     ///< The number of entries to keep.
  std::shared_ptr<StackPool> stacks = nullptr;  ///< Kept from run to run, if given.
  Recording* recording = nullptr;               ///< Receives the notes, if given.
};

/// The result of a run. Counts are exact: the same for the same scenario and code.
struct RunResult {
  std::optional<Violation> violation;  ///< The first; empty if every oracle holds.
  std::vector<std::string> waits;      ///< What each machine waits for, in a run that does not end.
  Hash128 hash;
  uint64_t events = 0;
  Duration simulated{};
  uint64_t sent = 0;  ///< Operations of clients.
  uint64_t acked = 0;
  /// How often each thing happened that a campaign has to reach, such as "elections".
  std::map<std::string, uint64_t> reached;
  /// The log of every node on one time line, the violation among it; only if asked for.
  std::string time_line;
  std::vector<Trace::Checkpoint> checkpoints;
  std::vector<Trace::Entry> watched;
};

class Trial;
using TrialPtr = std::shared_ptr<const Trial>;

/// One scenario of a model. It does not change.
class Trial {
 public:
  virtual ~Trial() = default;

  virtual uint64_t seed() const = 0;
  /// The text of its file, which Model::parse() reads.
  virtual std::string print() const = 0;
  /// The command that runs it again, if it is as its seed drew it.
  virtual std::string replay_command() const = 0;
  virtual const std::vector<Fault>& faults() const = 0;
  virtual TrialPtr with_faults(std::vector<Fault> faults) const = 0;
  /// This scenario with the simplification of that number, such as one client fewer. It is null if
  /// the number is past the last one, and prints the same text if nothing is left to simplify.
  virtual TrialPtr simpler(size_t number) const = 0;
  virtual RunResult run(const RunOptions& options) const = 0;
};

class Model {
 public:
  virtual ~Model() = default;

  virtual TrialPtr draw(uint64_t seed) const = 0;
  /// Errors: kInvalid with the line. A line that can be run, but hardly as it was meant, adds a
  /// sentence to `warnings`.
  virtual Result<TrialPtr> parse(std::string_view text,
                                 std::vector<std::string>& warnings) const = 0;
};

}  // namespace taffrail::sim
