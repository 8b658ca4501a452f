#include "query/json_text.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/base64.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"

namespace taffrail::query {
namespace {

constexpr size_t kJsonDepthMax = 1000;

bool is_json_space(char c) { return c <= ' ' && (c == ' ' || c == '\n' || c == '\r' || c == '\t'); }

std::optional<uint32_t> hex4(const char* at, const char* end) {
  return end - at < 4 ? std::nullopt : parse_number<uint32_t>({at, 4}, 16);
}

/// A place in a text that may be anything.
struct JsonScanner {
  const char* at;
  const char* end;

  explicit JsonScanner(std::string_view text) : at(text.data()), end(at + text.size()) {}
  char peek() const { return at < end ? *at : '\0'; }
  void skip_spaces() {
    while (at < end && is_json_space(*at)) ++at;
  }
  bool take(char c) {
    if (at == end || *at != c) return false;
    ++at;
    return true;
  }
  bool take_token(char c) {
    if (take(c)) return true;
    skip_spaces();
    return take(c);
  }

  /// Moves to the next quote, backslash, control character or byte outside ASCII.
  [[gnu::always_inline]] void skip_plain() {
    static_assert(std::endian::native == std::endian::little);
    constexpr uint64_t kOnes = 0x0101010101010101;
    for (; end - at >= 8; at += 8) {
      uint64_t word = 0;
      std::memcpy(&word, at, 8);
      // A borrow can mark a byte wrongly only after a byte that is marked rightly.
      const uint64_t marked = (((word ^ (kOnes * '"')) - kOnes) |
                               ((word ^ (kOnes * '\\')) - kOnes) | (word - kOnes * ' ') | word) &
                              (kOnes * 0x80);
      if (marked != 0) {
        at += std::countr_zero(marked) / 8;
        return;
      }
    }
    while (at < end && *at != '"' && *at != '\\' && static_cast<signed char>(*at) >= ' ') ++at;
  }

  bool take_special() {
    if (take('\\')) {
      if (peek() == 'u' && hex4(at + 1, end)) return at += 5, true;
      return std::string_view("\"\\/bfnrt").contains(peek()) && take(peek());
    }
    std::string_view rest(at, end);
    if (static_cast<uint8_t>(peek()) < ' ' || !take_character(rest)) return false;
    at = rest.data();
    return true;
  }
  /// After the opening quote.
  [[gnu::always_inline]] bool take_string() {
    for (;;) {
      skip_plain();
      if (take('"')) return true;
      if (!take_special()) return false;
    }
  }
  bool take_digits() {
    const char* begin = at;
    while (at < end && is_digit(*at)) ++at;
    return at > begin;
  }
  bool take_word(std::string_view word) {
    if (!std::string_view(at, end).starts_with(word)) return false;
    at += word.size();
    return true;
  }
  /// Anything but an object, an array or a string.
  bool take_literal() {
    if (peek() >= 'f') return take_word("true") || take_word("false") || take_word("null");
    take('-');
    if (!take('0') && !take_digits()) return false;
    if (take('.') && !take_digits()) return false;
    if (!take('e') && !take('E')) return true;
    if (!take('+')) take('-');
    return take_digits();
  }

  bool take_document() {
    char closers[kJsonDepthMax];
    size_t depth = 0;
    for (;;) {
      if (depth > 0 && closers[depth - 1] == '}' &&
          !(take_token('"') && take_string() && take_token(':')))
        return false;
      skip_spaces();
      if (take('"')) {
        if (!take_string()) return false;
      } else if (peek() == '{' || peek() == '[') {
        if (depth == kJsonDepthMax) return false;
        closers[depth] = *at++ == '{' ? '}' : ']';
        if (!take_token(closers[depth])) {
          ++depth;
          continue;
        }
      } else if (!take_literal()) {
        return false;
      }
      for (; depth > 0 && !take_token(','); --depth)
        if (!take(closers[depth - 1])) return false;
      if (depth == 0) return skip_spaces(), at == end;
    }
  }

  /// Passes one value of valid JSON, and returns its text.
  std::string_view take_value() {
    skip_spaces();
    const char* begin = at;
    for (size_t depth = 0; at < end;) {
      if (take('"')) {
        take_string();
      } else if (*at == '{' || *at == '[') {
        ++depth, ++at;
      } else if (depth == 0) {
        take_literal();
      } else {
        if (*at == '}' || *at == ']') --depth;
        ++at;
      }
      if (depth == 0) break;
    }
    return {begin, at};
  }
};

// Here and in json_mistake(), inlining keeps the scanner in registers.
[[gnu::flatten]] std::string_view find_json_member(std::string_view json, std::string_view name,
                                                   bool last) {
  JsonScanner scanner(json);
  std::string_view found;
  std::string scratch;
  for (bool more = scanner.take_token('{'); more && scanner.take_token('"');
       more = scanner.take_token(',')) {
    const char* begin = scanner.at;
    scanner.skip_plain();
    bool matches = std::string_view(begin, scanner.at) == name;
    if (!scanner.take('"')) {
      if (!scanner.take_string()) break;
      matches = unquote_json({begin - 1, scanner.at}, scratch) == name;
    }
    scanner.take_token(':');
    const std::string_view value = scanner.take_value();
    if (matches) found = value;
    if (matches && !last) break;
  }
  return found;
}

std::optional<PathStep> take_index_step(std::string_view& text) {
  const size_t close = text.find(']');
  if (close == std::string_view::npos) return std::nullopt;
  std::string_view inner = text.substr(1, close - 1);
  text.remove_prefix(close + 1);
  PathStep step{inner.starts_with('#') ? PathStep::kFromEnd : PathStep::kIndex};
  if (inner == "#") return step;
  if (inner.starts_with("#-")) inner.remove_prefix(2);
  if (!read_number_into(inner, step.index)) return std::nullopt;
  return step;
}

std::optional<PathStep> take_member_step(std::string_view& text) {
  const bool is_quoted = text.starts_with(".\"");
  text.remove_prefix(is_quoted ? 2 : 1);
  const size_t length =
      is_quoted ? text.find('"') : std::min(text.find_first_of(".["), text.size());
  if (is_quoted ? length == std::string_view::npos : length == 0) return std::nullopt;
  PathStep step{PathStep::kMember, std::string(text.substr(0, length))};
  text.remove_prefix(length + (is_quoted ? 1 : 0));
  return step;
}

}  // namespace

[[gnu::flatten]] std::optional<size_t> json_mistake(std::string_view text) {
  JsonScanner scanner(text);
  if (scanner.take_document()) return std::nullopt;
  return static_cast<size_t>(scanner.at - text.data());
}

std::optional<JsonPath> parse_json_path(std::string_view text, bool may_be_short) {
  if (!text.starts_with('$')) {
    if (!may_be_short || text.empty()) return std::nullopt;
    const std::string rest(text);
    if (!std::ranges::all_of(text, is_digit)) {
      std::optional<JsonPath> path = parse_json_path((text[0] == '[' ? "$" : "$.") + rest, false);
      if (path && path->size() > 1)
        path->insert(path->begin(), {PathStep::kWholeName, rest, path->size()});
      return path;
    }
    PathStep step{PathStep::kIndex, rest};
    if (!read_number_into(text, step.index)) step.kind = PathStep::kMember;
    return JsonPath{step};
  }
  JsonPath path;
  for (text.remove_prefix(1); !text.empty();) {
    if (text[0] != '[' && text[0] != '.') return std::nullopt;
    std::optional<PathStep> step = text[0] == '[' ? take_index_step(text) : take_member_step(text);
    if (!step) return std::nullopt;
    path.push_back(*std::move(step));
  }
  return path;
}

size_t json_array_size(std::string_view json) {
  JsonScanner scanner(json);
  size_t size = 0;
  for (bool more = scanner.take_token('['); more && !scanner.take_value().empty();
       more = scanner.take_token(','))
    ++size;
  return size;
}

std::string_view json_child(std::string_view json, const PathStep& step) {
  if (step.kind == PathStep::kWholeName) {
    // A search for the bytes is much faster than a scan of the members.
    const bool may_occur =
        json.contains("\\u") || json.contains("\\/") ||
        memmem(json.data(), json.size(), step.name.data(), step.name.size()) != nullptr;
    return may_occur ? find_json_member(json, step.name, false) : std::string_view();
  }
  if (step.kind == PathStep::kMember || (!step.name.empty() && JsonScanner(json).take_token('{')))
    return find_json_member(json, step.name, false);
  size_t index = step.index;
  if (step.kind == PathStep::kFromEnd) {
    const size_t size = json_array_size(json);
    if (index > size) return {};
    index = size - index;
  }
  JsonScanner scanner(json);
  for (bool more = scanner.take_token('['); more; more = scanner.take_token(','))
    if (const std::string_view item = scanner.take_value(); index-- == 0) return item;
  return {};
}

std::string_view last_json_member(std::string_view json, std::string_view name) {
  return find_json_member(json, name, true);
}

std::string_view first_json_value(std::string_view text) { return JsonScanner(text).take_value(); }

bool is_json_number(std::string_view text) {
  JsonScanner scanner(text);
  return scanner.peek() <= '9' && scanner.take_literal() && scanner.at == scanner.end;
}

void append_bytes_as_json(std::string& out, std::string_view bytes) {
  out.append(R"({"base64":")").append(to_base64(bytes)).append("\"}");
}

bool is_json_container(std::string_view json) {
  JsonScanner scanner(json);
  return scanner.take_token('{') || scanner.take('[');
}

std::string_view unquote_json(std::string_view quoted, std::string& scratch) {
  if (quoted.size() < 2) return {};
  const std::string_view inner = quoted.substr(1, quoted.size() - 2);
  if (!inner.contains('\\')) return inner;
  scratch.clear();
  for (JsonScanner s(inner); s.at < s.end;) {
    if (!s.take('\\')) {
      scratch += *s.at++;
    } else if (!s.take('u')) {
      const size_t known = std::string_view("bfnrt").find(s.peek());
      scratch += known == std::string_view::npos ? s.peek() : "\b\f\n\r\t"[known];
      s.take(s.peek());
    } else if (std::optional<uint32_t> c = hex4(s.at, s.end)) {
      s.at += 4;
      const bool has_more = std::string_view(s.at, s.end).starts_with("\\u");
      const uint32_t low = has_more ? hex4(s.at + 2, s.end).value_or(0) : 0;
      if (*c >> 10 == 0x36 && low >> 10 == 0x37) {
        c = 0x10000 + ((*c & 0x3ff) << 10 | (low & 0x3ff));
        s.at += 6;
      }
      append_utf8(scratch, *c >= 0xd800 && *c <= 0xdfff ? 0xfffd : *c);
    }
  }
  return scratch;
}

void append_minified(std::string& out, std::string_view json) {
  const char* kept = json.data();
  JsonScanner scanner(json);
  while (scanner.at < scanner.end) {
    if (scanner.take('"')) {
      scanner.take_string();
    } else if (is_json_space(*scanner.at++)) {
      out.append(kept, scanner.at - 1);
      kept = scanner.at;
    }
  }
  out.append(kept, scanner.end);
}

void append_with_plain_names(std::string& out, std::string_view json) {
  const char* kept = json.data();
  std::string scratch;
  for (JsonScanner scanner(json.contains('\\') ? json : ""); scanner.at < scanner.end;) {
    const char* begin = scanner.at++;
    if (*begin != '"' || !scanner.take_string()) continue;
    const std::string_view quoted(begin, scanner.at);
    if (!scanner.take_token(':')) continue;
    const std::string_view name = unquote_json(quoted, scratch);
    JsonScanner plain(name);
    // The replacement character may stand for half of a surrogate pair.
    if (name.contains('\\') || name.contains("\ufffd") || plain.take_string() ||
        plain.at != plain.end)
      continue;
    append_minified(out, {kept, begin});
    out.append("\"").append(name).append("\":");
    kept = scanner.at;
  }
  append_minified(out, {kept, json.data() + json.size()});
}

}  // namespace taffrail::query
