// What to use in place of each of Kafka's tools that this program lacks. The image has a link for
// each of them (deploy/kafka/other-tools).
#pragma once

#include <string_view>

namespace taffrail::cli {

/// A sentence without its period; empty if `tool` is included, or is none of Kafka's.
std::string_view counterpart_of(std::string_view tool);

}  // namespace taffrail::cli
