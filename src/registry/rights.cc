#include "registry/rights.h"

#include <fmt/core.h>

#include "registry/references.h"
#include "registry/store.h"

namespace taffrail::registry {

Outcome<std::set<std::string>> readable_among(Task& task, const Access& access,
                                              std::vector<std::string> subjects) {
  if (!subjects.empty())
    subjects = TRY(access.readable(task, std::move(subjects), Asking::kToFilter));
  return std::set<std::string>(std::make_move_iterator(subjects.begin()),
                               std::make_move_iterator(subjects.end()));
}

Outcome<bool> may_read_subject(Task& task, const Access& access, const std::string& subject) {
  return !TRY(access.readable(task, {subject}, Asking::kForAny)).empty();
}

Outcome<bool> may_read_any(Task& task, const Access& access, const Store& store,
                           std::vector<SubjectVersion> versions) {
  std::vector<std::string> subjects = subjects_that_reveal(store.table(), std::move(versions));
  return !subjects.empty() &&
         !TRY(access.readable(task, std::move(subjects), Asking::kForAny)).empty();
}

Outcome<bool> may_read_id(Task& task, const Access& access, const Store& store, int32_t id) {
  const Table::Id* entry = store.table().find(id);
  if (entry == nullptr) return false;
  // Thousands of subjects may share an id, and the first usually decides.
  if (TRY(may_read_subject(task, access, std::string(entry->uses.begin()->subject)))) return true;
  entry = store.table().find(id);
  if (entry == nullptr) return false;
  return may_read_any(task, access, store, {entry->uses.begin(), entry->uses.end()});
}

std::unexpected<Refusal> refuse_hidden(const Access& access, const std::string& subject) {
  access.audit_refusal(subject);
  return refuse(rest::kForbidden,
                fmt::format("Reading subject '{}' needs the right to describe its topic", subject));
}

std::unexpected<Refusal> refuse_schema(const Access& access, const Store& store,
                                       const std::vector<int32_t>& ids, std::string_view name) {
  if (const Table::Id* hidden = ids.empty() ? nullptr : store.table().find(ids.front()))
    access.audit_refusal(hidden->uses.begin()->subject);
  return refuse(rest::kSchemaNotFound, fmt::format("Schema {} not found", name));
}

}  // namespace taffrail::registry
