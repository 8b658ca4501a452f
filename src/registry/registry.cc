#include "registry/registry.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "registry/candidate.h"
#include "registry/decisions.h"
#include "registry/rights.h"
#include "registry/store.h"

namespace taffrail::registry {
namespace {

const NoteKind kNoteRegister("registry.register");
const NoteKind kNoteRecheck("registry.recheck");

std::unexpected<Refusal> refuse_incompatible(const std::string& subject, Level level,
                                             const std::vector<std::string>& reasons) {
  const std::string details = joined(reasons, "; ");
  return refuse(rest::kIncompatibleSchema,
                fmt::format("Schema being registered is incompatible with an earlier schema "
                            "for subject \"{}\" at the level {}, details: [{}]",
                            subject, name_of(level), details));
}

}  // namespace

struct Registry::State {
  State(Runtime& its_runtime, std::function<client::ClusterOptions()> connect, std::string topic)
      : runtime(its_runtime),
        store(runtime, std::move(connect), std::move(topic)),
        parser(runtime) {}

  /// Nothing if the subject has changed while the schema was checked.
  Outcome<std::optional<Version>> try_add(Task& task, const Access& access,
                                          const std::string& subject, const Registration& wanted);
  Outcome<Version> find_equal(Task& task, const Access& access, const std::string& subject,
                              const Registration& wanted, bool deleted);

  Runtime& runtime;
  Store store;
  Parser parser;
  /// Held across the second and later attempts of a registration. Otherwise each of n writers of
  /// one subject could repeat its checks n times. Each subject has its own turn.
  FairTurns rechecking{SIZE_MAX, 1};
};

Registry::Registry(Runtime& runtime, std::function<client::ClusterOptions()> connect,
                   std::string topic)
    : state_(std::make_unique<State>(runtime, std::move(connect), std::move(topic))) {}
Registry::~Registry() = default;

void Registry::start() { state_->store.start(); }
void Registry::stop(Task& task) { state_->store.stop(task); }

Outcome<DefinitionPtr> Registry::definition(Task& task, const Access& access, int32_t id) {
  Store& store = state_->store;
  for (const bool is_current : {false, true}) {
    if (is_current) TRY(store.catch_up(task, access.deadline));
    const Table::Id* entry = store.table().find(id);
    if (entry == nullptr) continue;
    DefinitionPtr found = entry->definition;
    if (TRY(may_read_id(task, access, store, id))) return found;
  }
  return refuse_schema(access, store, {id}, std::to_string(id));
}

Outcome<std::vector<int32_t>> Registry::ids_of(Task& task, const Access& access, SchemaGuid guid) {
  Store& store = state_->store;
  for (const bool is_current : {false, true}) {
    if (is_current) TRY(store.catch_up(task, access.deadline));
    std::vector<int32_t> readable;
    for (const int32_t id : store.table().ids_of(guid))
      if (TRY(may_read_id(task, access, store, id))) readable.push_back(id);
    if (!readable.empty()) return readable;
  }
  return refuse_schema(access, store, store.table().ids_of(guid), guid_text(guid));
}

Outcome<schema::SchemaPtr> Registry::parsed(Task& task, const Access& access, int32_t id) {
  const DefinitionPtr found = TRY(definition(task, access, id));
  return parsed(task, access, {.subject = {}, .id = id, .definition = found});
}

Outcome<schema::SchemaPtr> Registry::parsed(Task& task, const Access& access,
                                            const Version& version) {
  const Source source = TRY(resolve(state_->store.table(), version.definition));
  return state_->parser.stored(task, access, version.id, source);
}

Outcome<std::vector<SubjectVersion>> Registry::versions_with(Task& task, const Access& access,
                                                             int32_t id, bool deleted) {
  Store& store = state_->store;
  TRY(store.catch_up(task, access.deadline));
  std::vector<SubjectVersion> versions;
  std::vector<std::string> subjects;
  if (const Table::Id* entry = store.table().find(id))
    for (const SubjectVersion& use : entry->uses) {
      if (!deleted && store.table().find(use.subject, use.version)->deleted) continue;
      versions.push_back(use);
      subjects.push_back(use.subject);
    }
  const std::set<std::string> readable = TRY(readable_among(task, access, std::move(subjects)));
  std::erase_if(versions, [&](const auto& use) { return !readable.contains(use.subject); });
  if (versions.empty() && !TRY(may_read_id(task, access, store, id)))
    return refuse_schema(access, store, {id}, std::to_string(id));
  return versions;
}

Outcome<Version> Registry::version(Task& task, const Access& access, const std::string& subject,
                                   int32_t number, bool deleted) {
  const bool is_readable = TRY(may_read_subject(task, access, subject));
  if (!is_readable && number == kLatest) return refuse_hidden(access, subject);
  TRY(state_->store.catch_up(task, access.deadline));
  const Outcome<Version> found = find_version(state_->store.table(), subject, number, deleted);
  if (is_readable || (found && TRY(may_read_any(task, access, state_->store, {{subject, number}}))))
    return found;
  return refuse_hidden(access, subject);
}

Outcome<std::vector<int32_t>> Registry::referenced_by(Task& task, const Access& access,
                                                      const std::string& subject, int32_t number,
                                                      bool deleted) {
  number = TRY(version(task, access, subject, number, /*deleted=*/true)).version;
  const Table& now = state_->store.table();
  std::vector<Version> referrers;
  std::vector<std::string> subjects;
  for (const SubjectVersion& each : now.referrers({subject, number})) {
    referrers.push_back(*now.find(each.subject, each.version));
    subjects.push_back(each.subject);
  }
  const std::set<std::string> readable = TRY(readable_among(task, access, std::move(subjects)));
  std::set<int32_t> ids;
  for (const Version& each : referrers)
    if ((deleted || !each.deleted) && readable.contains(each.subject)) ids.insert(each.id);
  return std::vector<int32_t>(ids.begin(), ids.end());
}

Outcome<Version> Registry::State::find_equal(Task& task, const Access& access,
                                             const std::string& subject, const Registration& wanted,
                                             bool deleted) {
  TRY(require_subject(store.table(), subject, deleted));
  Candidate candidate(store, parser, access, subject, wanted);
  TRY(candidate.prepare(task, runtime));
  if (std::optional<Version> found = TRY(candidate.find_equal(task, deleted))) return *found;
  return refuse(rest::kSchemaNotFound, "Schema not found");
}

Outcome<Version> Registry::look_up(Task& task, const Access& access, const std::string& subject,
                                   const Registration& wanted, bool deleted) {
  State& s = *state_;
  const bool is_readable = TRY(may_read_subject(task, access, subject));
  TRY(s.store.catch_up(task, access.deadline));
  if (is_readable) return s.find_equal(task, access, subject, wanted, deleted);
  // A serializer looks up each file that its schema imports, under the subject of that file.
  std::vector<SubjectVersion> all;
  for (const auto& [number, each] : s.store.table().versions(subject))
    all.push_back({subject, number});
  if (!TRY(may_read_any(task, access, s.store, std::move(all))))
    return refuse_hidden(access, subject);
  const Outcome<Version> found = s.find_equal(task, access, subject, wanted, deleted);
  if (!found && found.error().status() >= 500) return found;
  if (found && TRY(may_read_any(task, access, s.store, {{subject, found->version}}))) return found;
  return refuse_hidden(access, subject);
}

Outcome<std::vector<std::string>> Registry::check(Task& task, const Access& access,
                                                  const std::string& subject,
                                                  const Registration& wanted,
                                                  std::optional<int32_t> number) {
  State& s = *state_;
  if (!TRY(may_read_subject(task, access, subject))) return refuse_hidden(access, subject);
  TRY(s.store.catch_up(task, access.deadline));
  TRY(check_supported(s.store.table().config_for(subject), subject));
  Candidate candidate(s.store, s.parser, access, subject, wanted);
  TRY(candidate.prepare(task, s.runtime));
  return candidate.find_incompatibilities(task, number);
}

Outcome<std::optional<Version>> Registry::State::try_add(Task& task, const Access& access,
                                                         const std::string& subject,
                                                         const Registration& wanted) {
  const Outcome<> is_allowed = check_may_add(store.table(), subject, wanted.id.has_value());
  Candidate candidate(store, parser, access, subject, wanted);
  TRY(candidate.prepare(task, runtime));
  if (std::optional<Version> found = TRY(candidate.find_equal(task, /*deleted=*/false)))
    return found;
  TRY(Outcome<>(is_allowed));
  if (!wanted.id) {
    const auto reasons = TRY(candidate.find_incompatibilities(task, std::nullopt));
    if (!reasons.empty()) return refuse_incompatible(subject, candidate.level(), reasons);
  }
  Addition addition = TRY(candidate.addition(task));
  std::optional<Version> added;
  TRY(store.commit(task, access, [&](const Table& table) -> Outcome<Batch> {
    added.reset();
    if (!candidate.is_current(table)) return Batch();
    addition.least_id = store.least_id();
    return decide_add(table, addition, added.emplace());
  }));
  runtime.note(added ? kNoteRegister : kNoteRecheck, [&](Note& note) {
    if (added)
      note.says("has registered version {} of {} with id {}", added->version, subject, added->id);
    else
      note.says("checks a schema for {} again, because the subject has changed", subject);
    note.about(subject::topic(store.topic()));
  });
  return added;
}

Outcome<Version> Registry::add(Task& task, const Access& access, const std::string& subject,
                               const Registration& wanted) {
  State& s = *state_;
  // A refusal describes the earlier versions.
  if (!TRY(may_read_subject(task, access, subject))) return refuse_hidden(access, subject);
  TRY(s.store.catch_up(task, access.deadline));
  if (std::optional<Version> added = TRY(s.try_add(task, access, subject, wanted))) return *added;
  const Result<FairTurns::Held> turn = s.rechecking.take(task, subject, access.deadline);
  while (turn && s.runtime.now() < access.deadline)
    if (std::optional<Version> added = TRY(s.try_add(task, access, subject, wanted))) return *added;
  return refuse(rest::kOperationTimedOut,
                fmt::format("Nothing was changed: others kept changing subject '{}'", subject));
}

Outcome<const Table*> Registry::table(Task& task, Instant deadline) {
  TRY(state_->store.catch_up(task, deadline));
  return &state_->store.table();
}

Outcome<> Registry::change(Task& task, const Access& access,
                           const std::function<Outcome<Batch>(const Table&)>& decide) {
  TRY(state_->store.catch_up(task, access.deadline));
  Outcome<> done = state_->store.commit(task, access, decide);
  if (done || done.error().code != rest::kReferenceExists) return done;
  if (TRY(readable_among(task, access, {done.error().referrer})).empty())
    done.error().message +=
        ". A referring subject is hidden from you, because you may not describe its topic. An "
        "administrator can list it with referencedby";
  return done;
}

Outcome<std::set<int32_t>> Registry::delete_subject(Task& task, const Access& access,
                                                    const std::string& subject, bool permanent,
                                                    const DeletionCheck& may_delete) {
  std::set<int32_t> numbers;
  for (DeletedVersions part{.numbers = {}, .is_complete = false}; !part.is_complete;) {
    Outcome<> done = change(task, access, [&](const Table& table) -> Outcome<Batch> {
      if (may_delete) TRY(may_delete(table, numbers));
      return decide_delete_subject(table, subject, permanent, part);
    });
    if (!done && !numbers.empty())
      done.error().message =
          fmt::format("The {} highest versions were deleted. As for the others: {}", numbers.size(),
                      done.error().message);
    TRY(done);
    numbers.insert(part.numbers.begin(), part.numbers.end());
  }
  return numbers;
}

Outcome<Status> Registry::status(Task& task, Instant deadline) {
  Store& store = state_->store;
  std::string obstacle = TRY(store.obstacle(task, deadline));
  return Status{store.topic(), store.follower().topic_id().has_value(), std::move(obstacle),
                store.follower().position().value};
}

Outcome<std::string> Registry::cluster_id(Task& task, Instant deadline) {
  if (state_->store.cluster_id().empty()) TRY(state_->store.catch_up(task, deadline));
  return state_->store.cluster_id();
}

std::optional<Endpoint> Registry::leader() const { return state_->store.leader(); }

Workers& Registry::workers() { return state_->parser.workers(); }

}  // namespace taffrail::registry
