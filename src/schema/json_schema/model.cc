#include "schema/json_schema/model.h"

#include "schema/json_schema/text.h"

namespace taffrail::schema::json_schema {
namespace {

std::string describe_to_depth(const Node& given, int depth) {
  constexpr std::string_view kKindNames[] = {"any value", "no value", "null",     "a boolean",
                                             "a string",  "a number", "an array", "an object",
                                             "a const",   "an enum",  "a `not`",  "an `if`",
                                             "a $ref",    "an allOf", "an anyOf", "a oneOf"};
  constexpr size_t kBranchesShownMax = 7;
  const Node& node = given.resolved();
  if (node.integer) return "an integer";
  if (node.kind == Kind::kConst) return "the constant " + excerpt(node.values[0], 40);
  if (!node.is_combined() || node.parts.empty() || depth == 0)
    return std::string(kKindNames[static_cast<size_t>(node.kind)]);
  std::string text;
  for (size_t i = 0; i < node.parts.size(); ++i) {
    if (i > 0) text += node.kind == Kind::kAllOf ? " with " : " or ";
    if (i == kBranchesShownMax) return text + "others";
    text += describe_to_depth(*node.parts[i], depth - 1);
  }
  return text;
}

}  // namespace

std::string describe(const Node& node) { return describe_to_depth(node, 2); }

}  // namespace taffrail::schema::json_schema
