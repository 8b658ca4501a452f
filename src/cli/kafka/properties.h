// The properties of a broker, from a server.properties or from variables (image_variables.h). Each
// value remembers where it was written. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cli/kafka/java_properties.h"

namespace taffrail::cli {

struct KafkaValue {
  std::string text;           ///< Trimmed, as Kafka trims every value.
  std::string origin;         ///< "server.properties:3", or the name of a variable.
  std::string flaw = {};      ///< Why the text is not the value that was meant; empty if it is.
  bool is_reference = false;  ///< The text came from a config provider.
};
/// By Kafka's names: "log.dirs".
using KafkaProperties = std::map<std::string, KafkaValue, std::less<>>;

/// `name` stands in origins. Errors: as parse_java_properties.
Result<KafkaProperties> parse_kafka_properties(std::string_view text, std::string_view name,
                                               PropertiesSyntax syntax = PropertiesSyntax::kJava);

/// If `listeners` is unset, binds the advertised ones on all addresses, as container start scripts
/// do. Kafka itself does not.
void listen_where_advertised(KafkaProperties& properties);

/// The value of `key`, or `otherwise` if it is absent or empty. A compose file passes an unset
/// variable on as an empty one.
std::string text_of_property(const KafkaProperties& properties, std::string_view key,
                             std::string otherwise = {});
/// The elements of a list that are not empty.
std::vector<std::string> kafka_list(std::string_view list);

}  // namespace taffrail::cli
