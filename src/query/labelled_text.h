// Reads and removes the labels of schema/labels.h in valid JSON text. Pure.
#pragma once

#include "schema/labels.h"

namespace taffrail::query {

bool has_labels(std::string_view json);

struct LabelledText {
  std::string_view value;
  schema::Notation notation = {};

  /// As schema::to_common_form().
  std::optional<std::string> common_form() const;
  /// Whether it is a time that is not written as milliseconds.
  bool is_converted_time() const {
    return notation.is_time() && notation.unit_nanos() != 1'000'000;
  }
};
/// Takes the labels off the value itself, if it has any. Its parts keep theirs.
LabelledText take_labels(std::string_view json);

/// In both forms a decimal is a number.
enum class Form : uint8_t {
  kSql,      ///< A time is a number of milliseconds, and bytes are {"base64": "..."}.
  kWritten,  ///< Times and bytes stay as their format writes them.
};
/// Returns whether a time was converted, or was left as a number of another unit than SQL's.
bool append_without_labels(std::string& out, std::string_view json, Form form);

}  // namespace taffrail::query
