// What is refused in the text of a query, and advice on the errors of SQLite. Pure.
#pragma once

#include "query/rewrite.h"

namespace taffrail::query {

/// Refuses what SQLite would misread in silence, such as other encodings and integers beyond 64
/// bits.
Answer<> check_tokens(const Tokens& tokens);
/// Gives an error only beyond a limit, or for a tree that SQLite would misread. Any other is in the
/// result, since SQLite's own message comes first.
Answer<Answer<Tree>> read_tree(const Tokens& tokens, Tree::Content content);
/// Gives an error of SQLite its place in the original text, and advice.
Failure explained(Failure failure, const Tokens& tokens, const Edited& edited);

}  // namespace taffrail::query
