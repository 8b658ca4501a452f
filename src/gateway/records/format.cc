#include "gateway/records/format.h"

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "net/http/message.h"

namespace taffrail::gateway {
namespace {

constexpr std::array<std::string_view, 6> kFormatNames = {"binary", "string",   "json",
                                                          "avro",   "protobuf", "jsonschema"};

}  // namespace

std::string_view name_of(Format format) { return kFormatNames[static_cast<size_t>(format)]; }

std::optional<Format> format_named(std::string_view name) {
  for (size_t i = 0; i < kFormatNames.size(); ++i)
    if (equal_ignoring_case(name, kFormatNames[i])) return static_cast<Format>(i);
  return std::nullopt;
}

std::optional<schema::Type> schema_type_of(Format format) {
  if (format == Format::kAvro) return schema::Type::kAvro;
  if (format == Format::kProtobuf) return schema::Type::kProtobuf;
  if (format == Format::kJsonSchema) return schema::Type::kJson;
  return std::nullopt;
}

Format format_of(schema::Type type) {
  if (type == schema::Type::kAvro) return Format::kAvro;
  return type == schema::Type::kProtobuf ? Format::kProtobuf : Format::kJsonSchema;
}

std::string v2_media_type(Format format) {
  return "application/vnd.kafka." + std::string(name_of(format)) + ".v2+json";
}

bool lists_media_type(std::string_view header, std::string_view type) {
  for (size_t at = 0; (at = header.find_first_not_of(", \t", at)) != std::string_view::npos;) {
    const size_t end = std::min(header.find_first_of(",; \t", at), header.size());
    if (equal_ignoring_case(header.substr(at, end - at), type)) return true;
    at = header.find(',', end);
  }
  return false;
}

std::optional<Format> v2_format_in(std::string_view header) {
  for (const Format format :
       {Format::kJson, Format::kBinary, Format::kAvro, Format::kProtobuf, Format::kJsonSchema})
    if (lists_media_type(header, v2_media_type(format))) return format;
  return std::nullopt;
}

}  // namespace taffrail::gateway
