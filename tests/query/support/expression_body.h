// What the property test and the fuzz target of SQL's parser both check.
#pragma once

#include <string>
#include <string_view>

#include "runtime/runtime.h"

namespace taffrail::test {

/// Each byte from 128 on stands for a word of SQL, so that drawn bytes reach all of the grammar.
std::string sql_of_bytes(std::string_view bytes);

/// Compiles `text` as an expression, and runs it on one record. If SQLite reads it, our parser must
/// too, and SQLite must also read the checked text. Returns what went wrong; empty if nothing did.
std::string misreading_of(Task& task, Runtime& runtime, const std::string& text);

}  // namespace taffrail::test
