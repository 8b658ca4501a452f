#include "runtime/note.h"

#include <algorithm>

#include "base/check.h"

namespace taffrail {
namespace {

// Changes only before main(), while the kinds are constructed.
std::vector<const NoteKind*>& declared_kinds() {
  static std::vector<const NoteKind*> kinds;
  return kinds;
}

}  // namespace

NoteKind::NoteKind(std::string_view name)
    : name_(name), slot_(static_cast<uint32_t>(declared_kinds().size())) {
  CHECK(find(name) == nullptr, fmt::format("the kind of note {} is declared once", name));
  auto& kinds = declared_kinds();
  kinds.insert(std::ranges::lower_bound(kinds, name, {}, &NoteKind::name), this);
}

const std::vector<const NoteKind*>& NoteKind::all() { return declared_kinds(); }

const NoteKind* NoteKind::find(std::string_view name) {
  const auto at = std::ranges::lower_bound(all(), name, {}, &NoteKind::name);
  return at != all().end() && (*at)->name() == name ? *at : nullptr;
}

Note& Note::about(Subject subject) {
  subjects.push_back(std::move(subject));
  return *this;
}

Note& Note::value(std::string_view name, int64_t number) {
  values.emplace_back(name, number);
  return *this;
}

Note& Note::names(std::string id, std::string readable) {
  aliases.emplace_back(std::move(id), std::move(readable));
  return *this;
}

}  // namespace taffrail
