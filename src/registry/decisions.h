// The registry's decisions: pure functions from a table to the batch of records that makes a
// change, or to a refusal with Confluent's number. An empty batch means that nothing has to change.
// No refusal names a subject other than those of the request.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "registry/refusal.h"
#include "registry/table.h"

namespace taffrail::registry {

inline constexpr size_t kSubjectBytesMax = 1024;
/// A permanent deletion of a subject takes several batches if its tombstones exceed this size.
inline constexpr ByteCount kTombstoneBytesMax = 256_KiB;

/// Errors: 42208.
Outcome<> check_subject(const std::string& subject);
/// Errors: 42205 if the config has a field that we do not act on.
Outcome<> check_supported(const Config& config, const Target& target);
/// `number` may be kLatest, which never finds a deleted version. Errors: 40401, 40402.
Outcome<Version> find_version(const Table& table, const std::string& subject, int32_t number,
                              bool deleted);
/// Errors: 40401 unless the subject has a version; softly deleted ones count if `deleted` is set.
Outcome<> require_subject(const Table& table, const std::string& subject, bool deleted);

/// A new version whose schema the subject does not have yet.
struct Addition {
  std::string subject;
  Definition definition;
  std::optional<int32_t> id = {};
  std::optional<int32_t> version = {};
  int32_t least_id = 0;  ///< For an id that the registry chooses.
};

/// Whether the subject's mode and config allow a new version, with or without an id of the
/// caller's.
Outcome<> check_may_add(const Table& table, const std::string& subject, bool has_id);
/// Chooses the id and the version, and sets `added`. The caller has checked compatibility.
Outcome<Batch> decide_add(const Table& table, const Addition& addition, Version& added);

/// Sets `deleted` to the version's number.
Outcome<Batch> decide_delete_version(const Table& table, const std::string& subject, int32_t number,
                                     bool permanent, int32_t& deleted);
struct DeletedVersions {
  std::vector<int32_t> numbers;
  bool is_complete = true;  ///< False: decide again for the remaining, lower versions.
};
Outcome<Batch> decide_delete_subject(const Table& table, const std::string& subject, bool permanent,
                                     DeletedVersions& deleted);

/// Sets the fields that `change` has, and keeps the others.
Outcome<Batch> decide_set_config(const Table& table, const Target& target, const Config& change);
/// Sets `before` to the config that was in force.
Outcome<Batch> decide_delete_config(const Table& table, const Target& target, Config& before);
/// Without `force`, IMPORT is refused if the target has versions that are not deleted.
Outcome<Batch> decide_set_mode(const Table& table, const Target& target, Mode mode, bool force);
Outcome<Batch> decide_delete_mode(const Table& table, const Target& target, Mode& before);

/// The record that keeps the table's highest id after the versions that show it are gone.
RawRecord highest_id_record(const Table& table);

}  // namespace taffrail::registry
