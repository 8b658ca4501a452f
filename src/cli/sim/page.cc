#include "cli/sim/page.h"

#include <fmt/core.h>

#include "cli/sim/outputs.h"
#include "sim/viewer/viewer.h"

namespace taffrail::cli {

void add_html_option(CLI::App& command, std::string& file) {
  add_output_file_option(command, "--html", file,
                         "Also write the run to this file, as a page that needs no network");
}

Result<> check_page_file(Task& task, Session& session, const std::string& file) {
  const auto is_page = [](std::string_view text) {
    // All pages are equal up to the end of their title.
    const std::string page = sim::page_of_run({}, {}, {});
    return text.starts_with(std::string_view(page).substr(0, page.find("</title>")));
  };
  return OutputFile{"--html", file}.check_content(task, session, "the page of a run", is_page);
}

Result<> write_page(Task& task, Session& session, const std::string& file,
                    const sim::Trial& scenario, const sim::RecordedRun& run,
                    std::span<const sim::ExplanationLine> explanation, Instant from) {
  const auto& notes = run.recording.notes;
  const sim::PageHead head{
      .title = run.violation ? run.violation->line() : "The run ends without a violation",
      .summary =
          fmt::format("Seed {}: {} notes in {} of simulated time", scenario.seed(), notes.size(),
                      sim::seconds_text(notes.empty() ? Instant{} : notes.back().at)),
      .scenario = scenario.print(),
      .from = from};
  return session.host.write_file_atomically(task, file,
                                            sim::page_of_run(head, run.recording, explanation));
}

}  // namespace taffrail::cli
