// taffrail txn ls | show | hanging | abort.
#pragma once

#include <optional>
#include <string>

#include "cli/command.h"

namespace taffrail::cli {

struct TxnListing {
  bool only_open = false;
  bool names = false;  ///< Nothing but ids, one a line.
};
Result<ExitCode> txn_ls(Task& task, Session& session, const TxnListing& options);
Result<ExitCode> txn_show(Task& task, Session& session, const std::string& id);
/// kUnhealthy if a transaction hangs.
Result<ExitCode> txn_hanging(Task& task, Session& session);

struct TxnAbort {
  std::string id;
  std::optional<int64_t> producer;  ///< Instead of an id: this producer's hanging transactions.
};
/// Errors: kNotFound if there is nothing to abort; kInvalid if it is being committed.
Result<ExitCode> txn_abort(Task& task, Session& session, const TxnAbort& options);

}  // namespace taffrail::cli
