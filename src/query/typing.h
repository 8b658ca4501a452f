// Resolves the names of a tree as SQLite does, and gives each expression its type. Pure.
#pragma once

#include <optional>

#include "query/syntax.h"

namespace taffrail::query {

/// Over all tables and subqueries of a statement, since `*` can multiply them. A long name counts
/// as several.
inline constexpr size_t kAttributesMax = 100'000;

/// An expression sees the table `record`. What has no known name is of any type, and SQLite reports
/// it. Errors: kTooLarge.
Answer<> assign_types(Tree& tree);

/// What a cast converts to.
struct CastTarget {
  enum Kind : uint8_t { kInteger, kReal, kDecimal, kBoolean, kText, kBytes, kTime, kUnknown };
  Kind kind = kUnknown;
  std::optional<int> size = {};    ///< The places of a decimal, or the characters of a text.
  std::optional<int> digits = {};  ///< Those of a decimal, with its places.
};
CastTarget target_of(const Tree& tree, const Node& cast);

/// Whether both compute the same from the same columns, however they are spelt.
bool is_same_expression(const Tree& tree, const Node& a, const Node& b);
/// Whether it is that Column of a topic, read from the topic itself.
bool is_topic_column(const Node& node, int column);
/// Whether computing it again is cheap, and gives the same.
bool is_repeatable(const Tree& tree, const Node& node);
/// Whether it names a column of another table than `table`.
bool reads_beyond(const Node& node, const Node* table);
/// Whether it is TRUE or FALSE, after which IS tests a condition.
bool is_truth_value(const Tree& tree, const Node& node);

}  // namespace taffrail::query
