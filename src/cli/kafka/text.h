// Numbers, lists and durations as Kafka's tools read and write them. Pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/iso_duration.h"
#include "base/result.h"
#include "base/units.h"

namespace re2 {
class RE2;
}

namespace taffrail::cli {

/// The pieces between separators. As in Java, empty pieces at the end are left out.
std::vector<std::string> pieces_of(std::string_view text, std::string_view separator);

/// A number as Java prints it: "75.0", "1.5E7".
std::string java_text(double value);
std::string java_text(float value);

/// Why `expression` is no regular expression; nothing if it is one.
std::optional<std::string> fault_of_regex(const std::string& expression);

/// Kafka's filter of topics: names or regular expressions between commas. An empty filter, as from
/// an unset variable of a shell, matches nothing.
class TopicFilter {
 public:
  /// Errors: kInvalid. That includes look-arounds and back references, which RE2 does not have.
  static Result<TopicFilter> of(std::string_view filter);
  bool matches(std::string_view name) const;

 private:
  std::shared_ptr<const re2::RE2> compiled_;  ///< Null for the empty filter.
};

}  // namespace taffrail::cli
