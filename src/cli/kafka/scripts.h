// Kafka's scripts for a broker's life, with which its quickstart begins: kafka-storage,
// kafka-server-start and kafka-server-stop. Unlike its other tools they talk to no cluster.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "cli/app.h"

namespace taffrail::cli {

using ParsedScript = std::variant<Invocation, Answer>;

/// `arguments` begin with a script's name, with or without ".sh". Nothing for another name.
std::optional<ParsedScript> parse_kafka_script(const std::vector<std::string>& arguments);

/// `words` are those after the name (kafka_storage.cc).
ParsedScript parse_kafka_storage(std::span<const std::string> words);

}  // namespace taffrail::cli
