// Changes to the text of a statement before SQLite compiles it.
#pragma once

#include "query/engine.h"
#include "query/row.h"
#include "query/tokens.h"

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

/// Refuses what SQLite would misread in silence, such as other encodings and integers beyond 64
/// bits.
Answer<> check_tokens(const Tokens& tokens);
/// Gives an error of SQLite its place in the original text, and advice.
Failure explained(Failure failure, const Tokens& tokens, const Edited& edited);
/// json_each() and json_tree() end a query at a text that is not JSON. These edits give them NULL
/// in place of such a key or value.
std::vector<Edit> guard_json_tables(const Tokens& tokens);

/// Makes expressions such as `value->>'customer'` columns of their table, with the same meaning.
/// SQLite then sorts and holds the field in place of the whole value, and a join can hash it.
class FieldRewriter {
 public:
  /// `tokens` outlives it.
  explicit FieldRewriter(const Tokens& tokens);
  /// Every table must have these.
  std::span<const Field> fields() const { return fields_; }
  /// Returns `edits` with those for the fields. `reads` are those of the text with `edits` alone.
  Answer<std::vector<Edit>> rewrite(Engine& engine, const std::vector<Edit>& edits,
                                    const std::vector<Engine::Read>& reads);

 private:
  /// The tokens from `first` to `last` of one expression. A qualifier is among them.
  struct Use {
    size_t first = 0;
    size_t column = 0;
    size_t last = 0;
    size_t field = 0;
  };
  std::optional<Use> use_at(size_t column);
  std::vector<Edit> with_fields(std::vector<Edit> edits) const;
  bool means_the_same(std::vector<Engine::Read> now, const std::vector<Engine::Read>& before) const;
  std::vector<Edit> join_hints(const std::vector<Edit>& edits) const;

  const Tokens& tokens_;
  std::vector<Field> fields_;
  std::vector<Use> uses_;
};

}  // namespace taffrail::query
