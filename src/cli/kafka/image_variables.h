// Turns the variables of Kafka's container images into properties, as their scripts do. Pure.
//
// The scripts paste values into a file, so Java's syntax applies to them. Versions before 0.5 took
// them literally, and knew fewer of Bitnami's. PropertiesSyntax::kLegacy stands for that reading,
// which their nodes keep, because directories and passwords may depend on it.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "cli/kafka/properties.h"

namespace taffrail::cli {

/// "image" or "literal" chooses the reading for any node.
inline constexpr const char* kVariablesSyntaxVariable = "TAFFRAIL_KAFKA_VARIABLES";
/// The mark in the data directory of a node that reads variables as the images do.
inline constexpr const char* kFollowsVariablesMark = "follows_image_variables";

using KafkaVariables = std::vector<std::pair<std::string, std::string>>;

/// KAFKA_LOG_DIRS and KAFKA_CFG_LOG_DIRS as log.dirs; in both, "__" stands for '_' and "___" for
/// '-'. The variables of image_table.h that act get such keys too.
KafkaProperties kafka_properties_of(const KafkaVariables& variables,
                                    PropertiesSyntax syntax = PropertiesSyntax::kJava);
/// Whether the variables were written for Bitnami's image, which has defaults of its own.
bool are_for_bitnami(const KafkaVariables& variables, PropertiesSyntax syntax);
/// The names of the variables whose meaning depends on the syntax.
std::vector<std::string> find_ambiguous_variables(const KafkaVariables& variables);

}  // namespace taffrail::cli
