#include "registry/rights.h"

#include <fmt/core.h>

#include "registry/references.h"
#include "registry/store.h"

namespace taffrail::registry {

Outcome<std::set<std::string>> readable_among(Task& task, const Access& access,
                                              std::vector<std::string> subjects) {
  if (access.readable && !subjects.empty())
    subjects = TRY(access.readable(task, std::move(subjects)));
  return std::set<std::string>(std::make_move_iterator(subjects.begin()),
                               std::make_move_iterator(subjects.end()));
}

Outcome<bool> may_read_subject(Task& task, const Access& access, const std::string& subject) {
  return !access.readable || !TRY(access.readable(task, {subject})).empty();
}

Outcome<bool> may_read_any(Task& task, const Access& access, const Store& store,
                           std::vector<SubjectVersion> versions) {
  return !TRY(readable_among(task, access,
                             subjects_that_reveal(store.table(), std::move(versions))))
              .empty();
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

std::unexpected<Refusal> refuse_hidden(const std::string& subject) {
  return refuse(rest::kForbidden,
                fmt::format("Reading subject '{}' needs the right to describe its topic", subject));
}

}  // namespace taffrail::registry
