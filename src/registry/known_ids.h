// Reads `_schemas` inside a node, for the topics that validate their records. It keeps only the ids
// of the subjects TOPIC-key and TOPIC-value, and never parses a schema.
#pragma once

#include <functional>
#include <memory>

#include "record/subject_ids.h"
#include "security/gateway_login.h"

namespace taffrail {
class Runtime;
}

namespace taffrail::registry {

/// For Node::set_schema_source(). `access` says how the node reaches its cluster as a client; it is
/// called for each login. The ids of softly deleted versions count, because consumers can still
/// look them up.
std::unique_ptr<SubjectIdsReader> open_known_ids(Runtime& runtime,
                                                 std::function<security::GatewayAccess()> access);

}  // namespace taffrail::registry
