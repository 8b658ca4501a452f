// Schemas as lines for people, and the differences between such lines. Pure.
#pragma once

#include <string>
#include <vector>

#include "registry/definition.h"

namespace taffrail::cli {

/// The lines of a schema's text, safe for a terminal. JSON is indented, and an object that is
/// short, as most fields of a record are, stays on one line.
std::vector<std::string> schema_lines(schema::Type type, std::string_view text);

/// Hunks in the unified format, with three lines of context; empty if nothing differs. A comma at
/// the end of a line is not compared, since it only shows that a further member follows. Beyond
/// 4,000 by 4,000 lines between the first and the last difference, all of them count as replaced.
std::string unified_diff(const std::vector<std::string>& before,
                         const std::vector<std::string>& after);

}  // namespace taffrail::cli
