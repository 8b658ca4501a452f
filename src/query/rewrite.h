// Changes to the text of a statement before SQLite compiles it. Pure.
#pragma once

#include <map>
#include <optional>
#include <variant>

#include "query/syntax.h"

namespace taffrail::query {

/// Replaces the bytes from `begin` up to, not including, `end`.
struct Edit {
  size_t begin = 0;
  size_t end = 0;
  std::string text;
};

/// A text with edits that do not overlap.
class Edited {
 public:
  Edited(std::string_view original, std::vector<Edit> edits);
  const std::string& text() const { return text_; }
  /// The place in the original of a place in text(). Within an edit, it is the edit's beginning.
  size_t original_place(size_t at) const;

 private:
  std::vector<Edit> edits_;
  std::string text_;
};

/// The text of a tree, with changes to its nodes. A copy can be changed further.
class Rewriting {
 public:
  /// A node stands for its text with all its changes, also the later ones.
  using Piece = std::variant<std::string, const Node*>;
  using Pieces = std::vector<Piece>;

  /// `tree` outlives it. Each of `renames` replaces whole tokens within one node.
  Rewriting(const Tree& tree, std::span<const Edit> renames);

  const Tree& tree() const { return *tree_; }
  /// `pieces` are one operand. They may hold the parts of `node`, but not the node itself.
  void replace(const Node& node, Pieces pieces);
  /// Around its replacement, and around earlier enclosures.
  void enclose(const Node& node, std::string before, Pieces after);
  /// Makes it the first argument of a function. `more` begins with a comma.
  void pass_to(std::string_view function, const Node& node, std::string_view more = {});
  /// Replaces it by a call.
  void call(const Node& node, std::string_view function, const Pieces& arguments);
  void respell(size_t token, std::string text);

  std::string text() const;
  /// The table and the dot before the name of a column; empty if there are none.
  std::string qualifier_of(const Node& column) const;

 private:
  struct Change {
    std::optional<Pieces> replacement;
    std::string before;
    Pieces after;
  };
  void append(std::string& out, const Node& node) const;
  void append(std::string& out, const Pieces& pieces) const;
  void append_parts(std::string& out, const Node& node) const;
  void append_source(std::string& out, size_t begin, size_t end) const;

  const Tree* tree_;
  std::map<size_t, Edit> renames_;  ///< By their beginnings.
  std::map<const Node*, Change> changes_;
};

}  // namespace taffrail::query
