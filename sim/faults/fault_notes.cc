#include "sim/faults/fault_notes.h"

#include <algorithm>
#include <string>

#include "base/text/strings.h"

namespace taffrail::sim {
namespace {

const NoteKind kNoteFault("world.fault");
const NoteKind kNoteFaultEnd("world.fault_end");
const NoteKind kNoteHeal("world.heal");

// A kill, a pause or a harmed file has a note of its own at the moment when it takes effect.
bool is_noted_by_effect(FaultKind kind) {
  using enum FaultKind;
  constexpr FaultKind kKinds[] = {kKill,   kPowerCut,    kPowerCutAll, kRestartStorm, kPause,
                                  kWipe,   kSyncFail,    kReadError,   kWriteError,   kBadPage,
                                  kBitRot, kMisdirected, kLostWrite,   kTruncate,     kDelete,
                                  kHold,   kReseed};
  return std::ranges::count(kKinds, kind) > 0;
}

std::string names_from(World& world, std::span<const NodeId> machines, const Fault& fault,
                       size_t first) {
  std::string names;
  for (size_t i = first; i < fault.nodes.size(); ++i)
    append_item(names, world.name(machines[fault.nodes[i]]));
  return names;
}

// The subject of the sentence is the fault's first machine. Empty: the kind has no such sentence.
std::string effect_on_machine(const Fault& fault, const std::string& others) {
  switch (fault.kind) {
    case FaultKind::kSlowCpu:
      return fmt::format("runs {} times slower", fault.amount);
    case FaultKind::kIsolate:
      return fault.amount == 1 ? "is cut off from the other servers"
                               : "is cut off from all machines";
    case FaultKind::kOneWay:
      return fmt::format("cannot send to {}", others);
    case FaultKind::kBridge:
      return fmt::format("is the only link between {} and the other machines", others);
    case FaultKind::kLinkSlow:
      return fmt::format("has a link to {} that is {} times slower", others, fault.amount);
    case FaultKind::kConnReset:
      return fmt::format("has its connections with {} reset", others);
    case FaultKind::kHalfOpen:
      return fmt::format("has connections with {} that silently drop everything", others);
    case FaultKind::kDiskSlow:
      return fmt::format("has a disk that is {} times slower", fault.amount);
    case FaultKind::kStuckSync:
      return "has a disk whose syncs hang";
    case FaultKind::kDiskFull:
    case FaultKind::kFullStart:
      return fmt::format("has only {} bytes of disk space left", fault.amount);
    case FaultKind::kClockJump:
      return fmt::format("has its wall clock jump by {} ms", fault.amount);
    case FaultKind::kClockDrift:
      return fmt::format("has clocks that drift by {} ppm", fault.amount);
    case FaultKind::kDescriptors:
      return "has no file descriptors left";
    case FaultKind::kLookups:
      return "cannot resolve names";
    default:
      return {};
  }
}

std::string effect_on_world(const Fault& fault, const std::string& all) {
  switch (fault.kind) {
    case FaultKind::kSplit:
      return fmt::format("cuts {} off from the other machines", all);
    case FaultKind::kHeal:
      return "ends all faults";
    case FaultKind::kHealCore:
      return fmt::format("ends all faults of {}; the others {}", all,
                         fault.amount == 1   ? "lose power for good"
                         : fault.amount == 2 ? "are cut off for good"
                                             : "heal too");
    default:
      return "carries out " + fault.text();
  }
}

void note_effect(World& world, const NoteKind& kind, std::span<const NodeId> machines,
                 const Fault& fault) {
  if (is_noted_by_effect(fault.kind)) return;
  const bool on_machine = !fault.nodes.empty() && !effect_on_machine(fault, {}).empty();
  world.note(
      kind, on_machine ? std::optional(machines[fault.nodes[0]]) : std::nullopt, [&](Note& note) {
        if (&kind == &kNoteFaultEnd) {
          note.says("is free of fault {} ({}) again", fault.id, fault_kind_name(fault.kind));
        } else {
          note.text = on_machine ? effect_on_machine(fault, names_from(world, machines, fault, 1))
                                 : effect_on_world(fault, names_from(world, machines, fault, 0));
          if (fault.duration > Duration{} && !note.text.ends_with(fault.text()))
            note.text += fmt::format(" for {} ms", fault.duration.ms());
        }
        note.value("fault", fault.id).value("duration_ms", fault.duration.ms());
        for (const uint32_t node : fault.nodes)
          note.about(machine_subject(world.name(machines[node])));
      });
}

}  // namespace

void note_fault(World& world, std::span<const NodeId> machines, const Fault& fault) {
  note_effect(world, fault.heals() ? kNoteHeal : kNoteFault, machines, fault);
}

void note_fault(World& world, std::optional<NodeId> node, const Fault& fault,
                std::string_view sentence) {
  world.note(kNoteFault, node, [&](Note& note) {
    note.says("{}", sentence).value("fault", fault.id).value("duration_ms", fault.duration.ms());
    if (node) note.about(machine_subject(world.name(*node)));
  });
}

void note_fault_end(World& world, std::span<const NodeId> machines, const Fault& fault) {
  note_effect(world, kNoteFaultEnd, machines, fault);
}

void note_link(World& world, NodeId node, NodeId other, std::string_view what) {
  world.note(kNoteFault, node, [&](Note& note) {
    note.says("{} {}", what, world.name(other)).about(machine_subject(world.name(other)));
  });
}

void note_link_mended(World& world, NodeId node, NodeId other) {
  world.note(kNoteFaultEnd, node, [&](Note& note) {
    note.says("reaches {} again", world.name(other)).about(machine_subject(world.name(other)));
  });
}

}  // namespace taffrail::sim
