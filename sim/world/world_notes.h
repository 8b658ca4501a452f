// The notes of what the world does to a machine. Their kinds are named "world.*".
#pragma once

#include <string_view>

#include "sim/world/world.h"

namespace taffrail::sim {

/// True for the warnings, and for the losses of a power cut.
bool is_made_only_in_recordings(const NoteKind& kind);

void note_started(World& world, NodeId node, uint32_t shards);
/// The process ended. `reason` is empty if it was killed, and did not stop by itself.
void note_ended(World& world, NodeId node, std::string_view reason);
void note_paused(World& world, NodeId node, bool paused);
void note_wiped(World& world, NodeId node, uint32_t disk);
void note_disk_fault(World& world, NodeId node, const SimDisk::Hit& hit);
/// A warning or an error of the node's log. It exists only while the run is recorded.
void note_warning(World& world, NodeId node, std::string_view component, std::string_view line);

/// Cuts the power of the node's disks. A recorded run also gets a note for each file that changed.
void cut_power_of_disks(World& world, NodeId node);

}  // namespace taffrail::sim
