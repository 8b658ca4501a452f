#include "sim/kafka/registry/registry_http.h"

#include <fmt/core.h>

namespace taffrail::sim::schemas {
namespace {

json::Value body_of(const http::Response& response) {
  return json::parse(response.body).value_or(json::Value());
}

// A schema that no client has sent makes the answer fit no state.
std::string version_in(const json::Value& holder) {
  const std::optional<Shape> shape = Shape::read(holder);
  if (!shape) return holder.text();
  return describe_version(string_in(holder, "subject"), number_in(holder, "version"),
                          {number_in(holder, "id"), *shape});
}

Answer success_in(const json::Value& body, Query::Kind kind) {
  if (kind == Query::kRegister) return {200, number_in(body, "id")};
  if (kind == Query::kDeleteVersion) return {200, static_cast<int32_t>(body.integer().value_or(0))};
  if (kind == Query::kSetLevel || kind == Query::kDeleteLevel) return {200};
  if (kind == Query::kGetLevel) return {200, 0, string_in(body, "compatibilityLevel")};
  if (kind == Query::kLookUp || kind == Query::kGetVersion)
    return {200, number_in(body, "id"), version_in(body)};
  if (const std::optional<Shape> shape = Shape::read(body); shape && kind == Query::kGetId)
    return {200, 0, shape->name()};
  if (body.array() == nullptr) return {200, 0, body.text()};
  Answer all{200};
  for (const json::Value& item : *body.array())
    all.details += kind == Query::kList ? version_in(item) : item.text() + ";";
  return all;
}

}  // namespace

http::Request request_of(const Query& query) {
  const std::string subject = "/subjects/" + query.subject;
  const std::string version =
      subject + "/versions/" + (query.number == 0 ? "latest" : std::to_string(query.number));
  const std::string config = query.subject.empty() ? "/config" : "/config/" + query.subject;
  const std::string permanent = query.is_thorough ? "permanent=true" : "";
  const auto with_body = [](const char* method, std::string path, const json::Value& body) {
    return http::Request{.method = method,
                         .path = std::move(path),
                         .headers = {{"Content-Type", "application/vnd.schemaregistry.v1+json"}},
                         .body = body.text()};
  };
  switch (query.kind) {
    case Query::kRegister:
      return with_body("POST", subject + "/versions", query.shape.members());
    case Query::kLookUp:
      return with_body("POST", subject, query.shape.members());
    case Query::kSetLevel:
      return with_body("PUT", config, json::Object{{"compatibility", query.level}});
    case Query::kDeleteVersion:
      return {.method = "DELETE", .path = version, .query = permanent};
    case Query::kDeleteSubject:
      return {.method = "DELETE", .path = subject, .query = permanent};
    case Query::kDeleteLevel:
      return {"DELETE", config};
    case Query::kGetVersion:
      return {"GET", version};
    case Query::kGetId:
      return {"GET", fmt::format("/schemas/ids/{}", query.number)};
    case Query::kGetLevel:
      return {.method = "GET", .path = config, .query = "defaultToGlobal=true"};
    default:
      return {
          .method = "GET", .path = "/schemas", .query = query.is_thorough ? "deleted=true" : ""};
  }
}

std::optional<Answer> answer_in(const http::Response& response, const Query& query) {
  // A gateway that was paused finds that the request took too long to arrive.
  if (response.status >= 500 || response.status == 408) return std::nullopt;
  const json::Value body = body_of(response);
  if (response.status == 200) return success_in(body, query.kind);
  if (response.status == 409) return Answer{409};
  const int32_t code = number_in(body, "error_code");
  if (code >= 40401 && code <= 40403) return Answer{404};
  if (code >= 40404 && code <= 40407) return Answer{code};
  return Answer{response.status, 0, response.body};
}

bool denies_effect(const http::Response& response) {
  return response.status == 408 || number_in(body_of(response), "error_code") == 50001;
}

std::string describe(const Query& query) {
  if (query.kind == Query::kProduce)
    return fmt::format("a record with id {} for {}", query.number, query.subject);
  const http::Request request = request_of(query);
  std::string text = request.method + " " + request.path;
  if (!request.query.empty()) text += "?" + request.query;
  if (query.kind == Query::kSetLevel) text += " " + query.level;
  if (request.method == "POST") text += " " + query.shape.name();
  return text;
}

}  // namespace taffrail::sim::schemas
