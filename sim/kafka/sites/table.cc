#include "sim/kafka/sites/table.h"

#include <algorithm>

#include "sim/kafka/mirror/trials.h"
#include "sim/kafka/tier/backing_up.h"

namespace taffrail::sim::sites {
namespace {

template <class Steps>
Steps steps_of(Result<> (Steps::*)());

template <auto kMember>
Result<> call(Procedure& procedure) {
  decltype(steps_of(kMember)) steps(procedure);
  return (steps.*kMember)();
}

using enum Needs;
using enum Part;
constexpr FaultKind kM = KafkaFault::kMirror;
constexpr FaultKind kT = KafkaFault::kTier;
// The amount of a trial is a sum of three switches.
constexpr std::string_view kOfTrials = "01012345";

constexpr Row kProcedures[] = {
    {kM, "trim", call<&Procedure::trim>, kMirrors, 0, kChore, 6},
    {kT, "trim", call<&Procedure::trim>, kNothing, 0, kChore, 6, "012"},
    {kM, "grow", call<&Procedure::grow>, kFollower, 0, kChore, 2},
    {kT, "grow", call<&Procedure::grow>, kNothing, 0, kChore, 2, "012"},
    {kM, "create", call<&Procedure::add_topic>, kFollower, 0, kChore, 3},
    {kM, "recreate", call<&Procedure::recreate>, kFollower, kRoles, kChore, 2, "001"},
    {kT, "recreate", call<&Procedure::recreate>, kNothing, kRoles, kChore, 2, "012"},
    {kT, "retain", call<&Procedure::retain>, kNothing, 0, kChore, 3, "01", 1'200},
    {kM, "move", call<&Procedure::move>, kFollower, 0, kNone, 0},
    {kT, "move", call<&Procedure::move>, kNothing, 0, kNone, 0, "01"},
    {kT, "crowd", call<&Procedure::crowd>, kNothing, 0, kChore, 2, "0", 1'200, true},

    {kM, "rewind", call<&Procedure::copy_and_rewind>, kFollower, kEverything, kLoss, 8, "01223",
     800, true},
    {kT, "copy_disks", call<&Procedure::copy_disks>, kNothing, kEverything, kNone, 0},
    {kT, "rewind", call<&Procedure::rewind>, kNothing, kEverything, kLoss, 4, "0", 2'000, true},
    {kM, "unclean", call<&Procedure::lose_end>, kFollower, kEverything, kNone, 0, "0", 0, true},
    {kT, "unclean", call<&Procedure::lose_end>, kNothing, kEverything, kNone, 0, "01", 0, true},
    {kT, "lose_log", call<&BackingUp::lose_log>, kBackups, kEverything, kLoss, 8, "01122", 0, true},
    {kM, "abandon", call<&Mirroring::abandon>, kFollower, kEverything, kNone, 0, "0", 0, true},

    {kM, "add", call<&Mirroring::add>, kMirrors, kRoles, kNone, 0},
    {kM, "pause", call<&Mirroring::pause>, kFollower, 0, kChore, 5, "001", 1'500},
    {kM, "uncompact", call<&Mirroring::uncompact>, kFollower, 0, kChore, 2},
    {kM, "access", call<&Mirroring::administer>, kFollower, kRoles, kNone, 0, "2334"},
    {kM, "queue", call<&Mirroring::set_queue>, kFollower, kRoles, kChore, 2},
    {kM, "move_group", call<&Mirroring::move_group>, kFollower, 0, kChore, 2},
    {kM, "stray", call<&Mirroring::stray>, kFollower, 0, kChore, 2},
    {kM, "misdirect", call<&Mirroring::misdirect>, kFollower, kFiles, kChore, 2, "0", 1'500, true},
    {kM, "demote", call<&Mirroring::demote>, kLogins, kFiles | kRoles, kEvent, 8, "0", 2'000, true},
    {kM, "tier", call<&Mirroring::tier>, kStore, 0, kChore, 3, "011"},
    {kM, "untier", call<&Mirroring::untier>, kStore, 0, kChore, 4, "011"},
    {kM, "switch", call<&Mirroring::switch_over>, kFollower, kRoles, kTurn, 16, "0", 1'000},
    {kM, "cancel", call<&Mirroring::cancel>, kFollower, kRoles, kTurn, 12, "0", 1'000},
    {kM, "promote", call<&Mirroring::migrate>, kFollower, kRoles, kTurn, 6, "01", 1'000},
    {kM, "force", call<&Mirroring::force>, kFollower, kRoles, kTurn, 18, "0112", 1'200, true},
    {kM, "rejoin", call<&Mirroring::rejoin>, kMirrors, kRoles, kNone, 0},
    {kM, "take_name", call<&Mirroring::take_name>, kFollower, kRoles, kChore, 3},

    {kM, "tombstone", call<&Trial::miss_tombstone>, kFollower, 0, kEvent, 5, kOfTrials},
    {kM, "marker", call<&Trial::miss_marker>, kFollower, kRoles, kEvent, 3, "01234545"},
    {kM, "jobs", call<&Trial::keep_jobs>, kFollower, 0, kEvent, 5, kOfTrials},
    {kM, "consumers", call<&Trial::use_groups>, kFollower, 0, kEvent, 7, kOfTrials},
    {kM, "mistakes", call<&Trial::make_mistakes>, kFollower, 0, kEvent, 5, kOfTrials},
    {kM, "rights", call<&Trial::grant_rights>, kLogins, kRoles, kEvent, 8, kOfTrials},
    {kM, "undelete", call<&Trial::undelete>, kFollower, 0, kEvent, 3},
    {kM, "cold", call<&Trial::cross_cold_gaps>, kStore, 0, kEvent, 4, "01"},
    {kM, "expired", call<&Trial::keep_expired>, kFollower, kRoles, kEvent, 2, kOfTrials},
    {kM, "leftover", call<&Trial::leave_behind>, kFollower, 0, kEvent, 12, "01234"},
    {kM, "late_pause", call<&Trial::pause_late>, kFollower, kRoles, kEvent, 2, kOfTrials},

    {kT, "backup", call<&BackingUp::make>, kBackups, 0, kChore, 6, "012"},
    {kT, "remove", call<&BackingUp::remove_drawn>, kBackups, 0, kChore, 2},
    {kT, "restore", call<&BackingUp::restore>, kBackups, kKept, kEvent, 14, "1222"},
    {kT, "cancel", call<&BackingUp::cancel_restore>, kBackups, kKept, kEvent, 4, "0", 100},
    {kT, "disable", call<&BackingUp::disable>, kBackups, 0, kChore, 2, "012", 1'200},
    {kT, "freeze", call<&BackingUp::freeze>, kBackups, 0, kChore, 2, "0", 1'200},
    {kT, "exclude", call<&BackingUp::exclude>, kBackups, 0, kChore, 2, "012", 1'200},
    {kT, "inspect", call<&BackingUp::inspect>, kBackups, 0, kChore, 2},
    {kT, "mistakes", call<&BackingUp::make_mistakes>, kBackups, kRoles, kChore, 2},
    {kT, "damage", call<&BackingUp::damage>, kBackups, kObjects, kChore, 4, "012", 1'200, true},
    {kT, "misdirect", call<&BackingUp::misdirect>, kBackups, kObjects, kChore, 2, "012", 1'200,
     true},
    {kT, "lose_object", call<&BackingUp::lose_object>, kBackups, kKept | kObjects, kChore, 4,
     "0112"},
    {kT, "leave", call<&BackingUp::leave>, kBackups, kEverything, kEvent, 4, "011", 1'200},
};

std::span<const std::string_view> words_of(FaultKind kind) {
  return std::ranges::find(fault_kinds(), kind, &FaultSyntax::kind)->words.front().values;
}

}  // namespace

std::span<const Row> rows() { return kProcedures; }

const Row& row_of(FaultKind kind, std::string_view what) {
  const auto* row = std::ranges::find_if(
      kProcedures, [&](const Row& one) { return one.kind == kind && one.what == what; });
  CHECK(row != std::end(kProcedures), "each step that a file can name has a row");
  return *row;
}

const Row& row_of(const Fault& step) {
  return row_of(step.kind, words_of(step.kind)[step.words[0]]);
}

uint8_t word_of(const Row& row) {
  const std::span<const std::string_view> words = words_of(row.kind);
  return static_cast<uint8_t>(std::ranges::find(words, row.what) - words.begin());
}

}  // namespace taffrail::sim::sites
