// The functions that we add to SQL, and those of SQLite that we replace.
#pragma once

#include <optional>

#include "query/engine.h"
#include "query/json_text.h"

namespace taffrail::query {

/// SQLite's JSON functions end a query at the first text that is not JSON, and round large
/// integers. Ours return NULL, and keep the digits.
void define_json_functions(Engine& engine);
/// SQLite's LIKE, GLOB, instr, replace, trim and printf can take minutes in one step.
void define_text_functions(Engine& engine);
void define_time_functions(Engine& engine);
/// SQLite's sums round at each step, and count text as 0.
void define_sum_functions(Engine& engine);
/// Those behind type_checks.h and comparisons.h.
void define_number_functions(Engine& engine);
void define_comparing_functions(Engine& engine);

/// Orders texts that are numbers by their values, and before other texts.
inline constexpr const char* kValueCollation = "^numbers";

inline constexpr std::string_view kTimestampBesideText =
    "timestamp is a number of milliseconds, and is compared with a text; write "
    "millis('2026-12-18 10:30') or ago('15m')";

inline constexpr Real kOneDayMs = 86'400'000;
inline constexpr Real kYear10000Ms = 253'402'300'800'000;

/// Whether it seems to be the milliseconds of a time that its record writes in another way.
bool may_be_converted_time(const Engine& engine, sqlite3_value* value);
/// A JSON number as an integer if it is written as one and fits, and otherwise as a real.
Datum number_datum(Engine& engine, std::string_view digits);
/// For "true" and "false" in any case.
std::optional<bool> truth_in_text(std::string_view text);
/// Whether PostgreSQL would also take it for a truth value, as it does "yes".
bool resembles_truth(std::string_view text);
/// Whether SQLite's functions of times know this modifier, or this format of strftime().
bool is_time_modifier(Engine& engine, const Datum& text);
bool is_time_format(Engine& engine, const Datum& text);
/// The number, the time or the truth value that a text spells; otherwise the datum itself.
Datum by_value(Engine& engine, const Datum& datum);
/// The milliseconds of a date or a time of day in ISO 8601; NULL for any other text.
Datum time_in_text(Engine& engine, std::string_view text);

/// `json ->> path` for valid JSON. The result may point into `json` or into Engine::scratch.
Datum extract_value(Engine& engine, std::string_view json, const JsonPath& path, bool is_labelled);
/// Replaces the labels of `json` by the forms for SQL, and tells the engine what was converted.
void append_for_sql(Engine& engine, std::string& out, std::string_view json);

}  // namespace taffrail::query
