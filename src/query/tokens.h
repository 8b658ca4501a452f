// Splits SQL as SQLite does, except that the name of a table may have dots and hyphens. SQLite
// also parses the statement, and no guard depends on these tokens. Pure.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

namespace taffrail::query {

struct Token {
  enum Kind : uint8_t {
    kEnd,  ///< Stands for every place before the first token and after the last.
    kWord,
    kQuotedName,
    kTable,  ///< A name in a FROM clause, quoted or not. It may name a function or a WITH clause.
    kString,
    kNumber,
    kSymbol,
    kUnclosed,  ///< A string, a name or a comment without its end.
  };
  Kind kind = kEnd;
  std::string_view text = {};
  size_t at = 0;
  int depth = 0;  ///< In parentheses. A parenthesis itself counts as outside.

  size_t end() const { return at + text.size(); }
  /// Whether it is this symbol, or this keyword in any case. `word` is in lower case.
  bool is(std::string_view word) const;
  bool is_any(std::initializer_list<std::string_view> words) const;
  bool is_name() const { return kind == kWord || kind == kQuotedName; }
  /// The text without its quotes.
  std::string unquoted() const;
};

/// The tokens from `begin` up to, not including, `end`.
struct TokenRange {
  size_t begin = 0;
  size_t end = 0;
  size_t size() const { return end - begin; }
};

class Tokens {
 public:
  /// `sql` outlives it.
  explicit Tokens(std::string_view sql);

  std::string_view sql() const { return sql_; }
  size_t size() const { return tokens_.size(); }
  /// Any index is allowed, also one that has wrapped below zero.
  Token operator[](size_t i) const {
    return i < tokens_.size() ? tokens_[i] : Token{Token::kEnd, {}, sql_.size()};
  }
  /// The index of the parenthesis that belongs to token `i`; size() if there is none.
  size_t partner(size_t i) const {
    return i < partners_.size() ? std::min(partners_[i], size()) : size();
  }

 private:
  std::string_view sql_;
  std::vector<Token> tokens_;
  std::vector<size_t> partners_;
};

std::string quoted_name(std::string_view name);

}  // namespace taffrail::query
