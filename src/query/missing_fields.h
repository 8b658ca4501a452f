// Finds the names that were looked up in JSON and never found, which are probably misspelt. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace taffrail::query {

class MissingFields {
 public:
  /// What runs without an end reports after this many records.
  static constexpr int64_t kRecordsBeforeNote = 5000;

  /// Records a lookup of the member `name` in `json`, which is valid JSON.
  void add(std::string_view json, std::string_view name, bool is_found);
  /// A sentence about the names that were never found, which may hold any bytes. It is empty if
  /// there are none. Each name is reported only once.
  std::string take_note();

 private:
  struct Name {
    std::string text;
    bool is_missing = false;
    std::string suggestion = {};
  };
  std::vector<Name> names_;
};

}  // namespace taffrail::query
