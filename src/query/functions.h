// The functions that we add to SQL, and those of SQLite that we replace.
#pragma once

#include "query/engine.h"
#include "query/json_text.h"

namespace taffrail::query {

/// SQLite's JSON functions end a query at the first text that is not JSON, and round large
/// integers. Ours return NULL, and keep the digits.
void define_json_functions(Engine& engine);
/// SQLite's LIKE, GLOB, instr, replace, trim and printf can take minutes in one step.
void define_text_functions(Engine& engine);
void define_time_functions(Engine& engine);

/// `json ->> path` for valid JSON. The result may point into `json` or into Engine::scratch.
Datum extract_value(Engine& engine, std::string_view json, const JsonPath& path);

}  // namespace taffrail::query
