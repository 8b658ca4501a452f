#include "cli/apply/yaml.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "cli/words.h"

namespace taffrail::cli {
namespace {

std::unexpected<Error> must_be(const YamlNode& node, std::string_view what) {
  return node.mistake(fmt::format("{} must be {}", node.key.empty() ? "this" : node.key, what));
}

}  // namespace

const YamlNode& YamlNode::operator[](std::string_view name) const {
  static const YamlNode kNone;
  const auto found = std::ranges::find(children, name, &YamlNode::key);
  return found == children.end() ? kNone : *found;
}

Result<std::span<const YamlNode>> YamlNode::members() const {
  if (kind == kScalar || kind == kList) return must_be(*this, "a mapping, as in \"NAME: VALUE\"");
  return std::span(children);
}

Result<std::span<const YamlNode>> YamlNode::items() const {
  if (kind == kScalar || kind == kMapping)
    return must_be(*this, "a list, with \"- \" before each item");
  return std::span(children);
}

Result<> YamlNode::check_keys(std::vector<std::string> optional,
                              const std::vector<std::string>& required) const {
  optional.insert(optional.begin(), required.begin(), required.end());
  for (const YamlNode& member : TRY(members())) {
    if (std::ranges::count(optional, member.key) > 0) continue;
    const std::string name = shortened(member.key, 64);
    const std::string meant = did_you_mean(name, optional);
    return member.mistake(
        fmt::format("unknown key \"{}\"{}", name,
                    meant.empty() ? "; the keys here are " + joined(optional) : meant));
  }
  for (const std::string& name : required)
    if (!(*this)[name]) return mistake(fmt::format("the key \"{}\" is missing", name));
  return {};
}

Result<std::string> YamlNode::text() const {
  if (kind != kScalar) return must_be(*this, "given a single value");
  return scalar;
}

Result<std::string> YamlNode::number_text() const {
  TRY(text());
  const std::vector<std::string_view> parts = split_at(scalar, "e+");
  const std::optional<uint8_t> exponent = parse_number<uint8_t>(parts.back());
  if (parts.size() != 2 || !exponent) return scalar;
  std::string digits(parts.front());
  if (digits.size() > 1 && digits[1] != '.') return scalar;
  if (digits.size() > 1) digits.erase(1, 1);
  if (!parse_number<uint64_t>(digits) || digits.size() > *exponent + 1U) return scalar;
  digits.resize(*exponent + 1U, '0');
  return digits;
}

Result<std::vector<std::string>> YamlNode::texts() const {
  if (kind == kScalar) return std::vector{scalar};
  if (kind != kList && kind != kAbsent) return must_be(*this, "given a value or a list");
  std::vector<std::string> all;
  for (const YamlNode& item : children) all.push_back(TRY(item.text()));
  return all;
}

Result<int32_t> YamlNode::count(int32_t max) const {
  if (kind == kAbsent) return -1;
  const int32_t number = parse_java_number<int32_t>(scalar).value_or(0);
  if (number >= 1 && number <= max) return number;
  return must_be(*this, fmt::format("a whole number from 1 to {}", max));
}

Result<bool> YamlNode::flag() const {
  if (kind == kAbsent || equal_ignoring_case(scalar, "false")) return false;
  if (equal_ignoring_case(scalar, "true")) return true;
  return must_be(*this, "true or false");
}

std::unexpected<Error> YamlNode::mistake(std::string_view message) const {
  return fail(Errc::kInvalid, fmt::format("{}: {}", place, message));
}

}  // namespace taffrail::cli
