// What a command prints: for people as tables, for programs as JSON, from the same values.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/printable.h"
#include "base/result.h"
#include "runtime/host.h"

namespace taffrail::cli {

enum class Format : uint8_t { kTable, kJson };

/// Texts by their names.
using Texts = std::map<std::string, std::string>;
/// Nothing, a flag, a number, a text, a list of numbers, or texts.
using Value = std::variant<std::monostate, bool, int64_t, std::string, std::vector<int64_t>, Texts>;
/// In the order in which they are shown.
using Fields = std::vector<std::pair<std::string, Value>>;

template <class T>
Value value_or_null(const std::optional<T>& value) {
  return value ? Value(*value) : Value();
}
inline Value text_or_null(const std::string& text) { return text.empty() ? Value() : Value(text); }

struct Table {
  std::vector<std::string> columns;  ///< In JSON the keys, in lower case with '_'.
  std::vector<std::vector<Value>> rows;
};

/// Pure, for the tests too. A table has two spaces between columns and numbers to the right; every
/// line ends with a newline.
std::string render(const Table& table, Format format);
std::string render(const Fields& fields, Format format);
/// Replaces the characters of `json` that a terminal would obey by escapes of the same meaning.
std::string escape_json_for_terminal(std::string json);
/// What a column or field is called in JSON: "IN SYNC" is "in_sync".
std::string json_key(std::string column);

class Out {
 public:
  Out(Host& host, Format format) : host_(host), format_(format) {}
  Format format() const { return format_; }
  bool json() const { return format_ == Format::kJson; }

  // Errors of all: as Host::write. kClosed: nobody reads any more.
  Result<> table(Task& task, const Table& table) { return raw(task, render(table, format_)); }
  Result<> fields(Task& task, const Fields& fields) { return raw(task, render(fields, format_)); }
  /// As table(), but prints no heading without rows. It then notes `if_empty`, if that is given.
  Result<> rows(Task& task, const Table& list, std::string_view if_empty = {});
  /// Writes `text` unchanged to standard output.
  Result<> raw(Task& task, std::string_view text);
  /// Returns an Out that appends to `into`, which must outlive it. With JSON it omits notes.
  Out collecting(std::string& into) const;
  /// The error to report for a command; nothing if its output was merely closed ("| head").
  std::optional<Error> verdict_on(const Error& error) const;
  /// A line for people only: on standard output with tables, left out with JSON.
  Result<> say(Task& task, std::string_view line);
  /// A line on standard error, for people, in either format.
  Result<> note(Task& task, std::string_view line);
  /// Sets the next step that is printed below the command's error.
  void suggest(std::string step) { suggestion_ = std::move(step); }
  const std::string& suggestion() const { return suggestion_; }

 private:
  Host& host_;
  Format format_;
  std::string suggestion_;
  std::string* collected_ = nullptr;  ///< Instead of the host's streams.
  std::optional<Error> lost_;         ///< Why standard output takes nothing more.
};

}  // namespace taffrail::cli
