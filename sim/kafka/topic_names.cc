#include "sim/kafka/topic_names.h"

#include "controller/controller.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

TopicNames::TopicNames(SimCluster& cluster) {
  for (uint32_t i = 0; i < cluster.broker_count(); ++i)
    if (taffrail::Node* node = cluster.node(i); node != nullptr && cluster.serving(i))
      for (const auto& [name, id] : node->context().controller().image().names())
        names_.emplace(id.text() + "-", name + "-");
  names_.emplace(kMetadataPartition.topic.text() + "-", std::string(kMetadataTopic) + "-");
}

std::string TopicNames::replace_ids(std::string text) const {
  for (const auto& [id, name] : names_)
    for (size_t at = text.find(id); at != std::string::npos; at = text.find(id, at + name.size()))
      text.replace(at, id.size(), name);
  return text;
}

void TopicNames::replace_ids(Violation& violation) const {
  violation.text = replace_ids(violation.text);
  violation.place = replace_ids(violation.place);
  for (Violation::Fact& fact : violation.facts) fact.text = replace_ids(fact.text);
}

}  // namespace taffrail::sim
