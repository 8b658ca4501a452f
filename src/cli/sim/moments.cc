#include "cli/sim/moments.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "cli/base/quantity.h"
#include "posix/debugger.h"
#include "sim/explore/explain.h"
#include "sim/world/world.h"

namespace taffrail::cli {

Result<Instant> parse_seconds(std::string_view flag, const std::string& text) {
  if (has_unit(text)) {
    const Result<int64_t> time_ns = parse_quantity(text, BaseUnit::kNanoseconds);
    if (!time_ns) return fail(time_ns.error(), std::string(flag));
    return Instant{*time_ns};
  }
  const size_t point = std::min(text.find('.'), text.size());
  std::string digits = text.substr(0, point);
  std::string fraction = point < text.size() ? text.substr(point + 1) : "";
  fraction.resize(9, '0');  // Truncate to nanoseconds.
  int64_t ns = 0;
  digits += fraction;
  if (!read_number_into(digits, ns) || ns < 0)
    return fail(Errc::kInvalid, fmt::format("{} {}: give seconds, as 8.5", flag, text));
  return Instant{ns};
}

Result<> Moments::choose(const std::vector<std::string>& states,
                         const std::vector<std::string>& breaks) {
  for (const std::string& text : states) {
    const Instant at = TRY(parse_seconds("--state-at", text));
    looks_.emplace_back(at, [&seen = seen_[at], at](sim::World& world) {
      seen = fmt::format("At {}: {}", sim::seconds_text(at), world.state());
    });
  }
  for (const std::string& text : breaks) {
    const Instant at = TRY(parse_seconds("--break-at", text));
    looks_.emplace_back(at, [&seen = seen_[at]](sim::World&) {
      seen = seen.value_or("");
      posix::stop_in_debugger();
    });
  }
  if (breaks.empty() || posix::is_debugged()) return {};
  return fail(Errc::kInvalid, "--break-at needs a debugger: put `gdb --args` before this command");
}

Result<Fields> Moments::report(Task& task, Out& out) const {
  std::string states;
  for (const auto& [at, state] : seen_)
    if (!state)
      TRY(out.note(task, fmt::format("warning: the run ends before {}", sim::seconds_text(at))));
    else if (!state->empty())
      states += *state + "\n";
  if (out.json() && !states.empty()) return Fields{{"state", states}};
  if (!states.empty()) TRY(out.raw(task, states));
  return Fields();
}

}  // namespace taffrail::cli
