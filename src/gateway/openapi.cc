#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/text/strings.h"
#include "gateway/media_types.h"
#include "gateway/router.h"

namespace taffrail::gateway {
namespace {

json::Object openapi_object(std::span<const Field> fields);

json::Object openapi_schema(const Field& field) {
  constexpr const char* kTypes[] = {"string", "integer", "boolean", "object", "array"};
  if (field.kind == Field::kAny) return {};
  if (field.kind == Field::kObject && !field.members.empty()) return openapi_object(field.members);
  json::Object schema{{"type", kTypes[field.kind]}};
  if (field.kind == Field::kInteger) schema.emplace_back("format", "int64");
  if (field.kind == Field::kArray)
    schema.emplace_back("items",
                        field.members.empty() ? json::Object() : openapi_object(field.members));
  return schema;
}

std::string openapi_help(const Field& field) {
  if (field.presence != Field::kNoEffect) return std::string(field.help);
  return fmt::format("{}{}It is accepted, and has no effect.", field.help,
                     field.help.empty() ? "" : " ");
}

json::Object openapi_object(std::span<const Field> fields) {
  json::Object properties;
  json::Array required;
  for (const Field& field : fields) {
    json::Object schema = openapi_schema(field);
    schema.emplace_back("description", openapi_help(field));
    properties.emplace_back(field.name, std::move(schema));
    if (field.presence == Field::kRequired) required.emplace_back(field.name);
  }
  json::Object schema{{"type", "object"}, {"additionalProperties", false}};
  schema.emplace_back("properties", std::move(properties));
  if (!required.empty()) schema.emplace_back("required", std::move(required));
  return schema;
}

json::Array openapi_parameters(const Route& route) {
  json::Array parameters;
  const auto add = [&](const Field& field, const char* place) {
    json::Object parameter{{"name", field.name}, {"in", place}};
    parameter.emplace_back("required", field.presence == Field::kRequired);
    parameter.emplace_back("description", openapi_help(field));
    parameter.emplace_back("schema", openapi_schema(field));
    parameters.emplace_back(std::move(parameter));
  };
  for (const std::string_view segment : segments_of(route.path))
    if (segment.starts_with('{'))
      add({segment.substr(1, segment.size() - 2), Field::kString, "Percent-encoded.",
           Field::kRequired},
          "path");
  for (const Field& field : route.query) add(field, "query");
  return parameters;
}

std::string openapi_need(const Need& need) {
  const std::string_view operation = security::name_of(need.operation);
  switch (need.kind) {
    case Need::kNothing:
      return "It needs no login.";
    case Need::kBrokers:
      return "It needs the same rights as in the Kafka protocol.";
    case Need::kSubject:
      return fmt::format("It needs {} on the topic of the subject.", operation);
    case Need::kCluster:
      return fmt::format("It needs {} on the cluster.", operation);
    case Need::kHandler:
      break;
  }
  return fmt::format("It needs {} on the topic of each subject that it reveals.", operation);
}

json::Object with_member(std::string_view name, json::Value value) {
  json::Object object;
  object.emplace_back(name, std::move(value));
  return object;
}

json::Object openapi_content(std::span<const std::string_view> types, const json::Value& schema) {
  json::Object content;
  for (const std::string_view type : types)
    content.emplace_back(type, with_member("schema", schema));
  return content;
}

json::Object openapi_operation(const Route& route) {
  constexpr const char* kTags[] = {"Schema registry", "Records, v2", "Records, v3", "Taffrail"};
  json::Object operation{{"summary", route.summary}, {"description", openapi_need(route.need)}};
  operation.emplace_back("tags", json::Array(1, kTags[static_cast<size_t>(route.dialect)]));
  operation.emplace_back("parameters", openapi_parameters(route));
  if (route.need.kind == Need::kNothing) operation.emplace_back("security", json::Array());
  const std::span<const std::string_view> types = body_types(route.dialect);
  if (!route.body.empty() || route.streams_body) {
    json::Object body = with_member(
        "content",
        openapi_content(types, route.body.empty() ? json::Object() : openapi_object(route.body)));
    body.emplace_back("required",
                      std::ranges::count(route.body, Field::kRequired, &Field::presence) > 0);
    operation.emplace_back("requestBody", std::move(body));
  }
  const auto response = [&](const char* description, const json::Value& schema) {
    json::Object described = with_member("description", description);
    described.emplace_back("content", openapi_content(types.first(1), schema));
    return described;
  };
  json::Object responses = with_member("2XX", response("Success.", json::Object()));
  responses.emplace_back("default",
                         response("An error.", with_member("$ref", "#/components/schemas/Error")));
  operation.emplace_back("responses", std::move(responses));
  return operation;
}

constexpr std::string_view kOpenApiFrame = R"({
  "openapi": "3.0.3",
  "info": {"title": "Taffrail gateway", "version": "1",
           "description": "A schema registry and records over HTTP, with Confluent's REST APIs."},
  "security": [{}, {"basic": []}, {"bearer": []}],
  "components": {
    "securitySchemes": {"basic": {"type": "http", "scheme": "basic"},
                        "bearer": {"type": "http", "scheme": "bearer"}},
    "schemas": {"Error": {"type": "object", "required": ["error_code", "message"],
                          "properties": {"error_code": {"type": "integer"},
                                         "message": {"type": "string"}}}}}})";

}  // namespace

std::string openapi_document(std::span<const Route> table) {
  std::map<std::string_view, json::Object> operations;
  for (const Route& route : table) {
    std::string method = lower_case(route.method);
    operations[route.path].emplace_back(std::move(method), openapi_operation(route));
  }
  json::Object paths;
  for (auto& [path, its] : operations) paths.emplace_back(path, std::move(its));
  json::Value document = json::parse(kOpenApiFrame).value();
  document.object()->emplace_back("paths", std::move(paths));
  return document.text();
}

}  // namespace taffrail::gateway
