#include "controller/field_lister.h"

#include <fmt/core.h>

namespace taffrail {

void FieldLister::add(std::string_view type, const char* name) {
  text_ += fmt::format("{}{} `{}`", text_.empty() ? "" : ", ", type, name);
}

void FieldLister::add_list(std::string_view fields, const char* name) {
  add(fmt::format("list of ({})", fields), name);
}

void FieldLister::add_range(const char* name, int first, int last) {
  add("i8", name);
  text_ += fmt::format(" ({} to {})", first, last);
}

}  // namespace taffrail
