#include "registry/table.h"

#include "registry/guid.h"

namespace taffrail::registry {

bool Table::ByContent::operator()(const Indexed& a, const Indexed& b) const {
  if (a.first != b.first)
    if (const auto order = *a.first <=> *b.first; order != 0) return order < 0;
  return a.second < b.second;
}

std::optional<std::string> Table::apply(const std::optional<std::string>& key,
                                        const std::optional<std::string>& value,
                                        std::string_view author) {
  StoredRecord record = read_record(key, value);
  // Even a record that cannot be read keeps its id.
  reserve_id(record.id);
  usage_.apply(record, author);
  switch (record.kind) {
    case StoredRecord::kSchema: {
      track_spelling(record, *key);
      const SubjectVersion version{*record.subject, record.version};
      unreadable_.erase(version);
      cleared_.erase(version);
      remove(version);
      if (!record.tombstone) put(std::move(record));
      break;
    }
    case StoredRecord::kConfig:
      track_spelling(record, *key);
      configs_.erase(record.subject);
      if (!record.tombstone) configs_.emplace(record.subject, std::move(record.config));
      break;
    case StoredRecord::kMode:
      track_spelling(record, *key);
      modes_.erase(record.subject);
      if (!record.tombstone) modes_.emplace(record.subject, record.mode);
      break;
    case StoredRecord::kDeleteSubject:
      track_spelling(record, *key);
      if (const auto subject = subjects_.find(*record.subject); subject != subjects_.end())
        for (auto& [number, version] : subject->second)
          version.deleted = version.deleted || number <= record.version;
      break;
    case StoredRecord::kClearSubject:
      if (!record.tombstone) clear_deleted(record.subject);
      break;
    case StoredRecord::kNoop:
      break;
    case StoredRecord::kContext:
      anomalies_.context_keys.erase(*key);
      if (!record.tombstone) anomalies_.context_keys.insert(*key);
      break;
    case StoredRecord::kUnreadable:
      ++anomalies_.unreadable_records;
      if (record.subject) unreadable_.insert({*record.subject, record.version});
      return std::move(record.problem);
  }
  return std::nullopt;
}

Table::Key Table::key_of(const StoredRecord& record) {
  return {record.kind, record.subject, record.kind == StoredRecord::kSchema ? record.version : 0};
}

// Compaction compares the bytes of keys, so a tombstone removes the records of one spelling only.
void Table::track_spelling(const StoredRecord& record, const std::string& key) {
  if (key == write_key(record)) return;
  const auto spellings = other_spellings_.try_emplace(key_of(record)).first;
  if (record.tombstone)
    spellings->second.erase(key);
  else
    spellings->second.insert(key);
  if (spellings->second.empty()) other_spellings_.erase(spellings);
}

void Table::add_tombstones(const StoredRecord& record, Batch& batch) const {
  batch.push_back({write_key(record), std::nullopt});
  if (const auto found = other_spellings_.find(key_of(record)); found != other_spellings_.end())
    for (const std::string& key : found->second) batch.push_back({key, std::nullopt});
}

void Table::bind(int32_t id, Id& entry, DefinitionPtr definition) {
  if (entry.definition == definition) return;
  if (entry.definition) {
    by_content_.erase({entry.definition.get(), id});
    by_guid_.erase({guid_of(*entry.definition), id});
  }
  entry.definition = std::move(definition);
  if (entry.definition) {
    by_content_.insert({entry.definition.get(), id});
    by_guid_.insert({guid_of(*entry.definition), id});
  }
}

void Table::put(StoredRecord record) {
  const std::optional<int32_t> same = id_of(record.definition);
  const DefinitionPtr definition =
      same ? ids_.at(*same).definition
           : std::make_shared<const Definition>(std::move(record.definition));
  const SubjectVersion version{*record.subject, record.version};
  Id& entry = ids_[record.id];
  if (entry.definition && *entry.definition != *definition)
    anomalies_.conflicting_ids.insert(record.id);
  bind(record.id, entry, definition);
  entry.uses.insert(version);
  for (const Reference& reference : definition->references)
    referrers_[{reference.subject, reference.version}].insert(version);
  subjects_[version.subject][version.version] = {version.subject, version.version, record.id,
                                                 record.deleted, definition};
}

void Table::remove(const SubjectVersion& version) {
  const auto subject = subjects_.find(version.subject);
  if (subject == subjects_.end()) return;
  const auto node = subject->second.extract(version.version);
  if (node.empty()) return;
  if (subject->second.empty()) subjects_.erase(subject);
  const Version& removed = node.mapped();
  for (const Reference& reference : removed.definition->references) {
    const auto referred = referrers_.find({reference.subject, reference.version});
    if (referred == referrers_.end()) continue;
    referred->second.erase(version);
    if (referred->second.empty()) referrers_.erase(referred);
  }
  Id& entry = ids_.at(removed.id);
  entry.uses.erase(version);
  if (entry.uses.empty()) {
    bind(removed.id, entry, nullptr);
    ids_.erase(removed.id);
    anomalies_.conflicting_ids.erase(removed.id);
  } else if (entry.definition == removed.definition) {
    // If the id is in conflict, the remaining versions may have another definition.
    const SubjectVersion& other = *entry.uses.begin();
    bind(removed.id, entry, find(other.subject, other.version)->definition);
  }
}

void Table::clear_deleted(const Target& target) {
  std::vector<SubjectVersion> deleted;
  const auto collect = [&](const Versions& all) {
    for (const auto& [number, version] : all)
      if (version.deleted) deleted.push_back({version.subject, number});
  };
  if (target)
    collect(versions(*target));
  else
    for (const auto& [name, all] : subjects_) collect(all);
  for (const SubjectVersion& version : deleted) {
    remove(version);
    usage_.apply({StoredRecord::kSchema, version.subject, version.version, /*tombstone=*/true}, {});
  }
  cleared_.insert(deleted.begin(), deleted.end());
}

std::vector<int32_t> Table::cleared_versions(const std::string& subject) const {
  std::vector<int32_t> numbers;
  for (auto each = cleared_.lower_bound({subject, 0});
       each != cleared_.end() && each->subject == subject; ++each)
    numbers.push_back(each->version);
  return numbers;
}

const Table::Versions& Table::versions(const std::string& subject) const {
  const auto found = subjects_.find(subject);
  return found == subjects_.end() ? no_versions_ : found->second;
}

const Version* Table::find(const std::string& subject, int32_t number) const {
  const Versions& all = versions(subject);
  if (number != kLatest) {
    const auto found = all.find(number);
    return found == all.end() ? nullptr : &found->second;
  }
  for (auto each = all.rbegin(); each != all.rend(); ++each)
    if (!each->second.deleted) return &each->second;
  return nullptr;
}

const Table::Id* Table::find(int32_t id) const {
  const auto found = ids_.find(id);
  return found == ids_.end() ? nullptr : &found->second;
}

std::optional<int32_t> Table::id_of(const Definition& definition) const {
  const auto found = by_content_.lower_bound({&definition, INT32_MIN});
  if (found == by_content_.end() || *found->first != definition) return std::nullopt;
  return found->second;
}

std::vector<int32_t> Table::ids_of(SchemaGuid guid) const {
  std::vector<int32_t> ids;
  for (auto each = by_guid_.lower_bound({guid, INT32_MIN});
       each != by_guid_.end() && each->first == guid; ++each)
    ids.push_back(each->second);
  return ids;
}

const std::set<SubjectVersion>& Table::referrers(const SubjectVersion& version) const {
  const auto found = referrers_.find(version);
  return found == referrers_.end() ? no_referrers_ : found->second;
}

int32_t Table::highest_version(const std::string& subject) const {
  const Versions& all = versions(subject);
  const int32_t highest = all.empty() ? 0 : all.rbegin()->first;
  auto unreadable = unreadable_.upper_bound({subject, INT32_MAX});
  if (unreadable == unreadable_.begin() || (--unreadable)->subject != subject) return highest;
  return std::max(highest, unreadable->version);
}

const Config* Table::own_config(const Target& target) const {
  const auto found = configs_.find(target);
  return found == configs_.end() ? nullptr : &found->second;
}

std::optional<Mode> Table::own_mode(const Target& target) const {
  const auto found = modes_.find(target);
  return found == modes_.end() ? std::nullopt : std::optional(found->second);
}

Config Table::config_for(const Target& target) const {
  Config config{.level = Level::kBackward};
  for (const Config* layer : {own_config(std::nullopt), target ? own_config(target) : nullptr}) {
    if (layer == nullptr) continue;
    if (layer->level) config.level = layer->level;
    if (layer->normalize) config.normalize = layer->normalize;
    for (const std::string& name : layer->unsupported) config.unsupported.push_back(name);
  }
  return config;
}

Mode Table::mode_for(const Target& target) const {
  const Mode global = own_mode(std::nullopt).value_or(Mode::kReadWrite);
  return global == Mode::kReadOnlyOverride ? global : own_mode(target).value_or(global);
}

}  // namespace taffrail::registry
