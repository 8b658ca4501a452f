// Keeps a node from silently losing its protection or its configuration. Each data directory lists
// the safeguards of its last start, and a start that lacks one of them needs the operator's
// consent. docs/internals/formats.md has the file.
#pragma once

#include <set>
#include <string>

#include "cli/command.h"

namespace taffrail::cli {

inline constexpr const char* kSafeguardsFile = "node.safeguards";
/// It lists the safeguards that a start may drop.
inline constexpr const char* kDropSafeguardsVariable = "TAFFRAIL_DROP_SAFEGUARDS";

/// `reads_kafka_file`, `reads_kafka_variables`: whether these are sources of the plan.
std::set<std::string> safeguards_of(const NodePlan& plan, bool reads_kafka_file,
                                    bool reads_kafka_variables);
/// Writes nothing. Errors: kInvalid, with the remedy.
Result<> check_safeguards(Task& task, Host& host, const NodePlan& plan);
/// Durably replaces the list in `directory`, which exists. Errors: kIo, kNoSpace.
Result<> save_safeguards(Task& task, Host& host, const NodePlan& plan,
                         const std::string& directory);

}  // namespace taffrail::cli
