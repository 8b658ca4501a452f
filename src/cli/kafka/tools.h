// Kafka's shell tools, without a JVM: `kafka-topics` and its like take the options that those take
// and print what those print. Called by their names (a link to this program is enough, with or
// without ".sh"), or as the first word behind `taffrail`.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cli/app.h"
#include "cli/command.h"

namespace taffrail::cli {

/// Whether `word` is the name of one of Kafka's tools, served here or not.
bool is_kafka_tool(std::string_view word);
/// `arguments` begin with the tool's name.
std::variant<Invocation, Answer> parse_kafka_tool(const std::vector<std::string>& arguments);

}  // namespace taffrail::cli
