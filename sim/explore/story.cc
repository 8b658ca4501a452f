#include "sim/explore/story.h"

#include <algorithm>

namespace taffrail::sim {
namespace {

bool shows(const TimeLineFilter& filter, int32_t machine, const std::string& text) {
  if (machine < 0) return true;
  return (filter.nodes.empty() ||
          std::ranges::count(filter.nodes, static_cast<uint32_t>(machine) + 1) > 0) &&
         text.find(filter.about) != std::string::npos;
}

}  // namespace

std::string time_line_of(const Trace& trace, const std::optional<Violation>& found,
                         const TimeLineFilter& filter,
                         const std::function<std::string(const std::string&)>& rename) {
  const auto renamed = [&](const std::string& text) { return rename ? rename(text) : text; };
  // A violation without a time stands at the end.
  const int64_t last_ns = trace.time_line().empty() ? 0 : trace.time_line().back().at_ns;
  Trace shown;
  shown.keep_time_line(true);
  bool marked = !found;
  const int64_t found_ns = found && found->at ? found->at->ns : last_ns;
  const auto mark_before = [&](int64_t at_ns) {
    if (marked || at_ns <= found_ns) return;
    marked = true;
    shown.move_to(found_ns);
    shown.log(-1, "VIOLATION " + renamed(found->line()));
  };
  for (const Trace::Moment& moment : trace.time_line()) {
    mark_before(moment.at_ns);
    if (moment.at_ns < filter.from.ns) continue;
    const std::string text = renamed(moment.text);
    if (!shows(filter, moment.node, text)) continue;
    shown.move_to(moment.at_ns);
    shown.log(moment.node, text);
  }
  mark_before(INT64_MAX);
  return shown.story();
}

}  // namespace taffrail::sim
