#include "cli/records/record_format.h"

#include <fmt/core.h>

#include <map>

#include "base/base64.h"
#include "base/printable.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "cli/base/out.h"
#include "cli/words.h"
#include "json/json.h"

namespace taffrail::cli {
namespace {

std::string coded(std::string_view bytes, FormatPart::Coding coding) {
  if (coding == FormatPart::kHex) return to_hex(as_bytes(bytes));
  if (coding == FormatPart::kBase64) return to_base64(bytes);
  return std::string(bytes);
}

std::string text_of_headers(const std::vector<client::Header>& headers, FormatPart::Coding coding) {
  std::string out;
  for (const client::Header& h : headers)
    append_item(out, fmt::format("{}={}", h.key, coded(h.value.value_or(""), coding)), ",");
  return out;
}

/// Under `name` as text or null, and the bytes beside it where the text cannot show them.
void put_bytes(json::Object& object, const std::string& name,
               const std::optional<std::string>& bytes) {
  object.emplace_back(name, bytes ? *bytes : json::Value());
  if (bytes && !is_utf8(*bytes)) object.emplace_back(name + "_base64", to_base64(*bytes));
}

}  // namespace

Result<RecordFormat> parse_record_format(std::string_view text) {
  constexpr std::string_view kLetters = "kvshtpodTKVS";
  RecordFormat format;
  const auto literal = [&](std::string_view more) {
    if (format.empty() || format.back().what != 0) format.emplace_back();
    format.back().literal += more;
  };
  while (!text.empty()) {
    const size_t percent = std::min(text.find('%'), text.size());
    if (percent > 0) literal(unescaped(text.substr(0, percent)));
    text.remove_prefix(percent);
    if (text.empty()) break;
    if (text.starts_with("%%")) {
      literal("%");
      text.remove_prefix(2);
      continue;
    }
    if (text.size() < 2 || kLetters.find(text[1]) == std::string_view::npos)
      return fail(Errc::kInvalid, fmt::format("-f: {} is not a known field; use {}",
                                              text.substr(0, 2), kFormatWords));
    FormatPart part;
    part.what = text[1];
    // kcat's words for the same.
    if (part.what == 's') part.what = 'v';
    if (part.what == 'S') part.what = 'V';
    if (part.what == 'T') part.what = 'd';
    text.remove_prefix(2);
    if (text.starts_with('{')) {
      const size_t end = text.find('}');
      const std::string_view word = text.substr(1, end == std::string_view::npos ? 0 : end - 1);
      const bool bytes = part.what == 'k' || part.what == 'v' || part.what == 'h';
      if (bytes && word == "hex")
        part.coding = FormatPart::kHex;
      else if (bytes && word == "base64")
        part.coding = FormatPart::kBase64;
      else if (part.what == 'd' && word == "iso")
        part.coding = FormatPart::kIso;
      else
        return fail(Errc::kInvalid,
                    fmt::format("-f: %{} takes {}, not {}", part.what,
                                bytes              ? "{hex} or {base64}"
                                : part.what == 'd' ? "{iso}"
                                                   : "nothing in braces",
                                text.substr(0, std::min(end, text.size() - 1) + 1)));
      text.remove_prefix(end + 1);
    }
    format.push_back(std::move(part));
  }
  return format;
}

void print_record(const RecordFormat& format, const client::TopicPartition& at,
                  const client::ConsumedRecord& record, const DecodedRecord& decoded,
                  const Host& host, bool is_for_terminal, std::string& out) {
  for (const FormatPart& part : format) {
    const size_t begin = out.size();
    switch (part.what) {
      case 0:
        out += part.literal;
        break;
      case 'k':
        out += decoded.key && part.coding == FormatPart::kPlain
                   ? decoded.key->json
                   : coded(record.key.value_or(""), part.coding);
        break;
      case 'v':
        out += decoded.value && part.coding == FormatPart::kPlain
                   ? decoded.value->json
                   : coded(record.value.value_or(""), part.coding);
        break;
      case 'h':
        out += text_of_headers(record.headers, part.coding);
        break;
      case 't':
        out += at.topic;
        break;
      case 'p':
        out += std::to_string(at.partition);
        break;
      case 'o':
        out += std::to_string(record.offset.value);
        break;
      case 'd':
        out += part.coding == FormatPart::kIso
                   ? host.format_time(WallTime{record.timestamp_ms}, Zone::kUtc)
                   : std::to_string(record.timestamp_ms);
        break;
      // As in kcat, null has size -1.
      case 'K':
        out += std::to_string(record.key ? static_cast<int64_t>(record.key->size()) : -1);
        break;
      case 'V':
        out += std::to_string(record.value ? static_cast<int64_t>(record.value->size()) : -1);
        break;
      default:
        break;
    }
    if (is_for_terminal && part.what != 0)
      out.replace(begin, out.npos, printable(out.substr(begin)));
  }
}

std::string record_as_json(const client::TopicPartition& at, const client::ConsumedRecord& record,
                           const DecodedRecord& decoded) {
  json::Object object{{"topic", at.topic},
                      {"partition", at.partition},
                      {"offset", record.offset.value},
                      {"timestamp", record.timestamp_ms}};
  if (!decoded.key) put_bytes(object, "key", record.key);
  if (!decoded.value) put_bytes(object, "value", record.value);
  // One field for each name, as scripts of the first release read them; `headers` has all.
  std::map<std::string, size_t> places;
  json::Array headers;
  for (const client::Header& h : record.headers) {
    const auto [place, is_new] = places.emplace(json_key("header." + h.key), object.size());
    if (is_new) object.emplace_back(place->first, json::Value());
    object[place->second].second = h.value ? *h.value : json::Value();
    json::Object& header = *headers.emplace_back(json::Object()).object();
    put_bytes(header, "name", h.key);
    put_bytes(header, "value", h.value);
  }
  object.emplace_back("headers", std::move(headers));
  std::string line = escape_json_for_terminal(json::Value(std::move(object)).text());
  // Decoded JSON is inserted as text, so that its numbers keep all their digits.
  const auto insert = [&line](std::string_view name, const Decoded& part) {
    const std::string schema = part.schema_guid.empty()
                                   ? fmt::format(R"(id":{})", part.schema_id)
                                   : fmt::format(R"(guid":"{}")", part.schema_guid);
    line.insert(line.size() - 1,
                fmt::format(R"(,"{0}_schema_{1},"{0}":{2})", name, schema, part.json));
  };
  if (decoded.key) insert("key", *decoded.key);
  if (decoded.value) insert("value", *decoded.value);
  line += '\n';
  return line;
}

Result<std::vector<client::Header>> parse_headers(std::string_view text) {
  std::vector<client::Header> headers;
  while (!text.empty()) {
    const std::string_view pair = text.substr(0, text.find(','));
    const size_t equals = pair.find('=');
    if (equals == std::string_view::npos || equals == 0)
      return fail(
          Errc::kInvalid,
          fmt::format("headers must be written as NAME=VALUE,NAME=VALUE, not \"{}\"", pair));
    headers.push_back({std::string(pair.substr(0, equals)), std::string(pair.substr(equals + 1))});
    text.remove_prefix(std::min(pair.size() + 1, text.size()));
  }
  return headers;
}

}  // namespace taffrail::cli
