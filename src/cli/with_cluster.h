// What the subcommands that connect to a cluster share.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "cli/command.h"
#include "client/metadata.h"

namespace taffrail::cli {

/// Runs `body` with a client of the cluster that -b or --command-config names, and closes the
/// client afterwards. `deadline` is --timeout from now.
Result<ExitCode> with_cluster(
    Task& task, Session& session,
    const std::function<Result<ExitCode>(client::Cluster&, Instant deadline)>& body);
/// If `outcome` says that the cluster is unavailable, suggests the next step that fits how far
/// `cluster` got with its brokers.
void suggest_next_step(Out& out, const client::Cluster& cluster, const Result<ExitCode>& outcome);
/// Reads "h1:p1,h2:p2". Errors: kInvalid.
Result<std::vector<Endpoint>> parse_endpoints(std::string_view text);
/// Prints the first column of `table`, one name on each line.
Result<ExitCode> list_names(Task& task, Session& session, const Table& table);
/// The brokers as a cell of a table.
std::vector<int64_t> ids_of(const std::vector<BrokerId>& brokers);

}  // namespace taffrail::cli
