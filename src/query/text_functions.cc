#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>
#include <cstring>

#include "base/base64.h"
#include "base/printable.h"
#include "base/text/utf8.h"
#include "query/functions.h"

namespace taffrail::query {
namespace {

/// SQLite pads one character at a time, and goes on after the result has become too long.
constexpr int64_t kPrintfWidthsMax = 1'000'000;
constexpr uint32_t kNoCharacter = UINT32_MAX;

bool has_null(Engine::Arguments given) {
  return std::ranges::any_of(given,
                             [](sqlite3_value* v) { return sqlite3_value_type(v) == SQLITE_NULL; });
}

// SQLite's patterns end at a zero byte, and so do the texts that they match.
std::string_view until_zero(sqlite3_value* value) { return text_of(value).data(); }

uint32_t next_character(std::string_view& text) {
  const auto byte = static_cast<uint8_t>(text.front());
  if (byte >= 0x80) return take_character(text).value_or(0xfffd);
  text.remove_prefix(1);
  return byte;
}

/// LIKE or GLOB. It backtracks only to the last wildcard, and ticks while it does.
struct Wildcards {
  bool is_glob = false;
  uint32_t escape = kNoCharacter;

  uint32_t fold(uint32_t c) const { return !is_glob && c >= 'A' && c <= 'Z' ? c + 32 : c; }
  bool take_any(std::string_view& pattern) const {
    const char any = is_glob ? '*' : '%';
    if (!pattern.starts_with(any) || escape == static_cast<uint32_t>(any)) return false;
    pattern.remove_prefix(1);
    return true;
  }

  // After the opening bracket.
  static bool take_set(std::string_view& pattern, uint32_t c) {
    const bool inverted = pattern.starts_with('^');
    if (inverted) pattern.remove_prefix(1);
    bool seen = pattern.starts_with(']') && c == ']';
    if (pattern.starts_with(']')) pattern.remove_prefix(1);
    for (uint32_t low = 0; !pattern.empty();) {
      const uint32_t member = next_character(pattern);
      if (member == ']') return seen != inverted;
      if (member == '-' && low > 0 && !pattern.empty() && pattern[0] != ']') {
        const uint32_t high = next_character(pattern);
        seen = seen || (c >= low && c <= high);
        low = 0;
      } else {
        seen = seen || c == member;
        low = member;
      }
    }
    return false;
  }

  bool take_one(std::string_view& pattern, uint32_t c) const {
    const uint32_t wanted = next_character(pattern);
    if (wanted == escape) return !pattern.empty() && fold(next_character(pattern)) == fold(c);
    if (is_glob && wanted == '[') return take_set(pattern, c);
    return wanted == (is_glob ? '?' : '_') || fold(wanted) == fold(c);
  }

  // Skips the places at which the pattern's first character rules out a match.
  void skip_ahead(std::string_view pattern, std::string_view& text) const {
    const auto first = static_cast<uint8_t>(pattern[0]);
    if (first >= 0x80 || first == escape || std::string_view("%_*?[").contains(pattern[0])) return;
    const auto is_first = [&](char c) { return (static_cast<uint8_t>(c) | 32) == (first | 32); };
    text = {std::ranges::find_if(text, is_first), text.end()};
  }

  bool matches(Guard& guard, std::string_view pattern, std::string_view text) const {
    std::optional<std::string_view> retry_pattern;
    std::string_view retry_text;
    for (;;) {
      if (take_any(pattern)) {
        if (pattern.empty()) return true;
        skip_ahead(pattern, text);
        retry_pattern = pattern;
        retry_text = text;
        continue;
      }
      if (text.empty()) return pattern.empty();
      if (!pattern.empty() && take_one(pattern, next_character(text))) continue;
      if (!retry_pattern || !guard.work(retry_pattern->size() - pattern.size() + 1)) return false;
      next_character(retry_text);
      skip_ahead(*retry_pattern, retry_text);
      pattern = *retry_pattern;
      text = retry_text;
    }
  }
};

void match_wildcards(Engine& engine, sqlite3_context* context, Engine::Arguments given,
                     Wildcards rules) {
  if (sqlite3_value_type(given[0]) == SQLITE_BLOB || sqlite3_value_type(given[1]) == SQLITE_BLOB)
    return give(context, Datum::of(0));
  if (has_null(given)) return;
  if (given.size() == 3) {
    std::string_view escape = until_zero(given[2]);
    if (!escape.empty()) rules.escape = next_character(escape);
    if (rules.escape == kNoCharacter || !escape.empty())
      return refuse_call(engine, context, "ESCAPE needs a single character");
  }
  const std::string_view pattern = until_zero(given[0]);
  const std::string_view text = until_zero(given[1]);
  engine.guard().work(pattern.size() + text.size());
  give(context, Datum::of(rules.matches(engine.guard(), pattern, text) ? 1 : 0));
}

// In linear time, unlike std::string_view::find().
size_t find_bytes(std::string_view text, std::string_view part) {
  const void* found = memmem(text.data(), text.size(), part.data(), part.size());
  if (found == nullptr) return std::string_view::npos;
  return static_cast<size_t>(static_cast<const char*>(found) - text.data());
}

void find_part(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (has_null(given)) return;
  const bool counts_bytes =
      sqlite3_value_type(given[0]) == SQLITE_BLOB && sqlite3_value_type(given[1]) == SQLITE_BLOB;
  const auto bytes_of = [](sqlite3_value* value) {
    return sqlite3_value_type(value) == SQLITE_BLOB ? datum_of(value).bytes : text_of(value);
  };
  const std::string_view text = bytes_of(given[0]);
  const size_t at = find_bytes(text, bytes_of(given[1]));
  engine.guard().work(text.size());
  if (at == std::string_view::npos) return give(context, Datum::of(0));
  give(context,
       Datum::of(1 + (counts_bytes ? static_cast<int64_t>(at)
                                   : std::ranges::count_if(text.substr(0, at), begins_character))));
}

void replace_parts(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (has_null(given.first(2))) return;
  const std::string_view part = text_of(given[1]);
  if (part.empty() || part[0] == '\0') return sqlite3_result_value(context, given[0]);
  if (has_null(given)) return;
  std::string_view text = text_of(given[0]);
  const std::string_view with = text_of(given[2]);
  std::string& out = engine.scratch;
  out.clear();
  for (size_t at = 0; (at = find_bytes(text, part)) != std::string_view::npos;) {
    out.append(text.substr(0, at)).append(with);
    text.remove_prefix(at + part.size());
    if (out.size() > engine.value_size_max()) return sqlite3_result_error_toobig(context);
    if (!engine.guard().work(at + part.size() + with.size() + 64)) return;
  }
  engine.guard().work(text.size());
  give(context, Datum::text(out.append(text)));
}

void trim_set(Engine& engine, sqlite3_context* context, Engine::Arguments given, bool left,
              bool right) {
  if (has_null(given)) return;
  std::string_view text = text_of(given[0]);
  const std::string_view set = until_zero(given[1]);
  const auto is_member = [&](std::string_view character) {
    return engine.guard().work(set.size()) && find_bytes(set, character) != std::string_view::npos;
  };
  while (left && !text.empty()) {
    std::string_view rest = text;
    next_character(rest);
    if (!is_member({text.data(), rest.data()})) break;
    text = rest;
  }
  while (right && !text.empty()) {
    size_t at = text.size() - 1;
    while (at > 0 && !begins_character(text[at])) --at;
    if (!is_member(text.substr(at))) break;
    text = text.substr(0, at);
  }
  give(context, Datum::text(text));
}

// An upper bound of the widths and precisions in a format.
int64_t widths_in(Engine::Arguments given) {
  int64_t largest_argument = 0;
  const std::string_view format = until_zero(given[0]);
  if (format.contains('*'))
    for (sqlite3_value* value : given.subspan(1))
      largest_argument = std::max(
          largest_argument,
          std::abs(std::clamp<int64_t>(sqlite3_value_int64(value), -INT32_MAX, INT32_MAX)));
  int64_t total = 0;
  int64_t number = 0;
  bool is_in_conversion = false;
  for (const char c : format) {
    if (!is_in_conversion) {
      is_in_conversion = c == '%';
    } else if (c >= '0' && c <= '9') {
      number = std::min<int64_t>(number * 10 + (c - '0'), INT32_MAX);
    } else {
      total += std::exchange(number, 0) + (c == '*' ? largest_argument : 0);
      is_in_conversion = std::string_view("-+ #!,.*l").contains(c);
    }
  }
  return total;
}

void format_text(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (given.empty()) return;
  if (widths_in(given) > kPrintfWidthsMax)
    return refuse_call(engine, context,
                       fmt::format("the widths and precisions of printf() add up to more than {}",
                                   kPrintfWidthsMax));
  // SQLite returns NULL for a result that is too long, and %Q may double a text.
  auto size = static_cast<size_t>(widths_in(given));
  for (sqlite3_value* value : given) size += 2 * datum_of(value).bytes.size() + 512;
  const Datum result = engine.call_stock("printf", given, datum_of(given[0]));
  if (result.type == Datum::kNull && size > engine.value_size_max())
    return sqlite3_result_error_toobig(context);
  give(context, result);
}

void draw_bytes(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const auto size = static_cast<size_t>(std::max<int64_t>(sqlite3_value_int64(given[0]), 1));
  if (size > engine.value_size_max()) return sqlite3_result_error_toobig(context);
  CounterRandom random(engine.guard().runtime().random().next());
  engine.scratch.clear();
  while (engine.scratch.size() < size && engine.guard().work(8))
    engine.scratch += static_cast<char>(random.next());
  give(context, Datum::blob(engine.scratch));
}

}  // namespace

void define_text_functions(Engine& engine) {
  using Given = Engine::Arguments;
  for (const int count : {2, 3})
    engine.define("like", count,
                  [](Engine& e, sqlite3_context* c, Given g) { match_wildcards(e, c, g, {}); });
  engine.define("glob", 2, [](Engine& e, sqlite3_context* c, Given g) {
    match_wildcards(e, c, g, {.is_glob = true});
  });
  engine.define("instr", 2, find_part);
  engine.define("replace", 3, replace_parts);
  engine.define("trim", 2,
                [](Engine& e, sqlite3_context* c, Given g) { trim_set(e, c, g, true, true); });
  engine.define("ltrim", 2,
                [](Engine& e, sqlite3_context* c, Given g) { trim_set(e, c, g, true, false); });
  engine.define("rtrim", 2,
                [](Engine& e, sqlite3_context* c, Given g) { trim_set(e, c, g, false, true); });
  for (const char* name : {"printf", "format"}) engine.define(name, -1, format_text);
  engine.define("base64", 1, [](Engine&, sqlite3_context* c, Given g) {
    if (!has_null(g)) give(c, Datum::text(to_base64(text_of(g[0]))));
  });
  engine.define("randomblob", 1, draw_bytes, false);
  const auto draw = [](Engine& e, sqlite3_context* c, Given) {
    // abs() has no result for the least integer.
    const auto number = static_cast<int64_t>(e.guard().runtime().random().next());
    give(c, Datum::of(std::max(number, -INT64_MAX)));
  };
  engine.define("random", 0, draw, false);
}

}  // namespace taffrail::query
