#include "registry/decisions.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/printable.h"

namespace taffrail::registry {
namespace {

std::string describe_target(const Target& target) {
  return target ? fmt::format("Subject '{}'", *target) : "The registry";
}

Outcome<> check_not_read_only(const Table& table, const Target& target) {
  const Mode mode = table.mode_for(target);
  if (mode != Mode::kReadOnly && mode != Mode::kReadOnlyOverride) return {};
  return refuse(rest::kNotPermitted,
                fmt::format("{} is in read-only mode", describe_target(target)));
}

StoredRecord record_of(const Version& version) {
  return {.kind = StoredRecord::kSchema,
          .subject = version.subject,
          .version = version.version,
          .id = version.id,
          .deleted = version.deleted,
          .definition = *version.definition};
}

// A softly deleted version still resolves by id, so it still needs what it refers to. Otherwise the
// number of the referenced version could be given to another schema, and the id would change its
// meaning (I-H1).
Outcome<> check_unreferenced(const Table& table, const Version& version, bool permanent,
                             bool with_its_subject) {
  for (const SubjectVersion& referrer : table.referrers({version.subject, version.version})) {
    if (referrer.subject == version.subject &&
        (with_its_subject || referrer.version == version.version))
      continue;
    if (!permanent && table.find(referrer.subject, referrer.version)->deleted) continue;
    return std::unexpected(
        Refusal{rest::kReferenceExists,
                fmt::format("One or more references exist to version {} of subject '{}'. "
                            "Delete the schemas that refer to it {}first",
                            version.version, version.subject, permanent ? "permanently " : ""),
                referrer.subject});
  }
  return {};
}

// As in Confluent's registry, a subject's config and mode end with its last version.
void drop_settings(const Table& table, const std::string& subject, Batch& batch) {
  if (table.own_config(subject) != nullptr)
    table.add_tombstones({.kind = StoredRecord::kConfig, .subject = subject}, batch);
  if (table.own_mode(subject))
    table.add_tombstones({.kind = StoredRecord::kMode, .subject = subject}, batch);
}

// Returns the size of the keys that were added.
size_t erase_version(const Table& table, const Version& version, Batch& batch) {
  if (batch.empty()) batch.push_back(highest_id_record(table));
  const size_t first = batch.size();
  table.add_tombstones(
      {.kind = StoredRecord::kSchema, .subject = version.subject, .version = version.version},
      batch);
  size_t bytes = 0;
  for (size_t i = first; i < batch.size(); ++i) bytes += batch[i].key.size();
  return bytes;
}

// Comes before a record that replaces the subject's DELETE_SUBJECT. Otherwise compaction would
// bring back the versions that another registry has cleared without tombstones.
void erase_cleared(const Table& table, const std::string& subject, Batch& batch) {
  for (const int32_t number : table.cleared_versions(subject))
    erase_version(table, {.subject = subject, .version = number}, batch);
}

Outcome<int32_t> choose_version(const Table& table, const Addition& addition) {
  const int32_t highest = table.highest_version(addition.subject);
  if (addition.id && addition.version) {
    const Version* taken = table.find(addition.subject, *addition.version);
    if (taken == nullptr || taken->id == *addition.id) return *addition.version;
    return refuse(rest::kNotPermitted,
                  fmt::format("Version {} of subject '{}' has id {}, and cannot be "
                              "overwritten. Delete it permanently first",
                              taken->version, taken->subject, taken->id));
  }
  if (highest == INT32_MAX)
    return refuse(
        rest::kNotPermitted,
        fmt::format("Subject '{}' has reached the highest version, {}", addition.subject, highest));
  if (addition.version && *addition.version != highest + 1)
    return refuse(rest::kInvalidSchema,
                  fmt::format("Version is not one more than previous version: the next "
                              "version of subject '{}' is {}",
                              addition.subject, highest + 1));
  return highest + 1;
}

Outcome<int32_t> choose_id(const Table& table, const Addition& addition) {
  if (addition.id) {
    const Table::Id* taken = table.find(*addition.id);
    if (taken == nullptr || *taken->definition == addition.definition) return *addition.id;
    return refuse(rest::kNotPermitted,
                  fmt::format("Overwrite new schema with id {} is not permitted: the id "
                              "belongs to another schema",
                              *addition.id));
  }
  if (const std::optional<int32_t> same = table.id_of(addition.definition)) return *same;
  if (table.highest_id() == INT32_MAX)
    return refuse(rest::kNotPermitted,
                  fmt::format("The registry has given out the highest id, {}. A new schema "
                              "needs an unused id and the mode IMPORT",
                              INT32_MAX));
  return std::max(table.highest_id() + 1, addition.least_id);
}

}  // namespace

Outcome<> check_subject(const std::string& subject) {
  const auto invalid = [](std::string_view why) {
    return refuse(rest::kInvalidSubject,
                  fmt::format("The specified subject is not valid: {}", why));
  };
  if (subject.empty() || subject.size() > kSubjectBytesMax)
    return invalid(fmt::format("a subject has 1 to {} bytes", kSubjectBytesMax));
  if (has_context(subject)) return invalid("it names a context, and contexts are not supported");
  if (subject == "__GLOBAL") return invalid("the name is reserved");
  for (std::string_view rest = subject; !rest.empty();) {
    const std::optional<uint32_t> character = take_character(rest);
    if (!character) return invalid("it is not UTF-8");
    if (*character < 0x20 || (*character >= 0x7f && *character < 0xa0))
      return invalid("it contains a control character");
  }
  return {};
}

Outcome<> check_supported(const Config& config, const Target& target) {
  if (config.unsupported.empty()) return {};
  return refuse(rest::kNotPermitted,
                fmt::format("{} is under a config with the field {}, which another registry "
                            "has set and Taffrail does not support. Delete that config",
                            describe_target(target), config.unsupported.front()));
}

Outcome<> require_subject(const Table& table, const std::string& subject, bool deleted) {
  if (deleted ? !table.versions(subject).empty() : table.find(subject, kLatest) != nullptr)
    return {};
  return refuse(rest::kSubjectNotFound, fmt::format("Subject '{}' not found.", subject));
}

Outcome<Version> find_version(const Table& table, const std::string& subject, int32_t number,
                              bool deleted) {
  const Version* found = table.find(subject, number);
  if (found != nullptr && (deleted || !found->deleted)) return *found;
  TRY(require_subject(table, subject, deleted));
  return refuse(rest::kVersionNotFound, fmt::format("Version {} not found.", number));
}

Outcome<> check_may_add(const Table& table, const std::string& subject, bool has_id) {
  TRY(check_subject(subject));
  TRY(check_not_read_only(table, subject));
  const bool imports = table.mode_for(subject) == Mode::kImport;
  if (has_id && !imports)
    return refuse(rest::kNotPermitted,
                  fmt::format("Subject '{}' is not in import mode, so a schema cannot "
                              "bring its own id",
                              subject));
  if (!has_id && imports)
    return refuse(rest::kNotPermitted,
                  fmt::format("Subject '{}' is not in read-write mode. In import mode, a "
                              "new schema needs an id",
                              subject));
  return imports ? Outcome<>() : check_supported(table.config_for(subject), subject);
}

Outcome<Batch> decide_add(const Table& table, const Addition& addition, Version& added) {
  TRY(check_may_add(table, addition.subject, addition.id.has_value()));
  for (const Reference& reference : addition.definition.references) {
    const Version* referred = table.find(reference.subject, reference.version);
    if (referred != nullptr && (addition.id || !referred->deleted)) continue;
    return refuse(rest::kInvalidSchema,
                  fmt::format("Invalid schema: it refers to version {} of subject '{}', "
                              "which has been deleted",
                              reference.version, reference.subject));
  }
  const int32_t number = TRY(choose_version(table, addition));
  const int32_t id = TRY(choose_id(table, addition));
  added = {addition.subject, number, id, false,
           std::make_shared<const Definition>(addition.definition)};
  RawRecord record = write_record(record_of(added));
  // A version is acknowledged only if every gateway will read it back unchanged (I-H2).
  const StoredRecord stored = read_record(record.key, record.value);
  if (stored.kind != StoredRecord::kSchema || stored.definition != addition.definition)
    return refuse(rest::kInvalidSchema,
                  "Invalid schema: it cannot be stored unchanged; " +
                      (stored.problem.empty() ? "it is not UTF-8" : stored.problem));
  return Batch{std::move(record)};
}

Outcome<Batch> decide_delete_version(const Table& table, const std::string& subject, int32_t number,
                                     bool permanent, int32_t& deleted) {
  Version version = TRY(find_version(table, subject, number, /*deleted=*/true));
  if (!permanent && version.deleted)
    return refuse(rest::kVersionSoftDeleted,
                  fmt::format("Subject '{}' Version {} was soft deleted. Set permanent=true "
                              "to delete permanently",
                              subject, version.version));
  TRY(check_not_read_only(table, subject));
  TRY(check_unreferenced(table, version, permanent, /*with_its_subject=*/false));
  if (permanent && !version.deleted)
    return refuse(rest::kVersionNotSoftDeleted,
                  fmt::format("Subject '{}' Version {} was not deleted first before being "
                              "permanently deleted",
                              subject, version.version));
  deleted = version.version;
  const Table::Versions& all = table.versions(subject);
  Batch batch;
  if (permanent) {
    erase_version(table, version, batch);
    if (all.size() > 1) return batch;
    erase_cleared(table, subject, batch);
    table.add_tombstones({.kind = StoredRecord::kDeleteSubject, .subject = subject}, batch);
    return batch;
  }
  version.deleted = true;
  batch.push_back(write_record(record_of(version)));
  if (std::ranges::count_if(all, [](const auto& each) { return !each.second.deleted; }) == 1)
    drop_settings(table, subject, batch);
  return batch;
}

Outcome<Batch> decide_delete_subject(const Table& table, const std::string& subject, bool permanent,
                                     DeletedVersions& deleted) {
  TRY(require_subject(table, subject, /*deleted=*/true));
  const bool is_live = table.find(subject, kLatest) != nullptr;
  if (!permanent && !is_live)
    return refuse(rest::kSubjectSoftDeleted,
                  fmt::format("Subject '{}' was soft deleted. Set permanent=true to delete "
                              "permanently",
                              subject));
  TRY(check_not_read_only(table, subject));
  if (permanent && is_live)
    return refuse(rest::kSubjectNotSoftDeleted,
                  fmt::format("Subject '{}' was not deleted first before being permanently "
                              "deleted",
                              subject));
  const Table::Versions& all = table.versions(subject);
  for (const auto& [number, version] : all)
    if (permanent || !version.deleted)
      TRY(check_unreferenced(table, version, permanent, /*with_its_subject=*/true));
  deleted = {};
  Batch batch;
  StoredRecord marker{.kind = StoredRecord::kDeleteSubject, .subject = subject};
  if (!permanent) {
    for (const auto& [number, version] : all)
      if (!version.deleted) deleted.numbers.push_back(number);
    erase_cleared(table, subject, batch);
    // Compaction keeps only the last of these records, so it covers the deleted versions too.
    marker.version = all.rbegin()->first;
    batch.push_back(write_record(marker));
    drop_settings(table, subject, batch);
    return batch;
  }
  // A version may refer to an earlier one of its subject, so the highest goes first.
  size_t bytes = 0;
  for (auto each = all.rbegin(); each != all.rend() && bytes < kTombstoneBytesMax; ++each) {
    bytes += erase_version(table, each->second, batch);
    deleted.numbers.push_back(each->first);
  }
  deleted.is_complete = deleted.numbers.size() == all.size();
  if (!deleted.is_complete) return batch;
  erase_cleared(table, subject, batch);
  table.add_tombstones(marker, batch);
  return batch;
}

Outcome<Batch> decide_set_config(const Table& table, const Target& target, const Config& change) {
  if (target) TRY(check_subject(*target));
  TRY(check_not_read_only(table, target));
  const Config* before = table.own_config(target);
  Config config = before != nullptr ? *before : Config();
  TRY(check_supported(config, target));
  if (change.level) config.level = change.level;
  if (change.normalize) config.normalize = change.normalize;
  if (before != nullptr && *before == config) return Batch();
  return Batch{write_record({.kind = StoredRecord::kConfig, .subject = target, .config = config})};
}

Outcome<Batch> decide_delete_config(const Table& table, const Target& target, Config& before) {
  const bool exists = table.own_config(target) != nullptr;
  if (target && !exists)
    return refuse(rest::kSubjectNotFound, fmt::format("Subject '{}' not found.", *target));
  TRY(check_not_read_only(table, target));
  before = table.config_for(target);
  Batch batch;
  if (exists) table.add_tombstones({.kind = StoredRecord::kConfig, .subject = target}, batch);
  return batch;
}

Outcome<Batch> decide_set_mode(const Table& table, const Target& target, Mode mode, bool force) {
  if (target) TRY(check_subject(*target));
  if (target && mode == Mode::kReadOnlyOverride)
    return refuse(rest::kInvalidMode,
                  "Invalid mode: READONLY_OVERRIDE applies only to the whole registry");
  if (mode == Mode::kImport && table.mode_for(target) != Mode::kImport && !force) {
    const auto is_live = [&](const auto& each) { return table.find(each.first, kLatest); };
    if (target ? table.find(*target, kLatest) != nullptr
               : std::ranges::any_of(table.subjects(), is_live))
      return refuse(rest::kNotPermitted,
                    "Cannot import since found existing subjects. Set force=true to import "
                    "beside them");
  }
  if (table.own_mode(target) == mode) return Batch();
  return Batch{write_record({.kind = StoredRecord::kMode, .subject = target, .mode = mode})};
}

Outcome<Batch> decide_delete_mode(const Table& table, const Target& target, Mode& before) {
  const std::optional<Mode> mode = table.own_mode(target);
  if (target && !mode)
    return refuse(rest::kSubjectNotFound, fmt::format("Subject '{}' not found.", *target));
  before = mode.value_or(Mode::kReadWrite);
  Batch batch;
  if (mode) table.add_tombstones({.kind = StoredRecord::kMode, .subject = target}, batch);
  return batch;
}

RawRecord highest_id_record(const Table& table) {
  return write_record({.kind = StoredRecord::kNoop, .id = table.highest_id()});
}

}  // namespace taffrail::registry
