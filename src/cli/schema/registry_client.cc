#include "cli/schema/registry_client.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "registry/records.h"
#include "registry/references.h"
#include "registry/refusal.h"

namespace taffrail::cli {
namespace {

constexpr const char* kRegistryMediaType = "application/vnd.schemaregistry.v1+json";
constexpr ByteCount kRegistryResponseMax = 64_MiB;
constexpr size_t kListedMax = 1'000'000;
constexpr Duration kPauseBetweenRounds = 100_ms;

/// The Finder of a registry::ReferenceWalk whose caller supplies the schemas.
struct CallersFinder {
  using Status = Result<>;

  static Result<registry::SubjectVersion> locate(const registry::Reference& reference) {
    return registry::SubjectVersion{reference.subject, reference.version};
  }

  Result<registry::DefinitionPtr> read(const registry::Reference& reference) const {
    Result<registry::DefinitionPtr> found = find(reference);
    if (!found) return fail(found.error(), "the reference " + reference.name);
    return found;
  }

  static std::unexpected<Error> cycle(const registry::Reference& reference) {
    return fail(Errc::kInvalid, fmt::format("version {} of subject {} refers back to itself",
                                            reference.version, reference.subject));
  }

  static std::unexpected<Error> exceeded(registry::ReferenceLimit) {
    return fail(Errc::kTooLarge,
                fmt::format("the references exceed {} levels, {} schemas or {} bytes",
                            registry::kReferenceDepthMax, registry::kReferencesMax,
                            registry::kReferencedBytesMax));
  }

  const FindReferenced& find;
};

bool may_pass(const Error& error) {
  return error.cause == Cause::kNotConnected || error.code == Errc::kClosed ||
         error.code == Errc::kTimedOut || error.cause == Cause::kNoResponse;
}

const json::Value* member_at(const json::Value& value,
                             std::initializer_list<std::string_view> names) {
  const json::Value* at = &value;
  for (const std::string_view name : names)
    if (at != nullptr) at = at->find(name);
  return at == nullptr || at->is_null() ? nullptr : at;
}

}  // namespace

Result<schema::SchemaPtr> parse_definition(const registry::Definition& definition,
                                           const FindReferenced& find) {
  const CallersFinder finder{find};
  registry::Source source;
  TRY(registry::ReferenceWalk(finder, source).follow(definition));
  return schema::parse(definition.type, definition.text, source.dependency_texts());
}

std::string subject_path(std::string_view subject) {
  return "/subjects/" + http::percent_encoded(subject);
}

std::string version_path(std::string_view subject, int32_t version) {
  return subject_path(subject) + "/versions/" +
         (version == registry::kLatest ? "latest" : std::to_string(version));
}

std::string setting_path(std::string_view kind, const std::optional<std::string>& subject) {
  return fmt::format("/{}{}", kind, subject ? "/" + http::percent_encoded(*subject) : "");
}

json::Object schema_body(const registry::Definition& definition) {
  json::Object body{{"schema", definition.text}};
  // Registries that know only Avro refuse the member.
  if (definition.type != schema::Type::kAvro)
    body.emplace_back("schemaType", name_of(definition.type));
  json::Array references;
  for (const registry::Reference& each : definition.references)
    references.emplace_back(
        json::Object{{"name", each.name}, {"subject", each.subject}, {"version", each.version}});
  if (!references.empty()) body.emplace_back("references", std::move(references));
  // These texts were written from parsed values.
  if (Result<json::Value> metadata = json::parse(definition.metadata))
    body.emplace_back("metadata", *std::move(metadata));
  if (Result<json::Value> rules = json::parse(definition.rule_set))
    body.emplace_back("ruleSet", *std::move(rules));
  return body;
}

RegistryClient::RegistryClient(Session& session, RegistryLocation location, Duration timeout,
                               bool retries)
    : session_(session),
      location_(std::move(location)),
      timeout_(timeout),
      retries_(retries && !location_.is_guess) {}

Result<RegistryClient> RegistryClient::open(Task& task, Session& session, const std::string& urls,
                                            client::Cluster* cluster) {
  const Duration timeout = session.timeout();
  return RegistryClient(
      session, TRY(locate_registry(task, session, urls, cluster, session.runtime.now() + timeout)),
      timeout, /*retries=*/true);
}

std::unexpected<Error> RegistryClient::unexpected_response(std::string_view what) const {
  session_.out.suggest(location_.advice);
  return fail(Errc::kInvalid,
              fmt::format("{} does not respond as a schema registry: {}", name(), what));
}

Result<> RegistryClient::check_cluster(const http::Response& response) const {
  const json::Value reply = json::parse(response.body).value_or(json::Value());
  const json::Value* id = member_at(reply, {"scope", "clusters", "kafka-cluster"});
  if (response.status != 200 || id == nullptr || id->string() == nullptr)
    return fail(Errc::kRefused, "the server does not report which cluster it serves");
  if (*id->string() == *location_.cluster_id) return {};
  return fail(Errc::kRefused,
              fmt::format("it serves the cluster {:.100}, but the brokers are of the cluster {}",
                          *id->string(), *location_.cluster_id));
}

Result<http::Response> RegistryClient::send_once(Task& task, http::Request request,
                                                 Instant deadline) {
  const RegistryAddress& address = location_.addresses[current_];
  if (http_ == nullptr) {
    http_ = std::make_unique<http::Client>(session_.runtime, address.url,
                                           http::ClientOptions{address.tls, kRegistryResponseMax});
    is_checked_ = !location_.cluster_id;
  }
  if (address.login) request.authorization = TRY(address.login(task));
  if (!is_checked_) {
    const http::Response about =
        TRY(http_->send(task, {"GET", "/v1/metadata/id", request.authorization}, deadline));
    // These refusals would meet the request too, and explain themselves.
    if (about.status == 401 || about.status == 403 || about.status >= 500) return about;
    TRY(check_cluster(about));
    is_checked_ = true;
  }
  return http_->send(task, request, deadline);
}

Result<http::Response> RegistryClient::exchange(Task& task, const http::Request& request) {
  Runtime& runtime = session_.runtime;
  const Instant deadline = runtime.now() + timeout_;
  const int64_t count = std::ssize(location_.addresses);
  const bool is_repeatable = request.method != "DELETE";
  for (bool is_first_round = true;; is_first_round = false) {
    Error last{};
    bool is_worth_a_round = false;
    for (int64_t left = count; left > 0; --left) {
      // A silent server must leave time for the others.
      const Instant limit = runtime.now() + Duration::from_ms((deadline - runtime.now()).ms() /
                                                              (is_repeatable ? left : 1));
      Result<http::Response> response = send_once(task, request, limit);
      const bool is_overloaded = response && response->status >= 502 && response->status <= 504;
      if (response && (!is_overloaded || !is_repeatable || left == 1)) return response;
      if (!response) {
        const Error& why = response.error();
        if (why.code == Errc::kCancelled) return response;
        const bool is_absent = may_pass(why) || why.code == Errc::kNotFound;
        last = {why.code == Errc::kTimedOut  ? Errc::kTimedOut
                : is_absent                  ? Errc::kUnavailable
                : why.code == Errc::kCorrupt ? Errc::kInvalid
                                             : why.code,
                fmt::format("the schema registry at {}: {}", name(),
                            why.message.empty() ? "no response" : why.message),
                why.cause};
        is_worth_a_round = is_worth_a_round || may_pass(why);
        if (!is_repeatable && why.cause != Cause::kNotConnected) {
          http_.reset();
          session_.out.suggest(
              "the deletion may have taken effect; `taffrail schema ls` shows that");
          return std::unexpected(last);
        }
      }
      http_.reset();
      current_ = (current_ + 1) % location_.addresses.size();
    }
    if (!retries_ || !is_worth_a_round ||
        runtime.now() + kPauseBetweenRounds + 100_ms >= deadline) {
      session_.out.suggest(last.cause == Cause::kUnknownAuthority ||
                                   last.cause == Cause::kBadCertificate
                               ? "give the authorities to trust in the file of --command-config, "
                                 "or of --source-config for the source of an import"
                               : location_.advice);
      return std::unexpected(last);
    }
    if (is_first_round)
      TRY(session_.out.note(
          task, fmt::format("{}; trying for {} s", printable(last.message), timeout_.ms() / 1000)));
    TRY(runtime.sleep_for(task, kPauseBetweenRounds));
  }
}

std::unexpected<Error> RegistryClient::refusal(const http::Response& response) {
  const json::Value reply = json::parse(response.body).value_or(json::Value());
  const json::Value* number = reply.find("error_code");
  const json::Value* text = reply.find("message");
  const int status = response.status;
  const bool is_from_registry = number != nullptr && number->integer();
  if (!is_from_registry && status != 401 && status != 403 && status < 500) {
    last_code_ = status;
    return unexpected_response(fmt::format("the status is {}", status));
  }
  last_code_ = is_from_registry
                   ? static_cast<int>(std::clamp<int64_t>(*number->integer(), 1, 99999))
                   : status;
  std::string message = text != nullptr && text->string() != nullptr
                            ? fmt::format("{:.4000}", *text->string())
                            : fmt::format("the status is {}", status);
  if (message.ends_with('.')) message.pop_back();
  Errc code = Errc::kInvalid;
  std::string advice;
  if (status == 401) {
    code = Errc::kRefused;
    advice = location_.addresses[current_].login_advice;
  } else if (status == 403 || status == 409 || last_code_ == rest::kNotPermitted ||
             last_code_ == rest::kReferenceExists) {
    code = Errc::kRefused;
    if (last_code_ == rest::kNotPermitted)
      advice = "`taffrail schema config [SUBJECT]` shows the mode";
  } else if (status == 404) {
    code = Errc::kNotFound;
    advice = last_code_ == 404 ? location_.advice
                               : "`taffrail schema ls` lists the subjects, and `taffrail schema ls "
                                 "SUBJECT` the versions";
  } else if (status >= 500) {
    code = Errc::kUnavailable;
    advice = "the registry's log and `taffrail cluster health` show the cause";
  }
  session_.out.suggest(advice);
  return fail(code, fmt::format("{} (error {} from {})", message, last_code_, name()));
}

Result<json::Value> RegistryClient::call(Task& task, std::string_view method,
                                         const std::string& path, const json::Value& body) {
  last_code_ = 0;
  http::Request request{std::string(method), path};
  request.headers.push_back({"Accept", fmt::format("{}, application/json", kRegistryMediaType)});
  if (!body.is_null()) {
    request.headers.push_back({"Content-Type", kRegistryMediaType});
    request.body = body.text();
  }
  const http::Response response = TRY(exchange(task, request));
  if (response.status / 100 != 2) return refusal(response);
  if (response.status == 204) return json::Value();
  Result<json::Value> reply = json::parse(response.body);
  if (!reply) return unexpected_response("its JSON cannot be read: " + reply.error().message);
  return reply;
}

Result<json::Value> RegistryClient::find(Task& task, const std::string& path) {
  Result<json::Value> reply = call(task, "GET", path);
  if (reply || (reply.error().code != Errc::kNotFound && last_code_ != 404)) return reply;
  session_.out.suggest("");
  return json::Value();
}

// Some registries cut a long list short, and others ignore the offset. So the list has ended when
// a page brings nothing new.
Result<json::Array> RegistryClient::list(Task& task, const std::string& path, bool deleted) {
  json::Array all;
  std::set<std::string> seen;
  size_t bytes = 0;
  for (;;) {
    const size_t before = all.size();
    json::Value page = TRY(call(task, "GET",
                                fmt::format("{}?deleted={}{}", path, deleted,
                                            all.empty() ? "" : fmt::format("&offset={}", before))));
    if (page.array() == nullptr) return unexpected_response("a list is not an array");
    for (json::Value& item : *page.array()) {
      const auto [text, is_new] = seen.insert(item.text());
      if (!is_new) continue;
      bytes += text->size();
      all.push_back(std::move(item));
    }
    if (all.size() == before) return all;
    if (all.size() > kListedMax || bytes > kRegistryResponseMax)
      return fail(Errc::kTooLarge,
                  fmt::format("a list of the registry exceeds {} items or {} bytes", kListedMax,
                              kRegistryResponseMax));
  }
}

Result<std::vector<std::string>> RegistryClient::subjects(Task& task, bool deleted) {
  std::vector<std::string> names;
  for (const json::Value& item : TRY(list(task, "/subjects", deleted))) {
    if (item.string() == nullptr) return unexpected_response("a subject is not a string");
    names.push_back(*item.string());
  }
  std::ranges::sort(names);
  return names;
}

Result<int32_t> RegistryClient::number_in(const json::Value* member, std::string_view what) const {
  const int64_t number = member == nullptr ? -1 : member->integer().value_or(-1);
  if (number >= 0 && number <= INT32_MAX) return static_cast<int32_t>(number);
  return unexpected_response(fmt::format("{} is missing or invalid", what));
}

Result<std::vector<int32_t>> RegistryClient::versions(Task& task, const std::string& subject,
                                                      bool deleted) {
  std::vector<int32_t> numbers;
  for (const json::Value& item : TRY(list(task, subject_path(subject) + "/versions", deleted)))
    numbers.push_back(TRY(number_in(&item, "a version")));
  std::ranges::sort(numbers);
  return numbers;
}

Result<registry::DefinitionPtr> RegistryClient::definition_in(const json::Value& reply) const {
  registry::Definition definition;
  const json::Value* text = reply.find("schema");
  if (text == nullptr || text->string() == nullptr)
    return unexpected_response("the schema is missing");
  definition.text = *text->string();
  if (const json::Value* name = member_at(reply, {"schemaType"})) {
    const auto type = name->string() ? schema::parse_type(*name->string()) : std::nullopt;
    if (!type)
      return fail(Errc::kUnsupported,
                  fmt::format("the schema type {:.100} is not supported", name->text()));
    definition.type = *type;
  }
  if (const json::Value* list = member_at(reply, {"references"})) {
    Result<std::vector<registry::Reference>> references = registry::read_references(*list);
    if (!references) return unexpected_response(references.error().message);
    definition.references = *std::move(references);
  }
  if (const json::Value* metadata = member_at(reply, {"metadata"}))
    definition.metadata = metadata->text();
  if (const json::Value* rules = member_at(reply, {"ruleSet"})) definition.rule_set = rules->text();
  return std::make_shared<const registry::Definition>(std::move(definition));
}

Result<registry::Version> RegistryClient::version(Task& task, const std::string& subject,
                                                  int32_t number, bool deleted) {
  const json::Value reply =
      TRY(call(task, "GET", version_path(subject, number) + (deleted ? "?deleted=true" : "")));
  const json::Value* is_deleted = reply.find("deleted");
  registry::Version found{subject};
  found.version = TRY(number_in(reply.find("version"), "the version"));
  found.id = TRY(number_in(reply.find("id"), "the id"));
  found.deleted = is_deleted != nullptr && *is_deleted == json::Value(true);
  found.definition = TRY(definition_in(reply));
  return found;
}

Result<registry::DefinitionPtr> RegistryClient::definition(Task& task, int32_t id) {
  return definition_in(TRY(call(task, "GET", fmt::format("/schemas/ids/{}", id))));
}

Result<registry::DefinitionPtr> RegistryClient::definition(Task& task, SchemaGuid guid) {
  return definition_in(TRY(call(task, "GET", "/schemas/guids/" + guid_text(guid))));
}

Result<registry::Version> RegistryClient::add(Task& task, const std::string& subject,
                                              const registry::Definition& definition,
                                              bool normalize) {
  const json::Value body = schema_body(definition);
  const std::string query = normalize ? "?normalize=true" : "";
  json::Value reply = TRY(call(task, "POST", subject_path(subject) + "/versions" + query, body));
  registry::Version added{subject};
  added.id = TRY(number_in(reply.find("id"), "the id"));
  // Most registries return only the id.
  if (member_at(reply, {"version"}) == nullptr)
    reply = TRY(call(task, "POST", subject_path(subject) + query, body));
  added.version = TRY(number_in(reply.find("version"), "the version"));
  return added;
}

Result<schema::SchemaPtr> RegistryClient::parse(Task& task,
                                                const registry::Definition& definition) {
  return parse_definition(
      definition, [&](const registry::Reference& reference) -> Result<registry::DefinitionPtr> {
        return TRY(version(task, reference.subject, reference.version,
                           /*deleted=*/reference.version != registry::kLatest))
            .definition;
      });
}

}  // namespace taffrail::cli
