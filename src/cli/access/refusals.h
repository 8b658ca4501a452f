// Most responses report a refusal only by a code. A command therefore states the rights that it
// needs, and names them when it is refused.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cli/base/session.h"
#include "client/metadata.h"
#include "security/acl.h"

namespace taffrail::cli {

struct Need {
  security::Operation operation;
  security::ResourceType type;
  std::string name;
  bool is_prefix = false;  ///< The right is needed on every name that begins with `name`.
  auto operator<=>(const Need&) const = default;
};
using Needs = std::vector<Need>;

Needs needs_on_topics(security::Operation operation, const std::vector<std::string>& topics);
Needs needs_on_groups(security::Operation operation, const std::vector<std::string>& groups);
Needs needs_on_txn(security::Operation operation, const std::string& id);
Needs needs_on_cluster(security::Operation operation);
/// The rights that AccessAdmin::check_that_all_is_visible() asks for.
Needs needs_to_see_all();
Needs operator+(Needs first, const Needs& second);

/// The type of resource on which a right was missing; nothing for any other error.
std::optional<security::ResourceType> refused_resource(const Error& error);

/// As with_cluster() of cli/with_cluster.h. If a broker refuses `body` a right, the next step names
/// the unmet `needs` on that type of resource, with the commands that grant them. `body` may add to
/// them.
Result<ExitCode> with_cluster(
    Task& task, Session& session, const Needs& needs,
    const std::function<Result<ExitCode>(client::Cluster&, Instant deadline)>& body);

/// For a command that draws a conclusion from the lists of all brokers and topics. Errors: kRefused
/// if the brokers hide some of them from this client. Other failures are left to the command.
Result<> refuse_partial_view(Task& task, client::Cluster& cluster);

}  // namespace taffrail::cli
