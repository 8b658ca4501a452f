#include "query/labelled_text.h"

#include "query/json_text.h"

namespace taffrail::query {
namespace {

/// A value has at most the label of its branch and that of its notation.
constexpr int kLabelsMax = 2;

}  // namespace

bool has_labels(std::string_view json) { return json.contains(schema::kLabelMark); }

std::optional<std::string> LabelledText::common_form() const {
  if (!notation.has_meaning()) return std::nullopt;
  const Result<json::Value> parsed = json::parse(value, {.values_max = 16});
  return parsed ? schema::to_common_form(notation, *parsed) : std::nullopt;
}

LabelledText take_labels(std::string_view json) {
  LabelledText found{json};
  for (int i = 0; i < kLabelsMax && found.value.starts_with(schema::kLabelOpening); ++i) {
    const std::string_view rest =
        found.value.substr(1 + first_json_value(found.value.substr(1)).size());
    if (!rest.starts_with(',')) break;
    const std::string_view value = first_json_value(rest.substr(1));
    if (rest.substr(1 + value.size()) != "]") break;
    found = {value, schema::notation_of_label(found.value.substr(schema::kLabelOpening.size()))};
  }
  return found;
}

bool append_without_labels(std::string& out, std::string_view json, Form form) {
  bool has_converted = false;
  size_t done = 0;
  for (size_t at = 2; (at = json.find(schema::kLabelMark, at)) != std::string_view::npos;
       at = std::max(at + 1, done + 2)) {
    const std::string_view rest = json.substr(at - 2);
    if (rest[0] == '{' && rest.substr(1).starts_with(schema::kMapMember)) {
      const size_t end = at - 1 + schema::kMapMember.size();
      if (end == json.size() || (json[end] != ',' && json[end] != '}')) continue;
      out += json.substr(done, at - 1 - done);
      done = end + (json[end] == ',' ? 1 : 0);
    } else if (rest.starts_with(schema::kLabelOpening)) {
      const std::string_view whole = first_json_value(rest);
      const LabelledText found = take_labels(whole);
      const schema::Meaning meaning = found.notation.meaning();
      out += json.substr(done, at - 2 - done);
      done = at - 2 + whole.size();
      std::optional<std::string> common;
      if (form == Form::kSql || meaning == schema::Meaning::kDecimal) common = found.common_form();
      if (common && meaning == schema::Meaning::kBytes)
        append_bytes_as_json(out, *common);
      else
        out += common ? *common : found.value;
      has_converted |= found.is_converted_time() && (common || found.notation.unit_nanos() > 0);
    }
  }
  out += json.substr(done);
  return has_converted;
}

}  // namespace taffrail::query
