#include "registry/schema_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/printable.h"
#include "json/json.h"

namespace taffrail::registry {
namespace {

constexpr size_t kShortJsonMax = 90;
constexpr size_t kComparedPairsMax = 4000 * 4000;
constexpr size_t kContextLines = 3;
constexpr size_t kIndentedBytesMax = 8 << 20;
constexpr size_t kLineOverheadBytes = 32;

/// The members of an object, each with its `"name": `, or the items of an array.
std::vector<std::pair<std::string, const json::Value*>> parts_of_json(const json::Value& value) {
  std::vector<std::pair<std::string, const json::Value*>> parts;
  if (const json::Object* members = value.object())
    for (const auto& [name, member] : *members)
      parts.emplace_back(json::Value(name).text() + ": ", &member);
  if (const json::Array* items = value.array())
    for (const json::Value& item : *items) parts.emplace_back("", &item);
  return parts;
}

/// False as soon as `line` is too long, or if the value lists fields or properties.
bool append_short_json(const json::Value& value, std::string& line) {
  const auto parts = parts_of_json(value);
  if (parts.empty()) value.write(line);
  for (const auto& part : parts) {
    line += (&part != parts.data() ? ", " : value.object() ? "{" : "[") + part.first;
    if (part.first == "\"fields\": " || part.first == "\"properties\": " ||
        line.size() > kShortJsonMax || !append_short_json(*part.second, line))
      return false;
  }
  if (!parts.empty()) line += value.object() ? '}' : ']';
  return line.size() <= kShortJsonMax;
}

/// False as soon as `bytes` exceeds its limit, which the margins of a deep value can cause.
bool append_json_lines(const json::Value& value, size_t indent, const std::string& label,
                       std::vector<std::string>& lines, size_t& bytes) {
  bytes += indent + kLineOverheadBytes;
  if (bytes > kIndentedBytesMax) return false;
  const std::string margin(indent, ' ');
  const auto parts = parts_of_json(value);
  const bool is_list = label == "\"fields\": " || label == "\"properties\": ";
  if (std::string line; parts.empty() || (!is_list && append_short_json(value, line))) {
    lines.push_back(margin + label + (parts.empty() ? value.text() : line));
    return true;
  }
  lines.push_back(margin + label + (value.object() ? "{" : "["));
  for (const auto& part : parts) {
    if (&part != parts.data()) lines.back() += ',';
    if (!append_json_lines(*part.second, indent + 2, part.first, lines, bytes)) return false;
  }
  lines.push_back(margin + (value.object() ? "}" : "]"));
  return true;
}

/// A character for each line of the comparison: ' ' if both have it, '-' if only `a`, '+' if only
/// `b`. It finds a longest common subsequence.
std::string edit_script(const std::vector<size_t>& a, const std::vector<size_t>& b) {
  const auto head = static_cast<size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
  size_t tail = 0;
  while (head + tail < std::min(a.size(), b.size()) &&
         a[a.size() - 1 - tail] == b[b.size() - 1 - tail])
    ++tail;
  const size_t n = a.size() - head - tail;
  const size_t m = b.size() - head - tail;
  std::string script(head, ' ');
  size_t i = 0;
  size_t j = 0;
  if (n * m <= kComparedPairsMax) {
    std::vector<uint16_t> table((n + 1) * (m + 1));
    const auto common = [&](size_t x, size_t y) -> uint16_t& { return table[x * (m + 1) + y]; };
    for (size_t x = n; x-- > 0;)
      for (size_t y = m; y-- > 0;)
        common(x, y) = a[head + x] == b[head + y] ? static_cast<uint16_t>(common(x + 1, y + 1) + 1)
                                                  : std::max(common(x + 1, y), common(x, y + 1));
    while (i < n && j < m) {
      script += a[head + i] == b[head + j] ? ' ' : common(i + 1, j) >= common(i, j + 1) ? '-' : '+';
      if (script.back() != '+') ++i;
      if (script.back() != '-') ++j;
    }
  }
  return script.append(n - i, '-').append(m - j, '+').append(tail, ' ');
}

}  // namespace

std::vector<std::string> schema_lines(schema::Type type, std::string_view text) {
  std::vector<std::string> lines;
  if (type != schema::Type::kProtobuf) {
    if (const Result<json::Value> value = json::parse(text, {.depth_max = 256})) {
      size_t bytes = 0;
      if (append_json_lines(*value, 0, "", lines, bytes)) return lines;
      lines.clear();
    }
  }
  text = text.substr(0, text.find_last_not_of('\n') + 1);
  for (size_t at = 0; at <= text.size();) {
    std::string line(text.substr(at, text.find('\n', at) - at));
    at += line.size() + 1;
    if (line.ends_with('\r')) line.pop_back();
    std::ranges::replace(line, '\t', ' ');
    lines.push_back(printable(line));
  }
  return lines;
}

std::vector<std::pair<std::string, std::string>> definition_facts(const Definition& definition) {
  std::vector<std::pair<std::string, std::string>> facts;
  facts.emplace_back("type", name_of(definition.type));
  for (const Reference& each : definition.references)
    facts.emplace_back("reference", fmt::format("{}={}:{}", each.name, each.subject, each.version));
  if (!definition.metadata.empty()) facts.emplace_back("metadata", definition.metadata);
  if (!definition.rule_set.empty()) facts.emplace_back("rule set", definition.rule_set);
  return facts;
}

std::vector<std::string> compared_lines(const Definition& definition, std::string_view canonical) {
  std::vector<std::string> lines;
  for (const auto& [name, value] : definition_facts(definition))
    lines.push_back(fmt::format("# {} {}", name, printable(value)));
  for (std::string& line : schema_lines(definition.type, canonical))
    lines.push_back(std::move(line));
  return lines;
}

std::string unified_diff(const std::vector<std::string>& before,
                         const std::vector<std::string>& after) {
  std::map<std::string_view, size_t> numbers;
  const auto numbered = [&](const std::vector<std::string>& lines) {
    std::vector<size_t> out;
    for (std::string_view line : lines) {
      if (line.ends_with(',')) line.remove_suffix(1);
      out.push_back(numbers.emplace(line, numbers.size()).first->second);
    }
    return out;
  };
  const std::vector<size_t> old_numbers = numbered(before);
  const std::string script = edit_script(old_numbers, numbered(after));
  const auto is_shown = [&](size_t at) {
    const size_t from = at - std::min(at, kContextLines);
    return at < script.size() && std::string_view(script)
                                         .substr(from, at - from + kContextLines + 1)
                                         .find_first_not_of(' ') != std::string_view::npos;
  };
  std::string out;
  for (size_t at = 0, i = 0, j = 0; at < script.size();) {
    if (!is_shown(at)) {
      ++at, ++i, ++j;
      continue;
    }
    const size_t first_i = i;
    const size_t first_j = j;
    std::string hunk;
    for (; is_shown(at); ++at) {
      hunk += script[at] + (script[at] == '-' ? before[i] : after[j]) + "\n";
      if (script[at] != '+') ++i;
      if (script[at] != '-') ++j;
    }
    out += fmt::format("@@ -{},{} +{},{} @@\n{}", first_i + 1, i - first_i, first_j + 1,
                       j - first_j, hunk);
  }
  return out;
}

}  // namespace taffrail::registry
