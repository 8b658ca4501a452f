// The option --html of `sim replay` and `sim explain`.
#pragma once

#include <span>
#include <string>

#include "cli/sim/commands.h"
#include "sim/explore/recording_text.h"

namespace taffrail::cli {

void add_html_option(CLI::App& command, std::string& file);

/// Refuses to replace any file but an empty one or an earlier page. `file` may be empty.
Result<> check_page_file(Task& task, Session& session, const std::string& file);

/// Writes the page of a recorded run of `scenario`. Routine notes before `from` are left out.
Result<> write_page(Task& task, Session& session, const std::string& file,
                    const sim::Trial& scenario, const sim::RecordedRun& run,
                    std::span<const sim::ExplanationLine> explanation, Instant from = {});

}  // namespace taffrail::cli
