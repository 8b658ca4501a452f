// The notes of faults whose effect the world does not note by itself (sim/world/world_notes.h).
#pragma once

#include <span>
#include <string_view>

#include "sim/faults/faults.h"
#include "sim/world/world.h"

namespace taffrail::sim {

/// `machines` are those that the fault's nodes count. Both notes have the value "fault", its id.
void note_fault(World& world, std::span<const NodeId> machines, const Fault& fault);
/// Notes a fault in the caller's words. The subject of `sentence` is `node`, or else the world.
void note_fault(World& world, std::optional<NodeId> node, const Fault& fault,
                std::string_view sentence);
void note_fault_end(World& world, std::span<const NodeId> machines, const Fault& fault);

/// A fault of one link. The sentence is `what` and the name of `other`: "cannot connect to n2".
void note_link(World& world, NodeId node, NodeId other, std::string_view what);
void note_link_mended(World& world, NodeId node, NodeId other);

}  // namespace taffrail::sim
