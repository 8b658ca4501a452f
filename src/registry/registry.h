// The schema registry of one gateway. It follows the topic of the schemas, and appends to it on the
// condition that the log still ends where it was read. So any number of gateways may write.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/schema_guid.h"
#include "registry/access.h"
#include "registry/records.h"
#include "registry/workers.h"
#include "runtime/runtime.h"

namespace taffrail::client {
struct ClusterOptions;
}

namespace taffrail::registry {

class Table;

struct Registration {
  /// With the text as the client sent it. An empty text, metadata or rule set stands for that of
  /// the subject's latest version, and "{}" for no metadata or no rules.
  Definition definition;
  bool normalize = false;
  std::optional<int32_t> id = {};  ///< Only in the mode IMPORT.
  /// Asks for a new version even if another has the schema. kLatest, which excludes `id`, asks for
  /// one unless the latest has it.
  std::optional<int32_t> version = {};
  bool verbatim = false;  ///< With `id`: it is stored as it is, and so keeps its GUID.
};

struct Status {
  std::string topic;
  bool exists = false;
  std::string obstacle = {};  ///< Why the topic is read-only; empty if it is not.
  int64_t end_offset = 0;
};

/// Calls check the right to read, and report a hidden schema as they report a missing one. The
/// right to change a subject is for their callers to check. Each call may fail with 50001 or 50002
/// if the topic cannot be read or written. Its fibers need stacks of schema::kStackBytes.
class Registry {
 public:
  /// `runtime` outlives it. `connect` is called again after a refusal, since credentials change.
  Registry(Runtime& runtime, std::function<client::ClusterOptions()> connect, std::string topic);
  ~Registry();
  Registry(const Registry&) = delete;
  Registry& operator=(const Registry&) = delete;

  /// Begins to follow the topic. It does not wait for brokers, and does not create the topic.
  void start();
  /// Before it is destroyed, and after every other call has returned.
  void stop(Task& task);

  // A known id is served from memory. Errors: 40403.
  Outcome<DefinitionPtr> definition(Task& task, const Access& access, int32_t id);
  /// The readable ids that have this GUID, in order; at least one. Readers use the first.
  Outcome<std::vector<int32_t>> ids_of(Task& task, const Access& access, SchemaGuid guid);
  /// The result is cached. Errors: also 42201 if the stored text cannot be parsed.
  Outcome<schema::SchemaPtr> parsed(Task& task, const Access& access, int32_t id);

  // The other calls first read the topic to its end.
  /// The readable versions that have this id, in order. Errors: 40403.
  Outcome<std::vector<SubjectVersion>> versions_with(Task& task, const Access& access, int32_t id,
                                                     bool deleted = false);
  /// `number` may be kLatest. Errors: 40301, 40401, 40402.
  Outcome<Version> version(Task& task, const Access& access, const std::string& subject,
                           int32_t number, bool deleted = false);
  /// The version of `subject` that has this schema. Errors: 40301, 40401, 40403, 42201.
  Outcome<Version> look_up(Task& task, const Access& access, const std::string& subject,
                           const Registration& wanted, bool deleted = false);
  /// Registers a schema, or returns the version that has it. Errors: 40301; 40901 if it is
  /// incompatible, 42201 if it is invalid, 42205 if the mode forbids it, 42208 for an invalid
  /// subject, 42209 beyond a limit.
  Outcome<Version> add(Task& task, const Access& access, const std::string& subject,
                       const Registration& wanted);
  /// Why the schema is incompatible with the version `number`, or without a number with the
  /// versions that a registration would check; empty if it is compatible. Errors: as add(); 40402.
  Outcome<std::vector<std::string>> check(Task& task, const Access& access,
                                          const std::string& subject, const Registration& wanted,
                                          std::optional<int32_t> number);
  /// The ids of the readable versions that refer to a version. Errors: as version().
  Outcome<std::vector<int32_t>> referenced_by(Task& task, const Access& access,
                                              const std::string& subject, int32_t number,
                                              bool deleted);
  /// A version that this registry has returned, parsed. It does not read the topic.
  Outcome<schema::SchemaPtr> parsed(Task& task, const Access& access, const Version& version);

  // These check no right.
  /// The pointer is valid until the next wait.
  Outcome<const Table*> table(Task& task, Instant deadline);
  /// Commits the batch of one of registry/decisions.h exactly once. `decide` may be called several
  /// times, and its last result counts.
  Outcome<> change(Task& task, const Access& access,
                   const std::function<Outcome<Batch>(const Table&)>& decide);
  using DeletionCheck = std::function<Outcome<>(const Table&, const std::set<int32_t>& deleted)>;
  /// Returns the deleted versions. It may take several batches, and asks `may_delete` before each.
  Outcome<std::set<int32_t>> delete_subject(Task& task, const Access& access,
                                            const std::string& subject, bool permanent,
                                            const DeletionCheck& may_delete = nullptr);
  Outcome<Status> status(Task& task, Instant deadline);
  /// The id of the brokers' cluster.
  Outcome<std::string> cluster_id(Task& task, Instant deadline);
  /// The address of the topic's leader. Nothing if the topic is missing or the last read failed.
  std::optional<Endpoint> leader() const;
  Workers& workers();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail::registry
