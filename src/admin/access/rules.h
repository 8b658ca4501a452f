// The requests to brokers with which the command line and the console explain and change rules.
// The returned checks refer to `cluster`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/access/effects.h"
#include "admin/access/every_broker.h"

namespace taffrail::admin {

/// `rules`, with the settings of the first broker that is alive, which stand for those of all.
AccessState access_state(Task& task, client::Cluster& cluster,
                         const std::vector<RegisteredBroker>& brokers,
                         const std::vector<security::Rule>& rules);

/// A rule for a mistyped name would have no effect. Users may also come from files, certificates
/// and tokens, which cannot be listed, so this is only a note, and only where users are stored.
std::optional<std::string> note_on_unknown_user(Task& task, client::Cluster& cluster,
                                                const std::string& principal);

/// A broker has all of `rules`, which are sorted, not empty, and of one principal.
AwaitedChange rules_are_added(client::Cluster& cluster, std::vector<security::Rule> rules);
/// A broker has no rule that `filters` select. They are not empty, and name one principal.
AwaitedChange rules_are_removed(client::Cluster& cluster,
                                std::vector<security::RuleFilter> filters);

}  // namespace taffrail::admin
