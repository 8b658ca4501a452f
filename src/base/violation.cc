#include "base/violation.h"

namespace taffrail {

Violation::Violation(std::string_view name, std::string what)
    : invariant(name.substr(0, name.find(' '))), text(std::move(what)) {
  if (name.size() > invariant.size()) title = name.substr(invariant.size() + 1);
}

Violation&& Violation::about(Subject subject) && {
  subjects.push_back(std::move(subject));
  return std::move(*this);
}

Violation&& Violation::seen(std::string witness, std::string fact, std::optional<Instant> when) && {
  facts.push_back({std::move(witness), std::move(fact), when});
  return std::move(*this);
}

std::string Violation::line() const {
  return fmt::format("{}{}: {}{}", invariant, title.empty() ? "" : " " + title, text,
                     place.empty() ? "" : " (" + place + ")");
}

std::string line_of(const std::optional<Violation>& violation) {
  return violation ? violation->line() : std::string();
}

std::vector<std::string> lines_of(const std::vector<Violation>& violations) {
  std::vector<std::string> lines;
  for (const Violation& violation : violations) lines.push_back(violation.line());
  return lines;
}

}  // namespace taffrail
