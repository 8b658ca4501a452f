// Goal: no broker property of Kafka is dropped in silence. Method: each one that Kafka 4.4 defines
// is given to a node alone, and must change the node, be named in a note, or be refused.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "api/broker_properties.h"
#include "cli/kafka/settings.h"
#include "cli/node/node_file.h"
#include "support/tree_paths.h"

namespace taffrail::cli {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

struct DefinedProperty {
  std::string name;
  std::string type;
  std::string standard;
};

std::vector<DefinedProperty> defined_properties() {
  std::ifstream file(tests::source_dir() + "/tests/cli/golden/kafka_broker_properties.txt");
  std::vector<DefinedProperty> all;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    DefinedProperty& one = all.emplace_back();
    std::istringstream(line) >> one.name >> one.type >> one.standard;
  }
  EXPECT_EQ(all.size(), 379u);
  return all;
}

/// A valid value that is neither Kafka's default nor ours.
std::string other_value_of(const DefinedProperty& property) {
  const std::map<std::string, std::string> special{
      {"compression.type", "zstd"},
      {"group.consumer.migration.policy", "disabled"},
      {"group.coordinator.rebalance.protocols", "classic"},
      {"group.share.max.partition.max.record.locks", "7000"},
      {"group.share.max.record.lock.duration.ms", "70000"},
      {"group.share.min.delivery.count.limit", "3"},
      {"group.share.min.partition.max.record.locks", "700"},
      {"log.cleaner.dedupe.buffer.size", "2000000"},
      {"leader.imbalance.check.interval.seconds", "70"},
      {"log.cleanup.policy", "compact"},
      {"log.message.timestamp.type", "LogAppendTime"},
      {"max.connections.per.ip.overrides", "192.0.2.1:7"},
      {"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"}};
  if (special.contains(property.name)) return special.at(property.name);
  if (property.type == "boolean") return property.standard == "true" ? "false" : "true";
  if (property.type == "double") return "0.25";
  if (property.type != "int" && property.type != "long" && property.type != "short") return "other";
  if (property.name.ends_with(".bytes") && property.name != "offset.metadata.max.bytes")
    return "2000000";
  return property.name.ends_with(".ms") ? "7000" : "7";
}

KafkaSettings tuned_by(const std::string& name, const std::string& value) {
  const auto settings = tuning_of_kafka({{name, {value, "f:1"}}});
  EXPECT_TRUE(settings) << name << ": " << settings.error().text();
  return settings.value_or(KafkaSettings());
}

NodeConfig node_with(const KafkaSettings& settings) {
  NodeConfig node =
      parse_node_file(example_node_file(), "", {}, nullptr, settings.settings).value();
  node.static_configs = settings.static_configs;
  return node;
}

TEST(KafkaBrokerProperties, EachActsOrIsNamedOrIsRefused) {
  for (const DefinedProperty& property : defined_properties()) {
    SCOPED_TRACE(property.name);
    const KafkaSettings settings = tuned_by(property.name, other_value_of(property));
    const auto names_it = testing::ElementsAre(HasSubstr(property.name));
    switch (classify_broker_property(property.name)) {
      case PropertyClass::kPlaces:  // kafka_properties_test.cc tries these together.
        break;
      case PropertyClass::kActs:
        EXPECT_FALSE(node_with(settings) == node_with({}));
        EXPECT_THAT(settings.notes, IsEmpty());
        EXPECT_THAT(settings.objections, IsEmpty());
        break;
      case PropertyClass::kSecures:  // Nothing uses it here; security_sim.cc has listeners.
        EXPECT_THAT(settings.objections.empty() ? settings.notes : settings.objections, names_it);
        break;
      case PropertyClass::kRefused:
        EXPECT_THAT(settings.objections, names_it);
        break;
      case PropertyClass::kTuning:
        EXPECT_THAT(settings.notes, names_it);
        EXPECT_THAT(settings.objections, IsEmpty());
        break;
      case PropertyClass::kUnknown:
        ADD_FAILURE() << "it is not classified";
    }
  }
}

TEST(KafkaBrokerProperties, KafkasDefaultsAreAccepted) {
  for (const DefinedProperty& property : defined_properties())
    EXPECT_THAT(tuned_by(property.name, property.standard).objections, IsEmpty()) << property.name;
}

TEST(KafkaBrokerProperties, AValueOfTheWrongTypeIsRefusedWhereItWouldAct) {
  for (const DefinedProperty& property : defined_properties()) {
    if (classify_broker_property(property.name) != PropertyClass::kActs ||
        property.name == "broker.rack" || property.name.ends_with(".prefix"))
      continue;
    EXPECT_THAT(tuned_by(property.name, "7d").objections,
                testing::ElementsAre(testing::StartsWith("f:1: " + property.name + ": ")));
  }
}

TEST(KafkaBrokerProperties, WhatProtectsDataIsNeverTakenForTuning) {
  for (const char* name : {"delete.topic.enable", "log.cleaner.backoff.ms", "min.insync.replicas",
                           "transaction.state.log.min.isr"})
    EXPECT_EQ(classify_broker_property(name), PropertyClass::kActs) << name;
  for (const char* name : {"create.topic.policy.class.name", "remote.log.storage.system.enable",
                           "listener.name.a.max.connections"})
    EXPECT_EQ(classify_broker_property(name), PropertyClass::kRefused) << name;
}

}  // namespace
}  // namespace taffrail::cli
