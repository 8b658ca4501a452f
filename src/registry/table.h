// The state of a registry: the result of applying the records of its topic in order. It does no I/O
// and parses no schema. A record costs a logarithm of the table's size for each version and
// reference that it changes, and each text is stored once.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/schema_guid.h"
#include "registry/usage.h"

namespace taffrail::registry {

/// The subject of a config or mode. Nothing stands for the whole registry.
using Target = std::optional<std::string>;

class Table {
 public:
  /// A subject's versions by number, including those that are softly deleted.
  using Versions = std::map<int32_t, Version>;
  struct Id {
    DefinitionPtr definition;
    std::set<SubjectVersion> uses;  ///< Never empty.
  };
  /// Records that were skipped or that contradict others.
  struct Anomalies {
    uint64_t unreadable_records = 0;
    /// Another registry gave these ids to more than one schema. The last record counts.
    std::set<int32_t> conflicting_ids;
    std::set<std::string> context_keys;
  };

  /// Returns the reason if the record is skipped because it cannot be read.
  std::optional<std::string> apply(const std::optional<std::string>& key,
                                   const std::optional<std::string>& value,
                                   std::string_view author = {});
  /// Records that `id` has been given out, although no record may say so any more.
  void reserve_id(int32_t id) { highest_id_ = std::max(highest_id_, id); }

  // Pointers and references are valid until the next apply(). Null means that there is none.
  const std::map<std::string, Versions>& subjects() const { return subjects_; }
  /// Empty for an unknown subject.
  const Versions& versions(const std::string& subject) const;
  /// kLatest finds the highest version that is not deleted; a number also finds a deleted one.
  const Version* find(const std::string& subject, int32_t number) const;
  const Id* find(int32_t id) const;
  /// The lowest id of exactly this definition.
  std::optional<int32_t> id_of(const Definition& definition) const;
  /// The ids whose definitions have this GUID, in order.
  std::vector<int32_t> ids_of(SchemaGuid guid) const;
  /// The versions that refer to `version` directly, including those that are softly deleted.
  const std::set<SubjectVersion>& referrers(const SubjectVersion& version) const;

  size_t id_count() const { return ids_.size(); }
  /// The highest id of any record, even if it was deleted or cannot be read (I-H1).
  int32_t highest_id() const { return highest_id_; }
  /// Counts deleted versions and those whose record cannot be read; 0 if there is none.
  int32_t highest_version(const std::string& subject) const;

  const std::map<Target, Config>& configs() const { return configs_; }
  const Config* own_config(const Target& target) const;
  std::optional<Mode> own_mode(const Target& target) const;
  /// What is in force: the target's own, or else the global one, or else the default. The result
  /// always has a level.
  Config config_for(const Target& target) const;
  Mode mode_for(const Target& target) const;

  /// Appends a tombstone for each spelling of the record's key that was seen, and for our own.
  void add_tombstones(const StoredRecord& record, Batch& batch) const;
  /// The numbers of the versions that only CLEAR_SUBJECT has removed. Their records are still in
  /// the topic, and stay without effect only while the DELETE_SUBJECT before that is there too.
  std::vector<int32_t> cleared_versions(const std::string& subject) const;
  const Anomalies& anomalies() const { return anomalies_; }
  const Usage& usage() const { return usage_; }

 private:
  using Key = std::tuple<StoredRecord::Kind, Target, int32_t>;
  using Indexed = std::pair<const Definition*, int32_t>;
  struct ByContent {
    bool operator()(const Indexed& a, const Indexed& b) const;
  };

  static Key key_of(const StoredRecord& record);
  void track_spelling(const StoredRecord& record, const std::string& key);
  void put(StoredRecord record);
  void remove(const SubjectVersion& version);
  void clear_deleted(const Target& target);
  void bind(int32_t id, Id& entry, DefinitionPtr definition);

  std::map<std::string, Versions> subjects_;
  std::map<int32_t, Id> ids_;
  std::set<Indexed, ByContent> by_content_;           ///< One for each entry of ids_.
  std::set<std::pair<SchemaGuid, int32_t>> by_guid_;  ///< The same.
  std::map<SubjectVersion, std::set<SubjectVersion>> referrers_;
  std::set<SubjectVersion> unreadable_;
  std::set<SubjectVersion> cleared_;
  std::map<Target, Config> configs_;
  std::map<Target, Mode> modes_;
  std::map<Key, std::set<std::string>> other_spellings_;
  int32_t highest_id_ = 0;
  Anomalies anomalies_;
  Usage usage_;
  Versions no_versions_;
  std::set<SubjectVersion> no_referrers_;
};

}  // namespace taffrail::registry
