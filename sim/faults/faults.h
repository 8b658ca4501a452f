// Faults as a list: drawn from a profile before a run, then executed as written. A failing run is
// therefore a scenario that people can read, edit, shrink and keep (the manual's "Scenario
// files"). The machines of a run are its servers, followed by its clients.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "sim/world/tape.h"

namespace taffrail::sim {

enum class FaultKind : uint8_t {
  kKill,          ///< kill -9 of nodes[0]; again after `duration`.
  kPowerCut,      ///< Power loss of nodes[0]; again after `duration`.
  kPowerCutAll,   ///< Power cut of every server at once.
  kRestartStorm,  ///< nodes[0] is killed `amount` times, `duration` apart.
  kPause,         ///< nodes[0] stands still for `duration`; its kernel does not.
  kSlowCpu,       ///< Turns of nodes[0] take `amount` times as long.
  kWipe,          ///< nodes[0] loses power and its disk; again after `duration`, empty.
  kIsolate,  ///< nodes[0] from everybody; amount 1: from the other servers, clients still reach it.
  kSplit,    ///< nodes from everybody else.
  kOneWay,   ///< Drops traffic from nodes[0] to nodes[1] only.
  kBridge,   ///< nodes[1...] and the rest see each other only through nodes[0].
  kLinkSlow,     ///< Between nodes[0] and nodes[1], `amount` times.
  kConnReset,    ///< Connections between nodes[0] and nodes[1] end.
  kHalfOpen,     ///< Those connections silently drop all traffic.
  kDiskSlow,     ///< nodes[0], `amount` times.
  kStuckSync,    ///< Syncs of nodes[0] take until `duration` is over.
  kSyncFail,     ///< The next `amount` syncs of nodes[0] fail, their pages count as clean.
  kReadError,    ///< The next `amount` reads.
  kWriteError,   ///< The next `amount` writes.
  kBadPage,      ///< Drawn pages of nodes[0] cannot be read until they are written.
  kDiskFull,     ///< `amount` bytes are left on nodes[0].
  kBitRot,       ///< `amount` bits flip within each of some pages at rest.
  kMisdirected,  ///< In the next syncs `amount` pages land elsewhere.
  kLostWrite,    ///< In the next syncs `amount` pages land nowhere.
  kClockJump,    ///< The wall clock of nodes[0] moves by `amount` ms.
  kClockDrift,   ///< The clocks of nodes[0] run `amount` ppm fast.
  kHeal,         ///< Everything that can heal does, every server runs.
  /// Only `nodes` and what is between them; amount: 0 the others heal too, 1 they lose power for
  /// good, 2 they are cut off for good.
  kHealCore,
  kTruncate,     ///< nodes[0] is killed, and starts after `duration` with one file cut short.
  kDelete,       ///< The same, with one file deleted.
  kFullStart,    ///< nodes[0] is killed and starts again, with `amount` bytes left on its disks for
                 ///< `duration`.
  kDescriptors,  ///< nodes[0] has none left for `duration`: files wait, connections fail.
  kLookups,      ///< nodes[0] finds no other machine by its name for `duration`.
  /// One fiber does not return from its next wait until `duration` is over. It is the fiber that
  /// makes the note of `when`, or else a fiber of nodes[0] that the fault draws.
  kHold,
  /// Every stream of the tape gets a new key, made with the salt `amount`. The run is unchanged
  /// until then.
  kReseed,
  kFirstOfModel,  ///< See model_fault().
};

/// A kind that a model defines, numbered from 0. The model describes it in a FaultTable, and
/// carries it out in Nemesis::on_model_fault.
constexpr FaultKind model_fault(uint8_t number) {
  return static_cast<FaultKind>(static_cast<uint8_t>(FaultKind::kFirstOfModel) + number);
}
constexpr bool is_of_model(FaultKind kind) { return kind >= FaultKind::kFirstOfModel; }

/// A word `key=value` that only one kind of fault has. Its default is the first value.
struct FaultWord {
  std::string_view key;
  std::span<const std::string_view> values;
};
inline constexpr size_t kFaultWordsMax = 4;

/// How a kind of fault is written in a scenario file.
struct FaultSyntax {
  FaultKind kind;
  std::string_view name;
  uint32_t nodes_needed = 1;
  std::span<const FaultWord> words = {};
};

/// Registers the kinds of a model. It is a constant at namespace scope, and so are its rows.
class FaultTable {
 public:
  explicit FaultTable(std::span<const FaultSyntax> rows);
};

/// The general kinds, followed by those of the model.
const std::vector<FaultSyntax>& fault_kinds();
/// "power_cut".
std::string_view fault_kind_name(FaultKind kind);
/// The least number of machines that a fault of this kind names.
uint32_t nodes_needed(FaultKind kind);

/// A step that a fault waits for, from its time `at` on: "when=raft.vote#3 delay=2ms".
///
/// The fault strikes the server that makes the note. If its kind needs one node, `nodes` limits
/// whose notes count. If it needs more, that server is the first, and `nodes` are the others.
struct Trigger {
  /// The name of a NoteKind, or the beginning of names and a star. With a star only the first note
  /// of each kind counts, so that frequent steps do not hide rare ones.
  std::string note;
  uint32_t count = 1;  ///< 1 is the first such note.
  Duration delay{};    ///< 0: the fault strikes as soon as the fiber that made the note waits.
  bool matches(std::string_view kind) const;
  bool operator==(const Trigger&) const = default;
};

struct Fault {
  uint32_t id = 0;  ///< Names its stream: taking other faults away changes nothing for this one.
  FaultKind kind = FaultKind::kKill;
  Instant at{};
  Duration duration{};            ///< 0: at once over, or, for a node that goes down, for good.
  std::vector<uint32_t> nodes{};  ///< Machines, from 0.
  int64_t amount = 0;
  std::optional<Trigger> when{};
  /// For each FaultWord of its kind, the index of the value.
  std::array<uint8_t, kFaultWordsMax> words{};

  bool operator==(const Fault&) const = default;
  /// Whether the run decides when the fault begins, so that `at` is only the earliest time.
  bool waits() const { return when.has_value() || kind == FaultKind::kHold; }
  bool heals() const { return kind == FaultKind::kHeal || kind == FaultKind::kHealCore; }
  /// Whether it is a `reseed` at time 0, which selects all random choices of the run.
  bool chooses_schedule() const { return kind == FaultKind::kReseed && at == Instant{} && !when; }
  /// "fault 7 one_way nodes=1,3 at=1500ms for=2s"; machines count from 1, as their names do.
  std::string text() const;
};

/// One line each. Errors of parse_faults: kInvalid with the line. Empty lines and "#..." are
/// skipped.
std::string print_faults(const std::vector<Fault>& faults);
Result<std::vector<Fault>> parse_faults(std::string_view text);
/// A time as scenario files have it: a whole number and ns, us, ms or s.
std::string print_time(Duration time);
std::optional<Duration> parse_time(std::string_view text);
/// Faults of the same time are ordered by id.
void sort_by_time(std::vector<Fault>& faults);

enum class RunKind : uint8_t {
  kSurvivable,  ///< No more than a minority of a log's replicas is ever damaged or wiped.
  kAny,         ///< Any number of faults, anywhere, so data may be lost.
  kLiveness,    ///< Survivable, and at `heal_at` a random majority heals and must make progress.
};
std::string_view run_kind_name(RunKind kind);

struct Profile {
  RunKind run = RunKind::kSurvivable;
  uint32_t servers = 3;
  /// Replicas of the log that has the fewest: survivable damage leaves a majority of them.
  uint32_t replicas = 3;
  uint32_t clients = 0;
  Instant from{};                      ///< No fault before.
  Instant heal_at = Instant{} + 10_s;  ///< None begins after.
  uint32_t faults_max = 20;
  bool damage = true;  ///< Disks may be damaged at all.

  /// Whether `kind` damages a disk, and therefore counts against the budget.
  static bool damages(FaultKind kind);
};

/// The faults of one run: by swarm (each kind is absent from about half of all runs), within the
/// profile's budget, sorted by time, the last one a heal. One in three begins soon after another
/// ended: what recovers is hit while it recovers.
std::vector<Fault> expand(const Profile& profile, Tape& tape);

/// The numbers from 0 to `count` - 1 in a drawn order.
std::vector<uint32_t> shuffled(Stream& draws, uint32_t count);

}  // namespace taffrail::sim
