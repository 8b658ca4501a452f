// The schemas that SQL decodes records with, from the registry of a command.
#pragma once

#include <string>

#include "cli/base/session.h"
#include "query/query.h"

namespace taffrail::client {
class Cluster;
}

namespace taffrail::cli {

/// `urls` are those of --registry. The registry is contacted only when a record needs it. `session`
/// and `cluster` outlive the result.
query::SchemaLookup make_schema_lookup(Session& session, client::Cluster& cluster,
                                       std::string urls);

}  // namespace taffrail::cli
