#include "cli/base/out.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text/strings.h"
#include "base/text/utf8.h"

namespace taffrail::cli {
namespace {

using Json = nlohmann::ordered_json;

Json json_of(const Value& value) {
  return std::visit(
      [](const auto& v) -> Json {
        if constexpr (std::is_same_v<std::decay_t<decltype(v)>, std::monostate>)
          return nullptr;
        else
          return v;
      },
      value);
}

// Bytes of a topic need not be UTF-8; JSON has to be.
std::string dump(const Json& json) {
  return escape_json_for_terminal(json.dump(-1, ' ', false, Json::error_handler_t::replace)) + "\n";
}

std::string cell(const Value& value) {
  if (std::holds_alternative<std::monostate>(value)) return "-";
  if (const auto* flag = std::get_if<bool>(&value)) return *flag ? "yes" : "no";
  if (const auto* number = std::get_if<int64_t>(&value)) return std::to_string(*number);
  if (const auto* text = std::get_if<std::string>(&value)) return printable(*text);
  std::string list;
  if (const auto* texts = std::get_if<Texts>(&value)) {
    for (const auto& [name, text] : *texts)
      append_item(list, fmt::format("{}={}", name, text), ",");
    return list.empty() ? "-" : printable(list);
  }
  for (const int64_t n : std::get<std::vector<int64_t>>(value))
    append_item(list, std::to_string(n), ",");
  return list.empty() ? "-" : list;
}

}  // namespace

std::string escape_json_for_terminal(std::string json) {
  // JSON has already escaped the characters below 0x20.
  if (std::ranges::all_of(json, [](char c) { return static_cast<uint8_t>(c) < 0x7f; })) return json;
  std::string out;
  for (std::string_view rest = json; !rest.empty();) {
    const char* begin = rest.data();
    const auto character = take_character(rest);
    if (character && drives_a_terminal(*character))
      out += fmt::format("\\u{:04x}", *character);
    else
      out.append(begin, rest.data());
  }
  return out;
}

std::string json_key(std::string column) {
  for (char& c : column) {
    if (c == ' ' || c == '-')
      c = '_';
    else
      c = lower_case(c);
  }
  return column;
}

std::string render(const Table& table, Format format) {
  if (format == Format::kJson) {
    Json all = Json::array();
    for (const auto& row : table.rows) {
      Json object = Json::object();
      for (size_t i = 0; i < row.size(); ++i) object[json_key(table.columns[i])] = json_of(row[i]);
      all.push_back(std::move(object));
    }
    return dump(all);
  }
  std::vector<std::vector<std::string>> lines{table.columns};
  for (const auto& row : table.rows) {
    auto& line = lines.emplace_back();
    for (const Value& value : row) line.push_back(cell(value));
  }
  std::vector<size_t> width(table.columns.size(), 0);
  for (const auto& line : lines)
    for (size_t i = 0; i < line.size(); ++i)
      width[i] = std::max(width[i], character_count(line[i]));
  std::string out;
  for (const auto& line : lines) {
    std::string text;
    for (size_t i = 0; i < line.size(); ++i) {
      const std::string gap(width[i] - character_count(line[i]), ' ');
      const bool number =
          !table.rows.empty() && std::holds_alternative<int64_t>(table.rows.front()[i]);
      if (i > 0) text += "  ";
      text += number ? gap + line[i] : line[i] + gap;
    }
    text.erase(text.find_last_not_of(' ') + 1);
    out += text + "\n";
  }
  return out;
}

std::string render(const Fields& fields, Format format) {
  if (format == Format::kJson) {
    Json object = Json::object();
    for (const auto& [name, value] : fields) object[json_key(name)] = json_of(value);
    return dump(object);
  }
  size_t width = 0;
  for (const auto& [name, value] : fields) width = std::max(width, name.size());
  std::string out;
  for (const auto& [name, value] : fields)
    out += name + std::string(width - name.size() + 2, ' ') + cell(value) + "\n";
  return out;
}

Result<> Out::rows(Task& task, const Table& list, std::string_view if_empty) {
  if (list.rows.empty() && !if_empty.empty()) TRY(note(task, if_empty));
  return list.rows.empty() && !json() ? Result<>() : table(task, list);
}

Result<> Out::raw(Task& task, std::string_view text) {
  if (collected_ != nullptr) {
    *collected_ += text;
    return {};
  }
  const Result<> written = host_.write(task, Stream::kOutput, text);
  if (!written && written.error().code != Errc::kCancelled) lost_ = written.error();
  return written;
}

std::optional<Error> Out::verdict_on(const Error& error) const {
  if (!lost_ || error.code == Errc::kCancelled) return error;
  if (lost_->code == Errc::kClosed) return std::nullopt;
  return Error{Errc::kIo, "the output could not be written: " + lost_->message};
}

Result<> Out::say(Task& task, std::string_view line) {
  if (json()) return {};
  return raw(task, fmt::format("{}\n", line));
}

Out Out::collecting(std::string& into) const {
  Out out(host_, format_);
  out.collected_ = &into;
  return out;
}

Result<> Out::note(Task& task, std::string_view line) {
  if (collected_ != nullptr) {
    if (!json()) *collected_ += fmt::format("{}\n", line);
    return {};
  }
  return host_.write(task, Stream::kError, fmt::format("{}\n", line));
}

}  // namespace taffrail::cli
