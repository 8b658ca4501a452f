// A client of Confluent's REST API for schema registries, for the commands.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/schema_guid.h"
#include "cli/schema/address.h"
#include "json/json.h"
#include "registry/definition.h"

namespace taffrail::cli {

/// Gives the schema that a reference names.
using FindReferenced = std::function<Result<registry::DefinitionPtr>(const registry::Reference&)>;
/// Parses a schema with all that it refers to. It needs a stack of schema::kStackBytes. Errors: as
/// schema::parse() and `find`; kInvalid for references that form a cycle; kTooLarge.
Result<schema::SchemaPtr> parse_definition(const registry::Definition& definition,
                                           const FindReferenced& find);

/// "/subjects/a%2Fb", and "/subjects/a%2Fb/versions/latest".
std::string subject_path(std::string_view subject);
std::string version_path(std::string_view subject, int32_t version);
/// "/config" or "/mode", with the subject if there is one.
std::string setting_path(std::string_view kind, const std::optional<std::string>& subject);
/// The body of a request that carries a schema.
json::Object schema_body(const registry::Definition& definition);

/// Each request may take `timeout`. A failure also sets the session's suggestion.
///
/// Errors of all calls: kUnavailable or kTimedOut if no server responds; kRefused for a login, a
/// right, a mode or an incompatible schema; kNotFound; kInvalid for other refusals, and for a
/// response that no registry would send.
class RegistryClient {
 public:
  /// With `retries`, a server that cannot be reached is tried again until the timeout.
  RegistryClient(Session& session, RegistryLocation location, Duration timeout, bool retries);
  /// The registry of locate_registry(), with --timeout and with retries.
  static Result<RegistryClient> open(Task& task, Session& session, const std::string& urls,
                                     client::Cluster* cluster = nullptr);

  /// The address of the server in use.
  std::string name() const { return location_.addresses[current_].text(); }
  /// The `error_code` of the last call; 0 if the registry did not refuse it.
  int last_code() const { return last_code_; }

  /// `path` may have a query. Every method but DELETE may be sent more than once.
  Result<json::Value> call(Task& task, std::string_view method, const std::string& path,
                           const json::Value& body = {});
  /// A GET that returns null in place of kNotFound.
  Result<json::Value> find(Task& task, const std::string& path);

  /// Sorted. With `deleted`, these include what is softly deleted.
  Result<std::vector<std::string>> subjects(Task& task, bool deleted);
  Result<std::vector<int32_t>> versions(Task& task, const std::string& subject, bool deleted);
  /// `number` may be registry::kLatest. Registries differ in whether they set Version::deleted.
  Result<registry::Version> version(Task& task, const std::string& subject, int32_t number,
                                    bool deleted);
  Result<registry::DefinitionPtr> definition(Task& task, int32_t id);
  Result<registry::DefinitionPtr> definition(Task& task, SchemaGuid guid);
  /// Registers a schema, unless the subject has it.
  Result<registry::Version> add(Task& task, const std::string& subject,
                                const registry::Definition& definition, bool normalize);
  /// As parse_definition(), with the references from this registry.
  Result<schema::SchemaPtr> parse(Task& task, const registry::Definition& definition);

  std::unexpected<Error> unexpected_response(std::string_view what) const;

 private:
  Result<http::Response> exchange(Task& task, const http::Request& request);
  Result<http::Response> send_once(Task& task, http::Request request, Instant deadline);
  Result<> check_cluster(const http::Response& response) const;
  std::unexpected<Error> refusal(const http::Response& response);
  Result<json::Array> list(Task& task, const std::string& path, bool deleted);
  Result<registry::DefinitionPtr> definition_in(const json::Value& reply) const;
  Result<int32_t> number_in(const json::Value* member, std::string_view what) const;

  Session& session_;
  RegistryLocation location_;
  Duration timeout_;
  bool retries_;
  size_t current_ = 0;
  std::unique_ptr<http::Client> http_;  ///< For the current address; null after a failure.
  bool is_checked_ = false;             ///< The server of `http_` serves the right cluster.
  int last_code_ = 0;
};

}  // namespace taffrail::cli
