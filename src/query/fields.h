// Changes to expressions such as `value->>'customer'`. Pure.
#pragma once

#include <span>

#include "query/rewrite.h"
#include "query/row.h"

namespace taffrail::query {

/// Makes each field one operand for SQLite, as it is in the tree. Also gives json_each() and
/// json_tree() NULL in place of a key or a value that is not JSON, at which they would end a query.
void delimit_fields(Rewriting& sql);

/// Makes as many fields as `fields` can hold columns of their topics, with the same meaning, and
/// sets those. SQLite then sorts and holds the field in place of the whole value. Also lets a join
/// hash the fields and columns that it tests for equality.
Rewriting with_field_columns(Rewriting sql, std::span<Field> fields);

}  // namespace taffrail::query
