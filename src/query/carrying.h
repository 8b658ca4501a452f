// Changes that let labels (schema/labels.h) travel from a record to the result of an expression.
//
// A label must not reach anything that takes JSON as text, such as LIKE. So a column is replaced
// by its labelled twin only where everything up to the result merely copies JSON. Pure.
#pragma once

#include "query/rewrite.h"

namespace taffrail::query {

/// What the result of an expression has to do with the record.
struct Lineage {
  bool is_copy = false;        ///< It is the key, the value, or a field of either.
  bool carries_whole = false;  ///< It is made from a whole key or value.
  bool carries_key = false;
  bool carries_value = false;
  bool adds_labels = false;  ///< A part is a time of SQL's own, such as now(), and gets a label.
  bool has_bare_millis = false;  ///< A part is computed from such a time, without scaling it.
};

/// Makes the changes for one expression. For a condition, `has_result` is false.
Lineage carry_labels(Rewriting& sql, bool has_result);

/// Whether the expression itself decides what becomes of a record without a value.
bool tests_for_null_value(const Tree& tree);

}  // namespace taffrail::query
