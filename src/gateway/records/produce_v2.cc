// POST /topics/{topic} and POST /topics/{topic}/partitions/{partition}.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "gateway/memory.h"
#include "gateway/records/brokers.h"
#include "gateway/records/encoder.h"
#include "gateway/records/handlers.h"
#include "gateway/records/write.h"
#include "gateway/registry_routes.h"

namespace taffrail::gateway::records {
namespace {

constexpr size_t kRecordsPerRequestMax = 100'000;

Outcome<Format> format_of_body(const Call& call) {
  const std::string_view type = call.request.header("content-type").value_or("");
  if (const auto format = v2_format_in(type)) return *format;
  return refuse(415,
                "the Content-Type must be application/vnd.kafka.FORMAT.v2+json, where FORMAT is "
                "binary, json, avro, protobuf or jsonschema");
}

// `side` is "key" or "value".
Outcome<Encoder> v2_encoder(Task& task, Call& call, Format format, const std::string& side) {
  const json::Value* text = call.body.find(side + "_schema");
  const json::Value* id = call.body.find(side + "_schema_id");
  if (text == nullptr && id == nullptr) return Encoder{format};
  if (!schema_type_of(format))
    return refuse(422, fmt::format("the format {} has no schemas, but the request has a {} schema",
                                   name_of(format), side));
  if (text != nullptr && id != nullptr)
    return refuse(422, fmt::format("give either {0}_schema or {0}_schema_id, not both", side));
  if (text != nullptr) {
    const std::string subject = call.part("topic") + "-" + side;
    TRY(call.caller->require(task, security::Operation::kWrite, subject));
    Encoder made = TRY(Encoder::with_inline_schema(task, call.services.registry,
                                                   access_of(call.caller, call.deadline), format,
                                                   *text->string()));
    made.version.subject = subject;
    return made;
  }
  Encoder made = TRY(Encoder::with_schema_id(
      task, call.services.registry, access_of(call.caller, call.deadline), *id->integer()));
  if (made.format != format)
    return refuse(rest::kUnusableSchema,
                  fmt::format("schema {} has the format {}, but the Content-Type names {}",
                              made.version.id, name_of(made.format), name_of(format)));
  return made;
}

Outcome<std::optional<std::string>> v2_bytes(Task& task, Encoder& encoder,
                                             const json::Value& record, std::string_view side,
                                             size_t index) {
  const json::Value* data = record.find(side);
  if (data != nullptr && !data->is_null() && !encoder.schema && schema_type_of(encoder.format))
    return refuse(side == "key" ? rest::kKeySchemaMissing : rest::kValueSchemaMissing,
                  fmt::format("records[{0}] has a {1}, so the request needs {1}_schema or "
                              "{1}_schema_id",
                              index, side));
  auto bytes = encoder.encode(task, data);
  if (bytes) return *std::move(bytes);
  return refuse(encoder.schema ? rest::kConversionFailed : 422,
                fmt::format("records[{}].{}: {}", index, side, bytes.error().message));
}

Outcome<std::vector<client::PlacedRecord>> v2_records(Task& task, const Call& call, Encoder& keys,
                                                      Encoder& values, int32_t partition,
                                                      client::MemoryCharge& charge) {
  const json::Array& given = *call.body.find("records")->array();
  if (given.empty()) return refuse(422, "records must not be empty");
  if (given.size() > kRecordsPerRequestMax)
    return refuse(413, fmt::format("a request may have at most {} records", kRecordsPerRequestMax));
  const std::string& body = call.request.body;
  const size_t needed = bytes_for_writing(given.size(), body.size());
  if (!charge.resize(needed)) {
    TRY(check_fits_share(*call.caller, body.size() + parsed_bytes(body) + needed));
    TRY(reserve_memory(task, call.services.runtime, charge, needed));
  }
  std::vector<client::PlacedRecord> converted(given.size());
  size_t size = 0;
  for (size_t i = 0; i < given.size(); ++i) {
    if (task.cancelled() || call.services.runtime.now() >= call.deadline)
      return refuse(
          rest::kRetriable,
          fmt::format("nothing was written: only {} records could be encoded in time", i));
    converted[i].partition = partition;
    if (const json::Value* own = given[i].find("partition")) {
      const int64_t index = *own->integer();
      if (index < 0 || index > INT32_MAX)
        return refuse(422, fmt::format("records[{}].partition must be from 0 to {}", i, INT32_MAX));
      if (partition != kAnyPartition && index != partition)
        return refuse(422,
                      fmt::format("records[{}].partition differs from the path's partition", i));
      converted[i].partition = static_cast<int32_t>(index);
    }
    converted[i].record.key = TRY(v2_bytes(task, keys, given[i], "key", i));
    converted[i].record.value = TRY(v2_bytes(task, values, given[i], "value", i));
    if ((size += size_of(converted[i].record)) > kConvertedSizeMax)
      return refuse(413, fmt::format("the encoded records exceed {} bytes", kConvertedSizeMax));
    // A schema's defaults can make the records larger than their JSON.
    if (size > call.request.body.size())
      TRY(from_brokers(charge.resize(bytes_for_writing(given.size(), size))));
  }
  return converted;
}

http::Response v2_report(const Call& call, std::span<const Written> all, const Encoder& keys,
                         const Encoder& values) {
  int status = 200;
  std::string out = R"({"offsets":[)";
  out.reserve(all.size() * 72 + 64);
  for (const Written& each : all) {
    if (each.error) {
      out += R"({"partition":null,"offset":null,)";
      each.write_error(out, "error");
      if (each.error->status() == 401 || each.error->status() == 403) status = each.error->status();
    } else {
      out.append(R"({"partition":)").append(std::to_string(each.partition));
      out.append(R"(,"offset":)").append(std::to_string(each.offset.value));
      out += R"(,"error_code":null,"error":null)";
    }
    out += "},";
  }
  out.pop_back();
  const auto id = [](const Encoder& e) { return e.schema ? std::to_string(e.version.id) : "null"; };
  out += fmt::format(R"(],"key_schema_id":{},"value_schema_id":{}{}}})", id(keys), id(values),
                     (values.skips_rules ? values : keys).warning_member());
  http::Response response = call.reply_text(std::move(out));
  response.status = status;
  return response;
}

Outcome<http::Response> produce_v2(Task& task, Call& call, int32_t partition) {
  const std::string& topic = call.part("topic");
  TRY(check_topic_name(topic));
  const Format format = TRY(format_of_body(call));
  Encoder keys = TRY(v2_encoder(task, call, format, "key"));
  Encoder values = TRY(v2_encoder(task, call, format, "value"));
  client::MemoryCharge charge(memory_of(*call.caller));
  auto converted = TRY(v2_records(task, call, keys, values, partition, charge));
  call.body = {};  // The wait may be long, and the parsed body is large.

  TRY(keys.register_schema(task, call.services.registry, call.caller, call.deadline));
  TRY(values.register_schema(task, call.services.registry, call.caller, call.deadline));
  int32_t highest = kAnyPartition;
  for (auto& [index, record] : converted) {
    keys.stamp(record.key);
    values.stamp(record.value);
    highest = std::max(highest, index);
  }
  const size_t count =
      TRY(partitions_for_writing(task, *call.caller, topic, highest, call.deadline));
  if (highest != kAnyPartition) TRY(partition_in(topic, count, highest));
  return v2_report(call, write_records(task, *call.caller, topic, count, converted, call.deadline),
                   keys, values);
}

}  // namespace

Outcome<http::Response> produce_to_topic(Task& task, Call& call) {
  return produce_v2(task, call, kAnyPartition);
}

Outcome<http::Response> produce_to_partition(Task& task, Call& call) {
  const std::string& text = call.part("partition");
  const int64_t index = parse_number(text).value_or(-1);
  if (index < 0 || index > INT32_MAX)
    return refuse(rest::kPartitionNotFound,
                  fmt::format("\"{}\" is not the number of a partition", text));
  return produce_v2(task, call, static_cast<int32_t>(index));
}

}  // namespace taffrail::gateway::records
