// Stops a new node that would wait forever, because its seeds ask for a secret and it has none.
#pragma once

#include "cli/command.h"
#include "node/node.h"
#include "security/credentials.h"

namespace taffrail::cli {

/// As Node::start(). A node that was given a secret goes on waiting, because the mistake may be the
/// seed's, or be mended in a file. Errors: also kInvalid, with the setting to add.
Result<> start_unless_secret_is_missing(Task& task, Session& session, const NodePlan& plan,
                                        const security::CredentialsPtr& credentials, Node& node);

}  // namespace taffrail::cli
