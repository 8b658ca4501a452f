// SQLite takes any text as the number 0, and gives NULL where PostgreSQL fails, both in silence.
// These changes pass each operand whose type allows that through a function, which converts it or
// reports it.
#pragma once

#include <string_view>

#include "query/engine.h"
#include "query/rewrite.h"

namespace taffrail::query {

/// SQLite gives NULL for some of their arguments.
inline constexpr std::string_view kPartialFunctions[] = {"sqrt", "ln",    "log",   "log2", "log10",
                                                         "exp",  "pow",   "power", "mod",  "asin",
                                                         "acos", "acosh", "atanh"};

/// What is known of the operands of a division.
enum Division : uint8_t { kDividesIntegers, kDividesEither, kDividesFractions };

/// For a text that exceeds SQLite's limits with the checks, and runs without them.
inline constexpr std::string_view kUncheckedWarning =
    "this is nested too deeply for its types to be checked, so text counts as greater than every "
    "number, and as 0 in arithmetic";

/// `is_condition` says that the tree is an expression whose truth is tested.
void check_types(Engine& engine, Rewriting& sql, bool is_condition = false);

}  // namespace taffrail::query
