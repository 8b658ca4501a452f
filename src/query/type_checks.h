// SQLite takes text as greater than every number, and casts any text to 0, both in silence. Its
// operators cannot be replaced, so these edits put functions in their place. The functions compare
// a number with a text by value, and warn if they cannot.
#pragma once

#include "query/rewrite.h"

namespace taffrail::query {

/// Appends to `edits`, with which SQLite accepts the text after `prefix`. Comparisons that can
/// narrow a scan stay as they are. If the result exceeds SQLite's limits, it warns instead.
void add_type_checks(Engine& engine, const Tokens& tokens, std::vector<Edit>& edits,
                     const std::string& prefix = {});

/// Whether keys may be matched where no edit reaches: by USING, in a compound, or under another
/// name. A number would not equal its text there, so all keys have to be text.
bool has_unchecked_matches(const Tokens& tokens);
bool may_sort_keys(const Tokens& tokens);

}  // namespace taffrail::query
