// Kafka's scripts for a broker's life, with which its quickstart begins: kafka-storage,
// kafka-server-start and kafka-server-stop. Unlike its other tools they talk to no cluster.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "cli/app.h"
#include "cli/node/serve.h"

namespace taffrail::cli {

using ParsedScript = std::variant<Invocation, Answer>;

/// `arguments` begin with a script's name, with or without ".sh". Nothing for another name.
std::optional<ParsedScript> parse_kafka_script(const std::vector<std::string>& arguments);

/// The node that a script means by `file`. Kafka's images generate a file from their variables, and
/// ours does not. There the name of that file stands for the node of a plain `taffrail serve`.
Serve serve_of_script(Task& task, Host& host, const std::string& file);

/// `words` are those after the name (kafka_storage.cc).
ParsedScript parse_kafka_storage(std::span<const std::string> words);

}  // namespace taffrail::cli
