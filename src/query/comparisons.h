// SQLite takes text as different from every number, and as greater, in silence. Its operators
// cannot be replaced. So wherever the types allow a number to meet a text, a function takes the
// place of the operator. It compares the two by value, and warns if it cannot.
//
// SQLite has to sort, group and index by itself. There the operands pass through a function that
// only watches them, and warns once a place has seen both kinds.
#pragma once

#include "query/engine.h"
#include "query/rewrite.h"

namespace taffrail::query {

/// The bits of Engine::sightings.
enum Sighting : uint8_t {
  kSawNumber = 1,
  kSawText = 2,
  kSawNumberInText = 4,
  kIsSorted = 8,  ///< The place orders its values. Otherwise it only tests them for equality.
};
void report_sightings(Engine& engine, uint8_t seen, const Datum& example);

struct Compared {
  bool sorts_keys = false;
};
Compared check_comparisons(Engine& engine, Rewriting& sql);

/// Whether SQLite itself may match keys: by USING, in a compound, or under another name. A number
/// would not equal its text there, so all keys have to be text.
bool may_match_keys_unchecked(const Tree& tree);

}  // namespace taffrail::query
