#include "schema/avro/types.h"

#include "base/printable.h"
#include "base/text/utf8.h"

namespace taffrail::schema::avro {
namespace {

constexpr std::string_view kKindWords[] = {"null",   "boolean", "int",    "long",  "float",
                                           "double", "bytes",   "string", "array", "map",
                                           "union",  "record",  "enum",   "fixed"};

}  // namespace

std::string_view word_of(Kind kind) { return kKindWords[static_cast<size_t>(kind)]; }

std::optional<Kind> kind_of(std::string_view word) {
  for (size_t i = 0; i < std::size(kKindWords); ++i)
    if (word == kKindWords[i]) return static_cast<Kind>(i);
  return std::nullopt;
}

std::string_view namespace_of(std::string_view full_name) {
  const size_t dot = full_name.rfind('.');
  return full_name.substr(0, dot == std::string_view::npos ? 0 : dot);
}

std::string_view simple_name_of(std::string_view full_name) {
  // Without a dot, rfind() gives npos, and the sum is 0.
  return full_name.substr(full_name.rfind('.') + 1);
}

std::optional<uint32_t> Node::position_of(std::string_view member) const {
  const auto found = positions.find(member);
  if (found == positions.end()) return std::nullopt;
  return found->second;
}

std::string excerpt(std::string_view text) { return printable(shortened(text, 120)); }

std::string describe(const Node& type) {
  if (is_named(type.kind)) return std::string(word_of(type.kind)) + " " + excerpt(type.name);
  if (type.kind != Kind::kUnion) return type.name;
  std::string text = "[";
  for (size_t i = 0; i < type.branches.size(); ++i) {
    if (i == 8) return text + ", ...]";
    text += (i == 0 ? "" : ", ") + excerpt(type.branches[i]->name);
  }
  return text + "]";
}

std::string Path::text(const Node& root) const {
  constexpr size_t kShownAtEachEnd = 8;
  std::string text = excerpt(simple_name_of(root.name));
  for (size_t i = 0; i < steps_.size(); ++i) {
    if (i < kShownAtEachEnd || steps_.size() - i <= kShownAtEachEnd)
      text += steps_[steps_.size() - 1 - i];
    else if (i == kShownAtEachEnd)
      text += ".(...)";
  }
  return text;
}

}  // namespace taffrail::schema::avro
