#include "registry/usage.h"

#include <fmt/core.h>

#include "base/schema_limits.h"

namespace taffrail::registry {
namespace {

// A table keeps each name in several indexes.
int64_t entry_bytes(const std::string& name) { return Usage::kEntryBytes + 4 * std::ssize(name); }

int64_t charged_bytes(const StoredRecord& record) {
  const bool is_kept = record.kind == StoredRecord::kSchema ||
                       record.kind == StoredRecord::kConfig || record.kind == StoredRecord::kMode;
  if (!is_kept || record.tombstone || !record.subject) return 0;
  const Definition& definition = record.definition;
  int64_t bytes = entry_bytes(*record.subject) + std::ssize(definition.text) +
                  std::ssize(definition.metadata) + std::ssize(definition.rule_set);
  for (const Reference& reference : definition.references)
    bytes += entry_bytes(reference.subject) + std::ssize(reference.name);
  return bytes;
}

int64_t sum_under(const std::map<std::string, int64_t>& sums, const std::string& name) {
  const auto found = sums.find(name);
  return found == sums.end() ? 0 : found->second;
}

}  // namespace

Usage::Key Usage::key_of(const StoredRecord& record) {
  return {record.subject.value_or(""), record.kind, record.version};
}

void Usage::add(const std::string& subject, const std::string& author, int64_t bytes) {
  total_bytes_ += bytes;
  if ((by_subject_[subject] += bytes) == 0) by_subject_.erase(subject);
  if ((by_author_[author] += bytes) == 0) by_author_.erase(author);
}

void Usage::apply(const StoredRecord& record, std::string_view author) {
  if (!record.subject) return;
  if (const auto old = charges_.extract(key_of(record)))
    add(*record.subject, old.mapped().author, -old.mapped().bytes);
  Charge charge{charged_bytes(record), std::string(author)};
  if (charge.bytes == 0) return;
  add(*record.subject, charge.author, charge.bytes);
  charges_.emplace(key_of(record), std::move(charge));
}

std::string Usage::author_for(const StoredRecord& record, const std::string& writer) const {
  if (charged_bytes(record) == 0) return {};
  const auto old = charges_.find(key_of(record));
  return old == charges_.end() ? writer : old->second.author;
}

Outcome<> Usage::check(const StoredRecord& record, const std::string& author,
                       const Limits& limits) const {
  const auto old = charges_.find(key_of(record));
  const int64_t more = charged_bytes(record) - (old == charges_.end() ? 0 : old->second.bytes);
  if (more <= 0) return {};
  // A subject may need another mode before its versions can be deleted.
  if (record.kind != StoredRecord::kSchema && by_subject_.contains(*record.subject)) return {};
  const auto within = [more](std::string_view whose, int64_t used, std::string_view config,
                             int64_t limit) -> Outcome<> {
    if (used + more <= limit) return {};
    return refuse(
        rest::kSchemaTooLarge,
        fmt::format("The schemas of {} would take {} bytes, and {} is {}. Delete versions "
                    "permanently, or raise that config of the cluster",
                    whose, used + more, config, limit));
  };
  TRY(within("this subject", sum_under(by_subject_, *record.subject), kSubjectBytesConfig,
             limits.of_subject_bytes));
  if (!author.empty())
    TRY(within(author, sum_under(by_author_, author), kUserSchemasBytesConfig,
               limits.of_user_bytes));
  return within("the registry", total_bytes_, kSchemasBytesConfig, limits.in_all_bytes);
}

}  // namespace taffrail::registry
