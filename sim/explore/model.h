// All that campaigns, the shrinker and explanations know of the system under test.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.h"
#include "base/violation.h"
#include "runtime/fiber.h"
#include "sim/explore/failure_class.h"
#include "sim/faults/faults.h"
#include "sim/world/recording.h"
#include "sim/world/trace.h"

namespace taffrail::sim {

class World;

/// Selects the lines to show. World events are always shown, because nodes react to them.
struct TimeLineFilter {
  std::vector<uint32_t> nodes;  ///< Machines, from 1; empty: all.
  std::string about;            ///< Text that a line has, as "orders-1"; empty: any.
  Instant from{};               ///< Nothing before; world time.
};

using Looks = std::vector<std::pair<Instant, std::function<void(World&)>>>;

/// How a run is observed. None of these changes its course.
struct RunOptions {
  bool time_line = false;
  TimeLineFilter shown = {};                    ///< What the time line shows.
  uint64_t watch_first = 0;                     ///< The first entry of the trace to keep.
  uint64_t watch_count = 0;                     ///< The number of entries to keep.
  std::shared_ptr<StackPool> stacks = nullptr;  ///< Kept from run to run, if given.
  Recording* recording = nullptr;               ///< Receives the notes, if given.
  /// The run ends as soon as a wait is overdue, which saves time if it is known to stay stuck.
  bool ends_when_overdue = false;
  Looks looks = {};  ///< For World::look_at().
};

/// The result of a run. Counts are exact: the same for the same scenario and code.
struct RunResult {
  std::optional<Violation> violation;  ///< The first; empty if every oracle holds.
  std::vector<Violation> all_violations;
  std::vector<std::string> waits;  ///< What each machine waits for, in a run that does not end.
  Hash128 hash;
  uint64_t events = 0;
  Duration simulated{};
  uint64_t sent = 0;  ///< Operations of clients.
  uint64_t acked = 0;
  /// The model's counters (Model::counters()), such as "elections". A counter at 0 may be absent.
  std::map<std::string, uint64_t> reached;
  std::vector<uint64_t> noted;  ///< How often each step was taken, by NoteKind::slot().
  /// The ids of the faults that waited for a step and struck (Nemesis::on_trigger).
  std::vector<uint32_t> struck;
  /// Further fields that `replay` prints, in this order.
  std::vector<std::pair<std::string, std::variant<int64_t, std::string>>> details;
  /// The log of every node on one time line, the violation among it; only if asked for.
  std::string time_line;
  std::vector<Trace::Checkpoint> checkpoints;
  std::vector<Trace::Entry> watched;
};

/// Makes a new world keep what `options` ask for.
void observe(World& world, const RunOptions& options);
/// Fills in what the world knows after a run: hash, events, time, notes and the trace's entries.
void read_world(World& world, RunResult& result);

class Trial;
using TrialPtr = std::shared_ptr<const Trial>;

/// One scenario of a model. It does not change.
class Trial {
 public:
  virtual ~Trial() = default;

  virtual uint64_t seed() const = 0;
  /// The text of its file, which Model::parse() reads.
  virtual std::string print() const = 0;
  /// The word from which Model::from_token() draws it again, if it is as its seed drew it.
  virtual std::string token() const { return std::to_string(seed()); }
  /// The command that runs it again, if it is as its seed drew it.
  virtual std::string replay_command() const = 0;
  virtual const std::vector<Fault>& faults() const = 0;
  virtual TrialPtr with_faults(std::vector<Fault> faults) const = 0;
  /// This scenario with other random choices, and without any claim about the course of one run.
  virtual TrialPtr with_seed(uint64_t seed) const {
    return with_schedule(static_cast<int64_t>(seed));
  }
  /// This scenario with a `reseed` at time 0. Salt 0 gives the schedule of the seed itself.
  TrialPtr with_schedule(int64_t salt) const;
  /// This scenario with the simplification of that number, such as one client fewer. It is null if
  /// the number is past the last one, and prints the same text if nothing is left to simplify.
  virtual TrialPtr simpler(size_t number) const = 0;
  virtual RunResult run(const RunOptions& options) const = 0;
};

/// A flag of `run` that changes how scenarios are drawn.
struct ModelFlag {
  std::string name;  ///< "--groups".
  std::string help;
  uint32_t max = 0;  ///< The flag takes a number from 1, its default, to this. 0: it is a switch.
  bool is_alone = false;  ///< It cannot be combined with another switch.
};
/// The flags that differ from their defaults, by name. A switch has the value 1.
using Choices = std::map<std::string, uint32_t>;

/// Something that runs have to reach, so that a campaign without failures has a meaning.
struct DeclaredCounter {
  std::string name;
  /// At least one run in so many has to raise the counter. 0: it is only reported.
  uint32_t one_in = 0;
};

class Model {
 public:
  virtual ~Model() = default;

  /// The words before `run` on the command line: the program's name first, as in "taffrail sim".
  virtual std::string command() const = 0;
  /// Names the source code exactly, as a commit does. If it is empty, only the results of one and
  /// the same program file can be merged.
  virtual std::string version() const { return ""; }
  virtual std::vector<ModelFlag> flags() const { return {}; }
  /// Every counter that a run may raise, with the rates that hold under these flags.
  virtual std::vector<DeclaredCounter> counters(const Choices&) const { return {}; }
  /// By default the names `liveness`, `livelock` and `time` are failures of liveness, and all
  /// others of safety. `signature` is as RunSummary::signature.
  virtual FailureClass class_of(std::string_view signature) const;

  virtual TrialPtr draw(uint64_t seed, const Choices& choices) const = 0;
  /// The reverse of Trial::token(). By default a token is a seed. Errors: kInvalid.
  virtual Result<TrialPtr> from_token(std::string_view token) const;
  /// Errors: kInvalid with the line. A line that can be run, but hardly as it was meant, adds a
  /// sentence to `warnings`.
  virtual Result<TrialPtr> parse(std::string_view text,
                                 std::vector<std::string>& warnings) const = 0;
};

}  // namespace taffrail::sim
