#include "gateway/media_types.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "runtime/log.h"

namespace taffrail::gateway {
namespace {

constexpr std::string_view kPlainJsonType = "application/json";
// The first three are also sent.
constexpr std::string_view kRegistryMediaTypes[] = {"application/vnd.schemaregistry.v1+json",
                                                    "application/vnd.schemaregistry+json",
                                                    kPlainJsonType, "application/octet-stream"};
constexpr std::string_view kProxyV2MediaTypes[] = {"application/vnd.kafka.v2+json",
                                                   "application/vnd.kafka.json.v2+json",
                                                   "application/vnd.kafka.binary.v2+json",
                                                   "application/vnd.kafka.string.v2+json",
                                                   "application/vnd.kafka.avro.v2+json",
                                                   "application/vnd.kafka.protobuf.v2+json",
                                                   "application/vnd.kafka.jsonschema.v2+json",
                                                   "application/vnd.kafka+json",
                                                   kPlainJsonType};

std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view taken = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(taken.size() + 1, text.size()));
  return trimmed(taken);
}

// The value of `name` among "a=1; b=2".
std::optional<std::string_view> media_parameter(std::string_view parameters,
                                                std::string_view name) {
  while (!parameters.empty()) {
    std::string_view value = take_until(parameters, ';');
    if (!equal_ignoring_case(take_until(value, '='), name)) continue;
    const bool is_quoted = value.size() >= 2 && value.starts_with('"') && value.ends_with('"');
    return is_quoted ? value.substr(1, value.size() - 2) : value;
  }
  return std::nullopt;
}

// The first of `offered` that Accept names, or else the first that a wildcard covers. The weights
// decide only whether a type is acceptable.
std::optional<std::string_view> accepted_among(const http::Request& request,
                                               std::span<const std::string_view> offered) {
  bool takes_any = false;
  bool has_ranges = false;
  for (const http::Header& header : request.headers) {
    if (header.name != "accept") continue;
    for (std::string_view rest = header.value; !rest.empty();) {
      std::string_view parameters = take_until(rest, ',');
      const std::string_view range = take_until(parameters, ';');
      has_ranges = true;
      const std::string_view weight = media_parameter(parameters, "q").value_or("1");
      if (weight.find_first_not_of("0.") == weight.npos) continue;
      for (const std::string_view type : offered)
        if (equal_ignoring_case(range, type)) return type;
      takes_any = takes_any || range == "*/*" || equal_ignoring_case(range, "application/*");
    }
  }
  if (has_ranges && !takes_any) return std::nullopt;
  return offered.front();
}

std::span<const std::string_view> sent_types(Dialect dialect) {
  static constexpr std::string_view kOwn[] = {kPlainJsonType, "text/event-stream"};
  if (dialect == Dialect::kRegistry) return std::span(kRegistryMediaTypes).first(3);
  return dialect == Dialect::kOwn ? kOwn : body_types(dialect);
}

}  // namespace

std::span<const std::string_view> body_types(Dialect dialect) {
  if (dialect == Dialect::kRegistry) return kRegistryMediaTypes;
  if (dialect == Dialect::kProxyV2) return kProxyV2MediaTypes;
  return {&kPlainJsonType, 1};
}

Outcome<> check_content_type(const http::Request& request, Dialect dialect) {
  if (const auto coding = request.header("content-encoding");
      coding && !equal_ignoring_case(*coding, "identity"))
    return refuse(415, fmt::format("The Content-Encoding \"{}\" is not supported; send the body "
                                   "uncompressed.",
                                   escaped(*coding)));
  std::string_view parameters = request.header("content-type").value_or("");
  const std::string_view type = take_until(parameters, ';');
  // A client that names another character set may still send ASCII. The parser refuses the rest.
  for (const std::string_view known : body_types(dialect))
    if (equal_ignoring_case(type, known)) return {};
  const bool has_records = dialect == Dialect::kProxyV2 && request.path.starts_with("/topics/");
  return refuse(
      415, fmt::format("{}. Send the header \"Content-Type: {}\".",
                       type.empty()
                           ? "The body has no media type"
                           : fmt::format("The media type \"{}\" is not supported", escaped(type)),
                       body_types(dialect)[has_records ? 1 : 0]));
}

Outcome<> check_accept(const http::Request& request, Dialect dialect) {
  if (accepted_among(request, sent_types(dialect))) return {};
  return refuse(406, fmt::format("The header Accept excludes the type of the response, {}.",
                                 sent_types(dialect).front()));
}

std::string_view reply_type(const http::Request& request, Dialect dialect) {
  const std::span<const std::string_view> offered = sent_types(dialect);
  if (dialect == Dialect::kOwn) return offered.front();
  return accepted_among(request, offered).value_or(offered.front());
}

}  // namespace taffrail::gateway
