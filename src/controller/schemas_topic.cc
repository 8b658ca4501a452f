#include "controller/schemas_topic.h"

#include "security/identity.h"

namespace taffrail {

std::optional<std::string> bad_partitions_of_schemas(std::string_view topic, int64_t count) {
  if (topic != security::kSchemasTopic || count <= 1) return std::nullopt;
  return "The topic _schemas holds the schema registry, and must have exactly one partition.";
}

std::optional<std::string> shape_schemas_topic(NewTopic& topic) {
  if (topic.name == ".schemas")
    return "The name .schemas collides with _schemas, which holds the schema registry.";
  if (topic.name != security::kSchemasTopic) return std::nullopt;
  if (topic.assignments.empty() && topic.partition_count == -1) topic.partition_count = 1;
  if (topic.configs.emplace("cleanup.policy", "compact").first->second.contains("delete"))
    return "The topic _schemas holds the schema registry, and must have cleanup.policy=compact.";
  return bad_partitions_of_schemas(topic.name, topic.assignments.empty()
                                                   ? topic.partition_count
                                                   : std::ssize(topic.assignments));
}

}  // namespace taffrail
