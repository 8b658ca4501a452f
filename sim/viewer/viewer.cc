#include "sim/viewer/viewer.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "base/text/strings.h"
#include "sim/explore/recording_text.h"

namespace taffrail::sim {

/// page.html with its style and scripts; cmake/viewer.cmake writes the definition.
extern const std::string_view kViewerPage;

namespace {

// The picture needs the faults and the roles from before its beginning, and the explanation needs
// the notes that it cites.
std::string json_from(Instant from, const Recording& recording,
                      std::span<const ExplanationLine> explanation) {
  if (from == Instant{}) return recording_as_json(recording, explanation);
  Recording kept;
  kept.machines = recording.machines;
  std::vector<ExplanationLine> lines(explanation.begin(), explanation.end());
  for (size_t i = 0; i < recording.notes.size(); ++i) {
    const RecordedNote& note = recording.notes[i];
    bool is_needed = note.at >= from || note.kind.starts_with("world.");
    for (const auto& [name, value] : note.note.values) is_needed = is_needed || name == "role";
    for (size_t line = 0; line < lines.size(); ++line) {
      if (explanation[line].note != i) continue;
      lines[line].note = kept.notes.size();
      is_needed = true;
    }
    if (is_needed) kept.notes.push_back(note);
  }
  return recording_as_json(kept, lines);
}

}  // namespace

std::string page_of_run(const PageHead& head, const Recording& recording,
                        std::span<const ExplanationLine> explanation) {
  std::string lines;
  for (std::string_view rest = head.scenario; !rest.empty();) {
    const size_t end = std::min(rest.find('\n'), rest.size());
    append_item(lines, json_string(rest.substr(0, end)), ",");
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  constexpr std::string_view kPlace = "@RUN@";
  const size_t at = kViewerPage.find(kPlace);
  return fmt::format(
      R"({}{{"title":{},"summary":{},"scenario":[{}],"from_ns":{},"application":{},"recording":{}}}{})",
      kViewerPage.substr(0, at), json_string(head.title), json_string(head.summary), lines,
      head.from.ns, head.application.empty() ? "null" : head.application,
      json_from(head.from, recording, explanation), kViewerPage.substr(at + kPlace.size()));
}

}  // namespace taffrail::sim
