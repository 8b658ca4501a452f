// Journals as files: where they are kept, and what `sim replay` and `sim explain` show of them.
#pragma once

#include <memory>
#include <string>

#include "cli/sim/journals.h"

namespace taffrail::cli::outside {

inline constexpr const char* kJournalDirectory = "taffrail-runs";

/// Takes a path of the command line. Errors: as Disk::open(); kInvalid for a pipe or a device.
Result<std::unique_ptr<File>> open_regular_file(Task& task, Session& session,
                                                const std::string& path, OpenMode mode);

/// A directory of numbered journals, which several commands may share. It is made on demand.
class JournalStore {
 public:
  JournalStore(Host& host, std::string directory) : host_(host), directory_(std::move(directory)) {}

  /// Copies `file` under the next free number, for its owner only, and returns the new path.
  Result<std::string> keep(Task& task, const std::string& file);

 private:
  Host& host_;
  const std::string directory_;
};

class JournalReplays final : public Journals {
 public:
  /// `model` names the build, and outlives this.
  explicit JournalReplays(const sim::Model& model) : model_(model) {}

  bool is_journal(Task& task, Session& session, const std::string& what) const override;
  Result<ExitCode> show(Task& task, Session& session, const std::string& file,
                        const JournalView& view) const override;

 private:
  const sim::Model& model_;
};

}  // namespace taffrail::cli::outside
