// Warnings about forms that SQLite accepts, but that PostgreSQL reads otherwise or refuses.
#pragma once

#include "query/engine.h"
#include "query/syntax.h"

namespace taffrail::query {

void report_doubts(Engine& engine, const Tree& tree);

}  // namespace taffrail::query
