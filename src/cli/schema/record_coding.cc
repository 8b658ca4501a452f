#include "cli/schema/record_coding.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/schema_id.h"
#include "cli/completion.h"
#include "cli/schema/arguments.h"
#include "cli/schema/registry_client.h"
#include "schema/rules.h"

namespace taffrail::cli {
namespace {

// Without --decode, nobody has asked for a registry, and any binary record may seem to have an id.
constexpr int64_t kUnaskedTimeoutDivisor = 5;
constexpr size_t kUnaskedMissesMax = 16;

constexpr size_t kCachedSchemasMax = 1000;
constexpr ByteCount kCachedSchemaTextMax = 16_MiB;

class CachingDecoder final : public RecordDecoder {
 public:
  CachingDecoder(Session& session, client::Cluster& cluster, const DecodeOptions& options,
                 bool keys, bool values)
      : session_(session), cluster_(cluster), options_(options), keys_(keys), values_(values) {}

  Result<DecodedRecord> decode(Task& task, const client::TopicPartition& at,
                               const client::ConsumedRecord& record) override {
    DecodedRecord out;
    for (const bool is_key : {true, false}) {
      const std::optional<std::string>& bytes = is_key ? record.key : record.value;
      if (!bytes || !(is_key ? keys_ : values_)) continue;
      const auto framed =
          query::find_schema(record, is_key ? query::Side::kKey : query::Side::kValue);
      // Keys are often plain text beside values that have a schema.
      if (!framed && (is_key || !options_.always)) continue;
      Result<std::string> text = to_json(task, framed);
      if (text)
        (is_key ? out.key : out.value) = Decoded{framed->schema.id, *std::move(text),
                                                 framed->schema.guid ? framed->schema.text() : ""};
      else
        TRY(failed(task, text.error(), is_key, at, record.offset));
    }
    return out;
  }

 private:
  Result<std::string> to_json(Task& task, const std::optional<query::Framed>& framed) {
    if (!framed)
      return fail(Errc::kInvalid,
                  "it does not begin with a schema id, and no header names its schema");
    const schema::SchemaPtr found = TRY(schema_of(task, framed->schema));
    std::string text, scratch;
    if (const Result<> done =
            found->decode(framed->payload(scratch), schema::Spelling::kPlain, text);
        !done)
      return fail(Errc::kInvalid, fmt::format("it does not match schema {}: {}",
                                              framed->schema.text(), done.error().message));
    return escape_json_for_terminal(std::move(text));
  }

  Result<> failed(Task& task, const Error& error, bool is_key, const client::TopicPartition& at,
                  Offset offset) {
    if (error.code == Errc::kCancelled) return std::unexpected(error);
    if (!options_.always) session_.out.suggest("");
    if (!options_.always && std::exchange(has_noted_, true)) return {};
    const std::string what = fmt::format("the {} at offset {} of {} cannot be decoded",
                                         is_key ? "key" : "value", offset.value, at.text());
    if (!options_.always)
      return session_.out.note(
          task, printable(fmt::format("note: {}: {}. Such records are printed as they are; "
                                      "--no-decode turns decoding off",
                                      what, error.message)));
    if (error.code == Errc::kInvalid || error.code == Errc::kNotFound)
      session_.out.suggest(is_key ? "add --raw-keys if the keys have no schema"
                                  : "--no-decode prints records as they are");
    return fail(error, what);
  }

  Result<schema::SchemaPtr> schema_of(Task& task, const query::SchemaName& name) {
    if (const auto known = schemas_.find(name); known != schemas_.end()) return known->second;
    if (has_given_up_ || misses_.contains(name)) return fail(Errc::kNotFound);
    Result<schema::SchemaPtr> found = fetch(task, name);
    if (found || options_.always || found.error().code == Errc::kCancelled) return found;
    misses_.insert(name);
    const bool is_about_this_id = registry_ && found.error().code != Errc::kUnavailable &&
                                  found.error().code != Errc::kTimedOut &&
                                  found.error().code != Errc::kRefused;
    has_given_up_ = !is_about_this_id || misses_.size() == kUnaskedMissesMax;
    if (has_given_up_ && has_noted_)
      TRY(session_.out.note(
          task, "note: no further schemas are looked up: " + printable(found.error().message)));
    return found;
  }

  Result<schema::SchemaPtr> fetch(Task& task, const query::SchemaName& name) {
    if (!registry_) {
      const Duration timeout = Duration::from_ms(session_.global.timeout_s * 1000 /
                                                 (options_.always ? 1 : kUnaskedTimeoutDivisor));
      RegistryLocation location = TRY(locate_registry(task, session_, options_.registry, &cluster_,
                                                      session_.runtime.now() + timeout));
      registry_.emplace(session_, std::move(location), timeout, /*retries=*/options_.always);
    }
    const registry::DefinitionPtr definition = TRY(
        name.guid ? registry_->definition(task, *name.guid) : registry_->definition(task, name.id));
    const Result<schema::SchemaPtr> parsed = registry_->parse(task, *definition);
    if (!parsed) return fail(parsed.error(), fmt::format("schema {}", name.text()));
    cached_bytes_ += definition->text.size();
    if (schemas_.size() == kCachedSchemasMax || cached_bytes_ > kCachedSchemaTextMax) {
      schemas_.clear();
      cached_bytes_ = definition->text.size();
    }
    return schemas_[name] = *parsed;
  }

  Session& session_;
  client::Cluster& cluster_;
  const DecodeOptions& options_;
  const bool keys_;
  const bool values_;
  std::optional<RegistryClient> registry_;
  std::map<query::SchemaName, schema::SchemaPtr> schemas_;
  size_t cached_bytes_ = 0;
  std::set<query::SchemaName> misses_;
  bool has_given_up_ = false;
  bool has_noted_ = false;
};

/// The schema of the keys or of the values.
struct Encoding {
  int32_t id = 0;
  schema::SchemaPtr schema = nullptr;  ///< Null: the bytes are sent as they are.
  std::string message = {};

  Result<> apply(std::string& bytes, std::string_view what, const schema::Provenance& from) const {
    Result<json::Value> value = json::parse(bytes);
    if (!value) {
      // The caller names the line of the input, which is not the parser's line 1.
      return fail(value.error().code, fmt::format("the {} is not one whole JSON value: {}", what,
                                                  value.error().detail()));
    }
    std::string out;
    append_schema_id(out, id);
    if (const Result<> done = schema->encode_from(from, *value, message, out); !done)
      return fail(done.error(), fmt::format("the {} does not match schema {}", what, id));
    bytes = std::move(out);
    return {};
  }
};

struct SchemaEncoder final : RecordEncoder {
  Result<> encode(client::Record& record) const override {
    for (const query::Side side : {query::Side::kKey, query::Side::kValue}) {
      const bool is_key = side == query::Side::kKey;
      std::optional<std::string>& bytes = is_key ? record.key : record.value;
      if (!bytes || (is_key ? key : value).schema == nullptr) continue;
      TRY(encode_side(side, *bytes, {schema::Provenance::kWritten}));
      query::remove_schema_header(record.headers, side);
    }
    return {};
  }
  Result<> encode_side(query::Side side, std::string& json,
                       const schema::Provenance& from) const override {
    return side == query::Side::kKey ? key.apply(json, "key", from)
                                     : value.apply(json, "value", from);
  }
  Encoding key;
  Encoding value;
};

Result<Encoding> find_encoding(Task& task, Session& session, RegistryClient& registry,
                               const EncodeOptions::Side& side, const std::string& usual_subject) {
  if (side.schema.empty()) return Encoding();
  registry::Version version;
  if (names_schema_file(side.schema)) {
    const registry::Definition given =
        TRY(read_schema_file(task, session, side.schema, {.may_be_subject = true}));
    const Result<registry::Version> added = registry.add(task, usual_subject, given, false);
    if (!added) return fail(added.error(), side.schema);
    version = *added;
    // Readers use the stored text, in which Protobuf's messages may have other indexes.
    version.definition = TRY(registry.definition(task, version.id));
    TRY(session.out.note(
        task, printable(fmt::format("note: {} is version {} of subject {}, with id {}", side.schema,
                                    version.version, usual_subject, version.id))));
  } else {
    const SchemaName name = TRY(parse_schema_name(side.schema));
    version = TRY(registry.version(task, name.subject, name.version.value_or(registry::kLatest),
                                   /*deleted=*/false));
  }
  const registry::Definition& definition = *version.definition;
  if (!side.message.empty() && definition.type != schema::Type::kProtobuf)
    return fail(Errc::kInvalid, fmt::format("only Protobuf has messages, and {} is of type {}",
                                            side.schema, name_of(definition.type)));
  if (TRY(schema::check_write_rules(version.id, definition.rule_set)))
    TRY(session.out.note(
        task, fmt::format("warning: schema {} has rules, which are not run here", version.id)));
  return Encoding{version.id, TRY(registry.parse(task, definition)), side.message};
}

class EncodedInput final : public RecordInput {
 public:
  EncodedInput(std::unique_ptr<RecordInput> input, std::unique_ptr<RecordEncoder> encoder)
      : input_(std::move(input)), encoder_(std::move(encoder)) {}

  Result<std::optional<InputRecord>> next(Task& task) override {
    std::optional<InputRecord> next = TRY(input_->next(task));
    if (const Result<> done = next ? encoder_->encode(next->record) : Result<>(); !done)
      return fail(done.error(), next->name);
    return next;
  }
  std::string where_it_stopped() const override { return input_->where_it_stopped(); }
  std::vector<std::string> notes() const override { return input_->notes(); }

 private:
  const std::unique_ptr<RecordInput> input_;
  const std::unique_ptr<RecordEncoder> encoder_;
};

}  // namespace

void add_decode_flags(Subcommand command, DecodeOptions& options) {
  command.flag("--decode", options.always,
               "Print records as JSON by their schemas, and stop at a record that does not decode "
               "(default: on a terminal, decode the records that have a schema)");
  command.flag("--no-decode", options.never, "Print the bytes of records, also on a terminal")
      .excludes("--decode");
  command.flag("--raw-keys", options.raw_keys, "Decode only the values");
  add_registry_flag(command, options.registry);
  command.after_parsing([&options](Parsed& parsed) -> Result<> {
    if (!options.never) parsed.invocation.stack_bytes = schema::kStackBytes;
    return {};
  });
}

std::unique_ptr<RecordDecoder> make_record_decoder(Session& session, client::Cluster& cluster,
                                                   const DecodeOptions& options,
                                                   const RecordFormat* format) {
  if (options.never) return nullptr;
  const auto prints = [format](char what) {
    return format == nullptr || std::ranges::any_of(*format, [what](const FormatPart& part) {
             return part.what == what && part.coding == FormatPart::kPlain;
           });
  };
  return std::make_unique<CachingDecoder>(session, cluster, options,
                                          prints('k') && !options.raw_keys, prints('v'));
}

void add_encode_flags(Subcommand command, EncodeOptions& options) {
  command
      .option("--schema", options.value.schema,
              "Encode each value from JSON by this schema: SUBJECT[:VERSION], or a file .avsc, "
              ".proto or .json, which is registered as TOPIC-value")
      .not_empty("must name a subject or a file")
      .completes(kSubjectNames);
  command.option("--key-schema", options.key.schema, "The same for the keys, and TOPIC-key")
      .not_empty("must name a subject or a file")
      .completes(kSubjectNames);
  command
      .option("--message", options.value.message,
              "The Protobuf message of the values (default: the first of the schema)")
      .needs("--schema");
  command.option("--key-message", options.key.message, "The same for the keys")
      .needs("--key-schema");
  add_registry_flag(command, options.registry);
  command.after_parsing([&options](Parsed& parsed) -> Result<> {
    for (const std::string& word : {options.key.schema, options.value.schema}) {
      if (word == "-") return fail(Errc::kInvalid, "standard input is for records, not a schema");
      if (!word.empty() && !names_schema_file(word)) TRY(parse_schema_name(word));
    }
    if (options.is_on()) parsed.invocation.stack_bytes = schema::kStackBytes;
    return {};
  });
}

Result<std::unique_ptr<RecordEncoder>> make_record_encoder(Task& task, Session& session,
                                                           client::Cluster& cluster,
                                                           const EncodeOptions& options,
                                                           const std::string& topic) {
  RegistryClient registry = TRY(RegistryClient::open(task, session, options.registry, &cluster));
  auto encoder = std::make_unique<SchemaEncoder>();
  encoder->key = TRY(find_encoding(task, session, registry, options.key, topic + "-key"));
  encoder->value = TRY(find_encoding(task, session, registry, options.value, topic + "-value"));
  return encoder;
}

std::unique_ptr<RecordInput> encoded_input(std::unique_ptr<RecordInput> input,
                                           std::unique_ptr<RecordEncoder> encoder) {
  return std::make_unique<EncodedInput>(std::move(input), std::move(encoder));
}

}  // namespace taffrail::cli
