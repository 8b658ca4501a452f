// Tells the user of configs that are accepted, as Kafka accepts them, but do nothing here.
#pragma once

#include <span>
#include <string>

#include "cli/command.h"

namespace taffrail::cli {

/// Writes a note for each "KEY=VALUE" of `pairs` whose key is such a config of topics or brokers.
/// Errors: as Out::note.
Result<> note_idle_configs(Task& task, Session& session, std::span<const std::string> pairs);

}  // namespace taffrail::cli
