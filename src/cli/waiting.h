// Tells the user what a command is waiting for, so that the terminal is not silent.
#pragma once

#include <string>

#include "cli/command.h"
#include "client/metadata.h"

namespace taffrail::cli {

/// Why nothing can be written to or read from a partition now: "t-2 has no leader: 1 of its 3
/// replicas is alive". Empty if it has a leader. Asks nobody: as `cluster` heard last.
std::string why_silent(const client::Cluster& cluster, const client::TopicPartition& at);

/// Runs `body` in a fiber of its own and waits for its end, even where `task` was asked to stop:
/// for last words after Ctrl-C.
void to_the_end(Task& task, Runtime& runtime, const std::function<void(Task&)>& body);

}  // namespace taffrail::cli
