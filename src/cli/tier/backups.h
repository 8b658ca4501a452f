// The subcommands of `taffrail backup` that concern the bucket of a running cluster.
#pragma once

#include "cli/subcommand.h"
#include "client/metadata.h"

namespace taffrail::cli {

/// `chosen` runs after parsing if one of them was typed.
void add_live_backups(Subcommand backup, const std::function<Result<>(Parsed&)>& chosen);
/// Follows a deletion. It prints nothing unless the cluster says that it uses a bucket.
Result<> note_backups_keep_records(Task& task, Out& out, client::Cluster& cluster);

}  // namespace taffrail::cli
