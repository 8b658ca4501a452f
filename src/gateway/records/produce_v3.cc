// POST /v3/clusters/{cluster_id}/topics/{topic}/records. The body is a stream of records, and the
// response is a stream of reports in the same order. Records that arrive together share a batch.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/base64.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "gateway/memory.h"
#include "gateway/records/brokers.h"
#include "gateway/records/encoder.h"
#include "gateway/records/handlers.h"
#include "gateway/records/splitter.h"
#include "gateway/records/write.h"
#include "gateway/registry_routes.h"
#include "query/record_schema.h"

namespace taffrail::gateway::records {
namespace {

constexpr size_t kV3RecordSizeMax = 4_MiB;
constexpr Duration kV3IdleTime = 60_s;
// The records that are written together.
constexpr size_t kGroupRecordsMax = 1000;
constexpr size_t kGroupSizeMax = 1_MiB;

// A schema that is given by its text, id or version, or as the latest version of its subject.
struct SchemaChoice {
  const json::Value& data;
  const std::string& topic;
  std::string_view side;

  const std::string* text(std::string_view name) const {
    const json::Value* found = data.find(name);
    return found == nullptr ? nullptr : found->string();
  }
  bool has(std::string_view name) const { return data.find(name) != nullptr; }
  bool names_subject() const { return has("subject") || has("subject_name_strategy"); }

  // `schema` is null if it is known only through the subject.
  Outcome<std::string> subject(const schema::Schema* schema) const {
    if (const std::string* given = text("subject")) return *given;
    const std::string* strategy = text("subject_name_strategy");
    if (strategy == nullptr || *strategy == "TOPIC_NAME") return fmt::format("{}-{}", topic, side);
    if (*strategy != "RECORD_NAME" && *strategy != "TOPIC_RECORD_NAME")
      return refuse(400,
                    "subject_name_strategy must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME");
    if (schema == nullptr)
      return refuse(400, fmt::format("the strategy {} needs schema or schema_id", *strategy));
    const std::string name = schema->name();
    if (name.empty())
      return refuse(400, fmt::format("the strategy {} needs a schema that has a name", *strategy));
    return *strategy == "RECORD_NAME" ? name : topic + "-" + name;
  }

  // Returns the format, if it is given.
  Outcome<std::optional<Format>> check() const {
    if (has("subject") && has("subject_name_strategy"))
      return refuse(400, "give either subject or subject_name_strategy, not both");
    const int sources = int{has("schema")} + int{has("schema_id")} + int{has("schema_version")};
    if (sources > 1) return refuse(400, "give only one of schema, schema_id and schema_version");
    const std::string* type = text("type");
    if (type == nullptr && has("schema")) return refuse(400, "schema needs a type");
    if (type == nullptr) return std::nullopt;
    const std::optional<Format> format = format_named(*type);
    if (!format)
      return refuse(400, "type must be BINARY, STRING, JSON, AVRO, PROTOBUF or JSONSCHEMA");
    if (!schema_type_of(*format) && (sources > 0 || names_subject()))
      return refuse(400, fmt::format("the type {} has no schemas and no subjects", *type));
    return format;
  }
};

class RecordStream {
 public:
  RecordStream(const Call& call, std::string cluster_id)
      : runtime_(call.services.runtime),
        registry_(call.services.registry),
        caller_(call.caller),
        body_(*call.request.more),
        cluster_id_(std::move(cluster_id)),
        topic_(call.part("topic")),
        time_per_group_(call.deadline - runtime_.now()) {}

  Result<> run(Task& task, http::BodyWriter& out);

 private:
  struct Entry {
    std::optional<Refusal> refusal = {};  ///< Without it, the entry has a record in `records_`.
    std::string description = {};         ///< The members "key" and "value" of its report.
  };

  Outcome<Encoder> registered_schema(Task& task, const SchemaChoice& choice);
  Outcome<Encoder*> encoder_for(Task& task, const json::Value& data, std::string_view side);
  Outcome<std::string> convert(Task& task, std::string_view text, client::PlacedRecord& placed);
  void take(Task& task, std::string_view text);
  Result<> flush(Task& task, http::BodyWriter& out);
  Result<> end_with(Task& task, http::BodyWriter& out, Refusal refusal);

  Runtime& runtime_;
  registry::Registry& registry_;
  CallerPtr caller_;
  http::BodyReader& body_;
  std::string cluster_id_;
  std::string topic_;
  Duration time_per_group_;

  // The current group. Schemas and rights are looked up again for the next group.
  Instant deadline_;
  std::vector<Entry> entries_;
  std::vector<client::PlacedRecord> records_;
  size_t size_ = 0;
  client::MemoryCharge charge_{memory_of(*caller_)};  ///< For `records_`.
  size_t partition_count_ = 0;
  std::optional<Refusal> topic_refusal_;
  std::map<std::string, Outcome<Encoder>> encoders_;
};

Outcome<Encoder> RecordStream::registered_schema(Task& task, const SchemaChoice& choice) {
  const registry::Access access = access_of(caller_, deadline_);
  if (const json::Value* id = choice.data.find("schema_id")) {
    Encoder made = TRY(Encoder::with_schema_id(task, registry_, access, *id->integer()));
    const std::string subject = TRY(choice.subject(made.schema.get()));
    const auto versions = TRY(registry_.versions_with(task, access, made.version.id, true));
    auto found = std::ranges::find(versions, subject, &registry::SubjectVersion::subject);
    if (found == versions.end() && !choice.names_subject()) found = versions.begin();
    if (found == versions.end())
      return refuse(rest::kSchemaNotFound, fmt::format("subject {} has no schema with the id {}",
                                                       subject, made.version.id));
    made.version.subject = found->subject;
    made.version.version = found->version;
    return made;
  }
  int64_t number = registry::kLatest;
  if (const json::Value* given = choice.data.find("schema_version")) number = *given->integer();
  if (number != registry::kLatest && (number < 1 || number > INT32_MAX))
    return refuse(400, fmt::format("schema_version must be from 1 to {}", INT32_MAX));
  const std::string subject = TRY(choice.subject(nullptr));
  auto version = TRY(registry_.version(task, access, subject, static_cast<int32_t>(number)));
  Encoder made = TRY(Encoder::with_schema_id(task, registry_, access, version.id));
  made.version = std::move(version);
  return made;
}

Outcome<Encoder*> RecordStream::encoder_for(Task& task, const json::Value& data,
                                            std::string_view side) {
  std::string key(side);
  for (const auto& [name, value] : *data.object())
    if (name != "data") value.write(key.append(",").append(name));
  const auto make = [&]() -> Outcome<Encoder> {
    const SchemaChoice choice{data, topic_, side};
    const std::optional<Format> format = TRY(choice.check());
    if (format && !schema_type_of(*format)) return Encoder{*format};
    if (const std::string* text = choice.text("schema")) {
      // Parsing is costly, and only a caller who may write to the topic has a reason for it.
      TRY(caller_->require(task, security::Operation::kWrite, topic_ + "-value"));
      Encoder made = TRY(Encoder::with_inline_schema(task, registry_, access_of(caller_, deadline_),
                                                     *format, *text));
      made.version.subject = TRY(choice.subject(made.schema.get()));
      return made;
    }
    Encoder made = TRY(registered_schema(task, choice));
    if (format && *format != made.format)
      return refuse(400, fmt::format("schema {} has the format {}, but the type is {}",
                                     made.version.id, name_of(made.format), name_of(*format)));
    return made;
  };
  auto known = encoders_.find(key);
  if (known == encoders_.end()) known = encoders_.emplace(std::move(key), make()).first;
  if (known->second) return &*known->second;
  return refuse(known->second.error().code,
                fmt::format("{}: {}", side, known->second.error().message));
}

// Reads all but the key and the value.
Outcome<> read_v3_envelope(const json::Value& given, client::PlacedRecord& placed) {
  if (const json::Value* partition = given.find("partition_id")) {
    const int64_t index = *partition->integer();
    if (index < 0 || index > INT32_MAX)
      return refuse(400, fmt::format("partition_id must be from 0 to {}", INT32_MAX));
    placed.partition = static_cast<int32_t>(index);
  }
  if (const json::Value* timestamp = given.find("timestamp")) {
    const std::optional<WallTime> time = parse_rfc3339(*timestamp->string());
    if (!time)
      return refuse(400, "timestamp must be a time since 1970, such as 2026-12-18T10:30:00Z");
    placed.record.timestamp_ms = time->ms;
  }
  const json::Value* headers = given.find("headers");
  if (headers == nullptr) return {};
  for (const json::Value& header : *headers->array()) {
    client::Header& made = placed.record.headers.emplace_back();
    made.key = *header.find("name")->string();
    const json::Value* value = header.find("value");
    if (value != nullptr && !(made.value = from_loose_base64(*value->string())))
      return refuse(
          400, fmt::format("headers[{}].value must be base64", placed.record.headers.size() - 1));
  }
  return {};
}

std::string v3_description(std::string_view side, const Encoder& encoder,
                           const std::optional<std::string>& bytes) {
  std::string type = upper_case(name_of(encoder.format));
  std::string out = fmt::format(R"(,"{}":{{"type":"{}",)", side, type);
  if (encoder.schema) {
    json::write_string(out.append(R"("subject":)"), encoder.version.subject);
    out += fmt::format(R"(,"schema_id":{},"schema_version":{},)", encoder.version.id,
                       encoder.version.version);
  }
  return out +
         fmt::format(R"("size":{}{}}})", bytes ? std::ssize(*bytes) : -1, encoder.warning_member());
}

// Returns the entry's description.
Outcome<std::string> RecordStream::convert(Task& task, std::string_view text,
                                           client::PlacedRecord& placed) {
  client::MemoryCharge parsed(memory_of(*caller_));
  const size_t parsed_size = parsed_bytes(text);
  TRY(check_fits_share(*caller_, text.size() + parsed_size));
  TRY(reserve_memory(task, runtime_, parsed, parsed_size));
  auto given = json::parse(text);
  if (!given) return refuse(400, given.error().message);
  TRY(check_fields(*given, v3_record_fields(), Dialect::kProxyV3));
  TRY(read_v3_envelope(*given, placed));
  struct Side {
    std::string_view name;
    std::optional<std::string>& bytes;
    Encoder* encoder = nullptr;
  } sides[] = {{"key", placed.record.key}, {"value", placed.record.value}};
  for (Side& side : sides) {
    const json::Value* data = given->find(side.name);
    if (data == nullptr) continue;
    side.encoder = TRY(encoder_for(task, *data, side.name));
    auto bytes = side.encoder->encode(task, data->find("data"));
    if (!bytes) return refuse(400, fmt::format("{}.data: {}", side.name, bytes.error().message));
    side.bytes = *std::move(bytes);
    if (size_of(placed.record) > kConvertedSizeMax)
      return refuse(413, fmt::format("the encoded record exceeds {} bytes", kConvertedSizeMax));
    TRY(check_fits_share(*caller_,
                         text.size() + parsed_size + bytes_for_writing(1, size_of(placed.record))));
    TRY(from_brokers(
        charge_.resize(bytes_for_writing(records_.size() + 1, size_ + size_of(placed.record)))));
  }
  std::string description;
  for (Side& side : sides) {
    if (side.encoder == nullptr) continue;
    TRY(side.encoder->register_schema(task, registry_, caller_, deadline_));
    side.encoder->stamp(side.bytes);
    if (side.encoder->schema != nullptr)
      query::remove_schema_header(placed.record.headers,
                                  &side == &sides[0] ? query::Side::kKey : query::Side::kValue);
    description += v3_description(side.name, *side.encoder, side.bytes);
  }
  if (topic_refusal_) return std::unexpected(*topic_refusal_);
  if (partition_count_ == 0 || std::cmp_greater_equal(placed.partition, partition_count_)) {
    const auto count = partitions_for_writing(task, *caller_, topic_, placed.partition, deadline_);
    if (!count) topic_refusal_ = count.error();
    partition_count_ = std::max(partition_count_, TRY(Outcome<size_t>(count)));
  }
  if (placed.partition != kAnyPartition)
    TRY(partition_in(topic_, partition_count_, placed.partition));
  return description;
}

void RecordStream::take(Task& task, std::string_view text) {
  if (entries_.empty()) deadline_ = runtime_.now() + time_per_group_;
  client::PlacedRecord placed{kAnyPartition, {}};
  placed.record.timestamp_ms = std::max<int64_t>(runtime_.wall_now().ms, 0);
  auto description = convert(task, text, placed);
  size_ += std::max(text.size(), size_of(placed.record));
  if (!description) return entries_.push_back({std::move(description.error())});
  entries_.push_back({.description = *std::move(description)});
  records_.push_back(std::move(placed));
}

Result<> RecordStream::flush(Task& task, http::BodyWriter& out) {
  if (entries_.empty()) return {};
  std::vector<Written> written;
  if (!records_.empty())
    written = write_records(task, *caller_, topic_, partition_count_, records_,
                            runtime_.now() + time_per_group_);
  std::string reports;
  size_t next = 0;
  for (const Entry& entry : entries_) {
    const Written result = entry.refusal ? Written{.error = entry.refusal} : written[next++];
    if (result.error) {
      result.write_error(reports.append("{"), "message");
    } else {
      json::write_string(reports.append(R"({"error_code":200,"cluster_id":)"), cluster_id_);
      reports +=
          fmt::format(R"(,"topic_name":"{}","partition_id":{},"offset":{},"timestamp":"{}"{})",
                      topic_, result.partition, result.offset.value,
                      to_rfc3339({*records_[next - 1].record.timestamp_ms}), entry.description);
    }
    reports += "}\r\n";
  }
  entries_.clear();
  records_.clear();
  charge_.clear();
  encoders_.clear();
  topic_refusal_.reset();
  size_ = partition_count_ = 0;
  return out.write(task, reports);
}

// After an error in the stream itself, nobody can tell where the next record begins.
Result<> RecordStream::end_with(Task& task, http::BodyWriter& out, Refusal refusal) {
  entries_.push_back({std::move(refusal)});
  return flush(task, out);
}

Result<> RecordStream::run(Task& task, http::BodyWriter& out) {
  ObjectSplitter splitter(kV3RecordSizeMax);
  client::MemoryCharge unsplit(memory_of(*caller_));
  for (bool any = false;;) {
    const auto object = splitter.next();
    if (!object)
      return end_with(task, out,
                      {object.error().code == Errc::kTooLarge ? 413 : 400,
                       object.error().message + "; the rest of the body was not read"});
    if (*object) {
      any = true;
      take(task, **object);
      if (entries_.size() >= kGroupRecordsMax || size_ >= kGroupSizeMax ||
          runtime_.now() >= deadline_)
        TRY(flush(task, out));
      continue;
    }
    // A group takes what has arrived already, and waits for nothing more.
    const bool gathering = !entries_.empty();
    const auto bytes = body_.read(task, runtime_.now() + (gathering ? Duration{} : kV3IdleTime));
    if (!bytes && bytes.error().code == Errc::kTimedOut && gathering) {
      TRY(flush(task, out));
    } else if (!bytes) {
      TRY(end_with(task, out,
                   {bytes.error().code == Errc::kTimedOut ? 408 : 400,
                    "the rest of the body did not arrive: " + bytes.error().text()}));
      return std::unexpected(bytes.error());
    } else if (!bytes->empty()) {
      if (auto granted =
              reserve_memory(task, runtime_, unsplit, splitter.held_bytes() + bytes->size());
          !granted)
        return end_with(task, out,
                        {granted.error().code,
                         granted.error().message + "; the rest of the body was not read"});
      splitter.add(*bytes);
    } else if (splitter.is_within_object()) {
      return end_with(task, out, {400, "the body ends within a record"});
    } else {
      return any ? flush(task, out) : end_with(task, out, {422, "the body has no record"});
    }
  }
}

}  // namespace

Outcome<http::Response> produce_stream(Task& task, Call& call) {
  TRY(check_topic_name(call.part("topic")));
  const auto stream = std::make_shared<RecordStream>(call, TRY(checked_cluster_id(task, call)));
  http::Response response = call.reply_text("");
  response.stream = [stream](Task& t, http::BodyWriter& out) { return stream->run(t, out); };
  return response;
}

}  // namespace taffrail::gateway::records
