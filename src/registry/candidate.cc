#include "registry/candidate.h"

#include <fmt/core.h>

#include <algorithm>

#include "registry/rights.h"
#include "registry/store.h"

namespace taffrail::registry {
namespace {

constexpr ByteCount kContractBytesMax = 64_KiB;
constexpr size_t kReferenceNameBytesMax = 1024;

std::vector<Reference> sorted_references(const std::vector<Reference>& references) {
  const std::set<Reference> sorted(references.begin(), references.end());
  return {sorted.begin(), sorted.end()};
}

Outcome<> check_sizes(const Definition& definition) {
  if (definition.references.size() > kReferencesMax)
    return refuse(rest::kSchemaTooLarge,
                  fmt::format("The schema has more than {} references", kReferencesMax));
  if (definition.metadata.size() + definition.rule_set.size() > kContractBytesMax)
    return refuse(rest::kSchemaTooLarge,
                  fmt::format("The metadata and rules exceed {} bytes", kContractBytesMax));
  std::map<std::string_view, const Reference*> by_name;
  for (const Reference& reference : definition.references) {
    if (reference.name.size() > kReferenceNameBytesMax ||
        reference.subject.size() > kSubjectBytesMax)
      return refuse(
          rest::kSchemaTooLarge,
          fmt::format("A reference's name or subject exceeds {} bytes", kReferenceNameBytesMax));
    if (*by_name.emplace(reference.name, &reference).first->second != reference)
      return refuse(
          rest::kInvalidSchema,
          fmt::format("Invalid schema: two references have the name \"{}\"", reference.name));
  }
  return {};
}

}  // namespace

Outcome<> Candidate::prepare(Task& task, Runtime& runtime) {
  TRY(check_sizes(wanted_.definition));
  const Table& table = store_.table();
  const Table::Versions& versions = table.versions(subject_);
  history_.reserve(versions.size());
  for (auto each = versions.rbegin(); each != versions.rend(); ++each)
    history_.push_back(each->second);
  config_ = table.config_for(subject_);
  normalize_ = !wanted_.verbatim && (wanted_.normalize || config_.normalize.value_or(false));
  next_version_ = int64_t{table.highest_version(subject_)} + 1;

  Definition definition = wanted_.definition;
  const bool is_blank = definition.text.find_first_not_of(" \t\r\n") == std::string::npos;
  const Version* latest = wanted_.id ? nullptr : table.find(subject_, kLatest);
  if (is_blank && latest == nullptr)
    return refuse(rest::kInvalidSchema, "Invalid schema: it is empty");
  if (is_blank) {
    definition.type = latest->definition->type;
    definition.text = latest->definition->text;
    definition.references = latest->definition->references;
  }
  if (latest && definition.metadata.empty()) definition.metadata = latest->definition->metadata;
  if (latest && definition.rule_set.empty()) definition.rule_set = latest->definition->rule_set;
  sent_contract_ = contract_of(wanted_.definition);
  full_contract_ = contract_of(definition);
  if (full_contract_.metadata.empty() && !full_contract_.version) definition.metadata.clear();
  if (full_contract_.rule_set.empty()) definition.rule_set.clear();
  for (Reference& reference : definition.references)
    if (const Version* referred = table.find(reference.subject, reference.version))
      reference.version = referred->version;
  if (normalize_) definition.references = sorted_references(definition.references);

  Outcome<Source> source =
      resolve(table, std::make_shared<const Definition>(std::move(definition)));
  // The rights come first, since the other errors describe the versions that are referred to.
  TRY(check_references(task, runtime));
  source_ = TRY(source);
  return {};
}

Outcome<> Candidate::check_references(Task& task, Runtime& runtime) const {
  std::vector<std::string> subjects;
  for (const Reference& reference : wanted_.definition.references)
    subjects.push_back(reference.subject);
  const std::set<std::string> readable = TRY(readable_among(task, access_, std::move(subjects)));
  for (const Reference& reference : wanted_.definition.references) {
    if (readable.contains(reference.subject)) continue;
    if (runtime.now() >= access_.deadline)
      return refuse(rest::kOperationTimedOut,
                    "Nothing was changed: checking the references took too long");
    if (reference.version == kLatest ||
        !TRY(may_read_any(task, access_, store_, {{reference.subject, reference.version}})))
      return refuse_hidden(access_, reference.subject);
  }
  return {};
}

Outcome<> Candidate::parse(Task& task) {
  if (parsed_) return {};
  admission_ =
      TRY(parser_.workers().admit(task, access_.user, access_.deadline, source_.size_bytes()));
  parsed_ = TRY(parser_.parse(task, access_, source_, normalize_));
  checksum_ = Parser::checksum_of(parsed_->text);
  return {};
}

bool Candidate::has_same_contract(const Version& version) const {
  const Contract stored = contract_of(*version.definition);
  if (wanted_.id) return stored == sent_contract_;
  if (sent_contract_.version &&
      *sent_contract_.version != stored.version.value_or(std::to_string(version.version)))
    return false;
  return stored.has_terms_of(sent_contract_) || stored.has_terms_of(full_contract_);
}

bool Candidate::has_same_parts(const Version& version) const {
  const Definition& ours = *source_.definition;
  const Definition& stored = *version.definition;
  // An Avro schema that is valid without references may have them written out.
  const bool stands_alone =
      parsed_ && !wanted_.id && ours.type == schema::Type::kAvro && ours.references.empty();
  return stored.type == ours.type &&
         (stands_alone || stored.references == ours.references ||
          (normalize_ && sorted_references(stored.references) == ours.references)) &&
         has_same_contract(version);
}

// Another registry has its own canonical text, so a stored text that differs is parsed, once.
Outcome<bool> Candidate::has_same_text(Task& task, const Version& version) {
  const Outcome<Source> source = resolve(store_.table(), version.definition);
  if (!source) return false;
  return parser_.has_text(task, access_, version.id, *source, parsed_->text, normalize_);
}

std::vector<const Version*> Candidate::eligible_versions(bool deleted) const {
  std::vector<const Version*> eligible;
  for (const Version& version : history_) {
    if ((version.deleted && !deleted) || wanted_.id.value_or(version.id) != version.id) continue;
    if (wanted_.version == kLatest) return {&version};
    if (wanted_.version.value_or(version.version) == version.version) eligible.push_back(&version);
  }
  // After a rollback, a client that names no version keeps the id that it had before.
  std::ranges::stable_sort(eligible, {}, [](const Version* version) {
    return std::pair(version->deleted, version->definition->metadata.contains(kVersionProperty));
  });
  return eligible;
}

Outcome<std::optional<Version>> Candidate::find_equal(Task& task, bool deleted) {
  const std::vector<const Version*> eligible = eligible_versions(deleted);
  // Most clients send a text that is stored as it is, which needs no parsing.
  for (const Version* version : eligible)
    if (!version->deleted && version->definition->text == source_.definition->text &&
        has_same_parts(*version))
      return *version;
  TRY(parse(task));
  for (const Version* version : eligible)
    if (!version->deleted && version->definition->text == parsed_->text && has_same_parts(*version))
      return *version;
  parser_.trim(store_.table().id_count());
  for (const Version* version : eligible)
    if (parser_.may_have_text(*version, checksum_, normalize_) &&
        TRY(has_same_text(task, *version)) && has_same_parts(*version))
      return *version;
  return std::nullopt;
}

Outcome<std::vector<std::string>> Candidate::compare(Task& task, const Version& version) {
  std::vector<std::string> messages;
  if (version.definition->type != source_.definition->type) {
    messages.push_back(fmt::format(
        "SCHEMA_TYPE_CHANGED, against version {}: the type was {}, and is {}", version.version,
        schema::name_of(version.definition->type), schema::name_of(source_.definition->type)));
    return messages;
  }
  Outcome<Source> source = resolve(store_.table(), version.definition);
  Outcome<schema::SchemaPtr> old =
      source ? parser_.stored(task, access_, version.id, *source) : std::unexpected(source.error());
  if (!old && old.error().status() == 422)
    old.error().message = fmt::format(
        "The schema cannot be compared with version {}. Delete that "
        "version, or set the subject's compatibility to NONE. {}",
        version.version, old.error().message);
  const schema::SchemaPtr before = TRY(old);
  for (const schema::Newer newer : {schema::Newer::kReader, schema::Newer::kWriter}) {
    const bool is_backward = newer == schema::Newer::kReader;
    if (!(is_backward ? checks_backward(level()) : checks_forward(level()))) continue;
    const schema::Schema& reader = is_backward ? *parsed_->schema : *before;
    const schema::Schema& writer = is_backward ? *before : *parsed_->schema;
    const auto reasons = TRY(parser_.can_read(task, access_, reader, writer, newer,
                                              source_.size_bytes() + source->size_bytes()));
    for (const schema::Incompatibility& reason : reasons)
      messages.push_back(fmt::format("{}{}{}, against version {}: {}", reason.rule,
                                     reason.path.empty() ? "" : " at ", reason.path,
                                     version.version, reason.message));
  }
  return messages;
}

Outcome<std::vector<std::string>> Candidate::find_incompatibilities(Task& task,
                                                                    std::optional<int32_t> number) {
  std::vector<const Version*> earlier;
  for (const Version& version : history_) {
    if (version.deleted || (number && *number != kLatest && *number != version.version)) continue;
    earlier.push_back(&version);
    if (number || !is_transitive(level())) break;
  }
  if (earlier.empty() && number && *number != kLatest)
    return refuse(rest::kVersionNotFound, fmt::format("Version {} not found.", *number));
  TRY(parse(task));
  if (level() == Level::kNone) earlier.clear();
  for (const Version* version : earlier)
    if (auto messages = TRY(compare(task, *version)); !messages.empty()) return messages;
  return std::vector<std::string>();
}

Outcome<Addition> Candidate::addition(Task& task) {
  TRY(parse(task));
  Addition addition{subject_, *source_.definition, wanted_.id, wanted_.version};
  if (addition.version == kLatest) addition.version.reset();
  if (!wanted_.id && (wanted_.version || full_contract_.version))
    addition.definition.metadata =
        with_version_property(addition.definition.metadata, next_version_);
  if (wanted_.verbatim) {
    addition.definition.metadata = wanted_.definition.metadata;
    addition.definition.rule_set = wanted_.definition.rule_set;
  } else {
    addition.definition.text = parsed_->text;
  }
  // No record could be decoded with a stored text that cannot be parsed, and no version follow it.
  if (addition.definition.text != source_.definition->text) {
    const Source stored{std::make_shared<const Definition>(addition.definition),
                        source_.dependencies};
    Outcome<Parser::Parsed> again = parser_.parse(task, access_, stored, /*normalize=*/false);
    if (!again && again.error().status() == 422)
      again.error().message += ", in the text that would be stored";
    TRY(again);
  }
  // An imported id may exist already with another registry's text for the same schema.
  if (const Table::Id* taken = wanted_.id ? store_.table().find(*wanted_.id) : nullptr) {
    const Version other{.subject = {}, .id = *wanted_.id, .definition = taken->definition};
    if (has_same_parts(other) && TRY(has_same_text(task, other)))
      addition.definition = *other.definition;
  }
  return addition;
}

bool Candidate::is_current(const Table& table) const {
  const auto same = [](const Version& ours, const auto& theirs) {
    const Version& now = theirs.second;
    return ours.version == now.version && ours.id == now.id && ours.deleted == now.deleted &&
           ours.definition == now.definition;
  };
  const Table::Versions& versions = table.versions(subject_);
  const Outcome<Source> source = resolve(table, source_.definition);
  return source && *source == source_ && table.config_for(subject_) == config_ &&
         std::equal(history_.rbegin(), history_.rend(), versions.begin(), versions.end(), same);
}

}  // namespace taffrail::registry
