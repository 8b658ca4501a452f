#include "query/tokens.h"

#include <algorithm>

#include "base/text/strings.h"
#include "query/database.h"

namespace taffrail::query {
namespace {

bool is_word_byte(char c) { return is_alphanumeric(c, "_$") || static_cast<uint8_t>(c) >= 0x80; }

// The length of the spaces and whole comments with which `text` begins. In SQLite a vertical tab
// continues a run of spaces, but cannot begin one.
size_t blank_length(std::string_view text) {
  for (size_t at = 0;;) {
    const std::string_view rest = text.substr(at);
    if (!rest.empty() && std::string_view(" \t\n\r\f").contains(rest[0]))
      at += std::min(rest.find_first_not_of(" \t\n\r\f\v"), rest.size());
    else if (rest.starts_with("\xef\xbb\xbf"))
      at += 3;
    else if (rest.starts_with("--"))
      at += std::min(rest.find('\n'), rest.size());
    else if (rest.starts_with("/*") && rest.find("*/", 2) != std::string_view::npos)
      at += rest.find("*/", 2) + 2;
    else
      return at;
  }
}

Token quoted_token(std::string_view text) {
  const char close = text[0] == '[' ? ']' : text[0];
  for (size_t at = 1; (at = text.find(close, at)) != std::string_view::npos; at += 2)
    if (close == ']' || at + 1 == text.size() || text[at + 1] != close)
      return {close == '\'' ? Token::kString : Token::kQuotedName, text.substr(0, at + 1)};
  return {Token::kUnclosed, text};
}

Token first_token(std::string_view text, bool expects_table) {
  if (text.starts_with("/*")) return {Token::kUnclosed, text};
  if (std::string_view("'\"`[").contains(text[0])) return quoted_token(text);
  // SQLite ends such a number at the first letter that is no digit, and it has no exponent.
  if (!expects_table && equal_ignoring_case(text.substr(0, 2), "0x"))
    return {Token::kNumber, text.substr(0, text.find_first_not_of("0123456789abcdefABCDEF_", 2))};
  const bool is_number =
      is_digit(text[0]) || (text[0] == '.' && text.size() > 1 && is_digit(text[1]));
  size_t length = 0;
  for (; length < text.size(); ++length) {
    const char c = text[length];
    if (is_word_byte(c) || (c == '.' && (is_number || expects_table))) continue;
    if (expects_table && c == '-' && !text.substr(length).starts_with("--")) continue;
    if (is_number && (c == '-' || c == '+') && lower_case(text[length - 1]) == 'e') continue;
    break;
  }
  if (length > 0) return {is_number ? Token::kNumber : Token::kWord, text.substr(0, length)};
  for (const std::string_view symbol :
       {"->>", "->", "||", "==", "<=", ">=", "<>", "!=", "<<", ">>"})
    if (text.starts_with(symbol)) return {Token::kSymbol, text.substr(0, symbol.size())};
  return {Token::kSymbol, text.substr(0, 1)};
}

}  // namespace

bool Token::is(std::string_view word) const {
  return (kind == kWord || kind == kSymbol) && equal_ignoring_case(text, word);
}

bool Token::is_any(std::initializer_list<std::string_view> words) const {
  return std::ranges::any_of(words, [this](std::string_view word) { return is(word); });
}

std::string Token::unquoted() const {
  if (text.size() < 2 || !std::string_view("'\"`[").contains(text[0])) return std::string(text);
  std::string out;
  for (size_t i = 1; i + 1 < text.size(); ++i) {
    out += text[i];
    if (text[i] == text.back()) ++i;
  }
  return out;
}

Tokens::Tokens(std::string_view sql) : sql_(sql) {
  struct Level {
    size_t opened_at;
    bool is_in_from;
    bool has_select = false;
  };
  std::vector<Level> levels = {{0, false}};
  bool expects_table = false;
  for (size_t at = 0; (at += blank_length(sql.substr(at))) < sql.size();
       at = tokens_.back().end()) {
    Token token = first_token(sql.substr(at), expects_table);
    const size_t index = tokens_.size();
    partners_.push_back(SIZE_MAX);
    if (token.is(")") && levels.size() > 1) {
      partners_[index] = levels.back().opened_at;
      partners_[levels.back().opened_at] = index;
      levels.pop_back();
    }
    token.at = at;
    token.depth = static_cast<int>(levels.size()) - 1;
    const bool begins_query =
        (*this)[index - 1].is("(") && token.is_any({"select", "with", "values"});
    if (expects_table && !begins_query && token.kind != Token::kSymbol &&
        token.kind != Token::kUnclosed)
      token.kind = Token::kTable;
    if (token.is("select")) levels.back().has_select = true;
    const bool is_from =
        token.is("from") && levels.back().has_select && !(*this)[index - 1].is("distinct");
    if (token.is("(")) {
      levels.push_back({index, expects_table});
    } else {
      bool& is_in_from = levels.back().is_in_from;
      if (is_from) is_in_from = true;
      if (begins_query || token.is_any({"select", "values", "where", "group", "having", "window",
                                        "order", "limit", ";"}))
        is_in_from = false;
      expects_table = is_from || (is_in_from && token.is_any({",", "join"}));
    }
    tokens_.push_back(token);
  }
}

std::string quoted_name(std::string_view name) {
  std::string out = "\"";
  for (const char c : name) out.append(c == '"' ? 2 : 1, c);
  return out + '"';
}

std::optional<size_t> statement_length(std::string_view text) {
  for (size_t at = 0; (at += blank_length(text.substr(at))) < text.size();) {
    const Token token = first_token(text.substr(at), false);
    at += token.text.size();
    if (token.is(";")) return at;
  }
  return std::nullopt;
}

bool is_blank(std::string_view text) {
  for (text.remove_prefix(blank_length(text)); text.starts_with(';');)
    text.remove_prefix(1 + blank_length(text.substr(1)));
  return text.empty();
}

}  // namespace taffrail::query
