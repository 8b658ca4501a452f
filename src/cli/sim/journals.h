// Lets `replay` and `explain` take the journal of a run with real clients in place of a scenario.
#pragma once

#include <string>

#include "cli/base/session.h"
#include "cli/sim/moments.h"
#include "sim/explore/model.h"

namespace taffrail::cli {

inline constexpr const char* kScenarioOrJournalHelp =
    "A seed, the token that a failure printed, a scenario file, or a journal";

/// What `replay` or `explain` is asked to show of a journal.
struct JournalView {
  enum class Kind : uint8_t { kResult, kTimeLine, kExplanation, kNotesAsJson, kDescription };
  Kind kind = Kind::kResult;
  sim::TimeLineFilter shown = {};
  std::string html = {};  ///< The file for the page. Empty: none.
  const Moments* moments = nullptr;
};

class Journals {
 public:
  virtual ~Journals() = default;
  /// Whether the argument SCENARIO names a file that is meant as a journal. It consumes no pipe.
  virtual bool is_journal(Task& task, Session& session, const std::string& what) const = 0;
  /// Replays the file in this process. Errors, which name it: kCorrupt, kTooLarge, kIo.
  virtual Result<ExitCode> show(Task& task, Session& session, const std::string& file,
                                const JournalView& view) const = 0;
};

}  // namespace taffrail::cli
