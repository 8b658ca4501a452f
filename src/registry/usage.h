// Counts the bytes of a registry's versions, configs and modes: in all, by subject and by author.
// Limits are checked only before a write that adds bytes, so a registry above them still opens, and
// can be shrunk.
#pragma once

#include <map>
#include <string>
#include <tuple>

#include "registry/records.h"
#include "registry/refusal.h"

namespace taffrail::registry {

/// The values of the configs in base/schema_limits.h.
struct Limits {
  int64_t in_all_bytes = 0;
  int64_t of_subject_bytes = 0;
  int64_t of_user_bytes = 0;
};

class Usage {
 public:
  /// Each version, reference, config and mode counts so much besides its texts, for the indexes.
  static constexpr int64_t kEntryBytes = 1024;

  /// Replaces the charge for the record's key. `author` is empty if it is not known.
  void apply(const StoredRecord& record, std::string_view author);
  /// Whom a new record of this key is charged to. A key keeps its first author.
  std::string author_for(const StoredRecord& record, const std::string& writer) const;
  /// Errors: 42209, which names the config, if the record would add bytes beyond a limit.
  Outcome<> check(const StoredRecord& record, const std::string& author,
                  const Limits& limits) const;
  int64_t total_bytes() const { return total_bytes_; }

 private:
  using Key = std::tuple<std::string, StoredRecord::Kind, int32_t>;
  struct Charge {
    int64_t bytes = 0;
    std::string author;
  };
  static Key key_of(const StoredRecord& record);
  void add(const std::string& subject, const std::string& author, int64_t bytes);

  std::map<Key, Charge> charges_;
  std::map<std::string, int64_t> by_subject_;
  std::map<std::string, int64_t> by_author_;
  int64_t total_bytes_ = 0;
};

}  // namespace taffrail::registry
