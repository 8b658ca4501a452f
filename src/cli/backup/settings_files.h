// The part of a restore that concerns a node's file, its keys and its secrets.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "cli/backup/archive.h"
#include "cli/command.h"

namespace taffrail::cli {

/// Old and new hosts, or addresses.
using Moves = std::vector<std::pair<std::string, std::string>>;
/// Reads "OLD=NEW". Errors: kInvalid, also if applying the moves twice would differ from once.
Result<Moves> parse_moves(const std::vector<std::string>& words);
/// Replaces whole names only, so that 10.0.0.1 is not found in 10.0.0.12.
std::string with_moves(std::string_view text, const Moves& moves);

struct SettingsFiles {
  Session& session;
  std::string node_file;  ///< Empty for a node that is configured without a file.
  std::string owner;      ///< For new files; see posix::give_to().
  Moves moves;
  std::string authority;  ///< The directory of `taffrail secure init`, or empty.

  /// Writes those of the backup's files that are missing, and reports those that differ.
  Result<> add_missing(Task& task, const Archive& archive) const;
  /// Applies the moves, and issues the certificate. Errors: kInvalid, before anything is written,
  /// if a move names no address, an address has no move, or clients would refuse the node.
  Result<> adapt(Task& task, const NodePlan& plan) const;
  /// Writes a file for its owner alone, and says so.
  Result<> write(Task& task, const std::string& path, std::string_view text) const;
};

}  // namespace taffrail::cli
