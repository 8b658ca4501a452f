// The right to read. A version is readable if its subject is, or if a readable version refers to
// it. An id is readable if one of its versions is.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "registry/registry.h"

namespace taffrail::registry {

class Store;

/// Those of `subjects` that the caller may read.
Outcome<std::set<std::string>> readable_among(Task& task, const Access& access,
                                              std::vector<std::string> subjects);
Outcome<bool> may_read_subject(Task& task, const Access& access, const std::string& subject);
/// Whether the caller may read one of `versions`.
Outcome<bool> may_read_any(Task& task, const Access& access, const Store& store,
                           std::vector<SubjectVersion> versions);
/// False if the table does not have the id.
Outcome<bool> may_read_id(Task& task, const Access& access, const Store& store, int32_t id);
/// Audits and returns the refusal for a subject that may not be read, whether it exists or not.
std::unexpected<Refusal> refuse_hidden(const Access& access, const std::string& subject);

/// The refusal for a schema that is missing, or whose `ids` may not be read. The two look the same
/// to the caller, and only the latter is audited.
std::unexpected<Refusal> refuse_schema(const Access& access, const Store& store,
                                       const std::vector<int32_t>& ids, std::string_view name);

}  // namespace taffrail::registry
