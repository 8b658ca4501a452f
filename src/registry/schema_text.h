// Schemas as lines for people, and the differences between such lines. Pure.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "registry/definition.h"

namespace taffrail::registry {

/// The lines of a schema's text. JSON is indented unless that takes more than 8 MiB, and an object
/// that is short, as most fields of a record are, stays on one line. Strings in JSON may still hold
/// characters above ASCII that a terminal obeys.
std::vector<std::string> schema_lines(schema::Type type, std::string_view text);

/// The type, references, metadata and rule set of a definition, each with its label.
std::vector<std::pair<std::string, std::string>> definition_facts(const Definition& definition);
/// The lines by which definitions are compared: a comment for each fact, and then the canonical
/// text, which hides how a schema was laid out.
std::vector<std::string> compared_lines(const Definition& definition, std::string_view canonical);

/// Hunks in the unified format, with three lines of context; empty if nothing differs. A comma at
/// the end of a line is not compared, since it only shows that a further member follows. Beyond
/// 4,000 by 4,000 lines between the first and the last difference, all of them count as replaced.
std::string unified_diff(const std::vector<std::string>& before,
                         const std::vector<std::string>& after);

}  // namespace taffrail::registry
