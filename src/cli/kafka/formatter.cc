#include "cli/kafka/formatter.h"

#include <fmt/core.h>

#include <array>
#include <bit>

#include "base/text/strings.h"
#include "cli/base/out.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "group/records.h"

namespace taffrail::cli {
namespace {

uint64_t big_endian_of(const std::string& bytes) {
  uint64_t value = 0;
  for (const char c : bytes) value = value << 8 | static_cast<uint8_t>(c);
  return value;
}

template <class Int>
std::string integer_text(const std::string& bytes) {
  return std::to_string(static_cast<Int>(big_endian_of(bytes)));
}

template <class Real, class Bits>
std::string real_text(const std::string& bytes) {
  return java_text(std::bit_cast<Real>(static_cast<Bits>(big_endian_of(bytes))));
}

std::string bytes_as_they_are(const std::string& bytes) { return bytes; }

std::string escaped_bytes(const std::string& bytes) {
  std::string text;
  for (const char c : bytes)
    text += c >= ' ' && c <= '~' && c != '\\' ? std::string(1, c)
                                              : fmt::format("\\x{:02X}", static_cast<uint8_t>(c));
  return text;
}

struct Deserializer {
  std::string_view name;
  size_t size;  ///< The only size that it takes; 0: any.
  std::string (*text)(const std::string& bytes);
};

constexpr auto kDeserializers = std::to_array<Deserializer>({
    {"StringDeserializer", 0, &bytes_as_they_are},
    {"ByteArrayDeserializer", 0, &bytes_as_they_are},
    {"UUIDDeserializer", 0, &bytes_as_they_are},
    {"BytesDeserializer", 0, &escaped_bytes},
    {"ShortDeserializer", 2, &integer_text<int16_t>},
    {"IntegerDeserializer", 4, &integer_text<int32_t>},
    {"LongDeserializer", 8, &integer_text<int64_t>},
    {"FloatDeserializer", 4, &real_text<float, uint32_t>},
    {"DoubleDeserializer", 8, &real_text<double, uint64_t>},
    {"BooleanDeserializer", 1,
     [](const std::string& bytes) -> std::string { return bytes[0] == 0 ? "false" : "true"; }},
});

/// A field that is not printed needs no deserializer.
Result<Deserializer> deserializer_for(PropertyReader& properties, const char* key, bool printed) {
  const std::string whole(trimmed(properties.take(key).value_or("")));
  if (whole.empty() || !printed) return kDeserializers.front();
  for (const Deserializer& each : kDeserializers)
    if (each.name == whole.substr(whole.rfind('.') + 1)) return each;
  return fail(Errc::kUnsupported,
              fmt::format("{} {} is not supported. Java classes cannot be loaded.", key, whole));
}

/// DefaultMessageFormatter.
class FieldFormatter {
 public:
  Result<> configure(PropertyReader& properties) {
    timestamp_ = properties.flag("print.timestamp");
    partition_ = properties.flag("print.partition");
    offset_ = properties.flag("print.offset");
    delivery_ = properties.flag("print.delivery");
    epoch_ = properties.flag("print.epoch");
    headers_ = properties.flag("print.headers");
    key_ = properties.flag("print.key");
    value_ = properties.flag("print.value", true);
    key_separator_ = properties.take("key.separator").value_or("\t");
    line_separator_ = properties.take("line.separator").value_or("\n");
    headers_separator_ = properties.take("headers.separator").value_or(",");
    null_literal_ = properties.take("null.literal").value_or("null");
    read_header_ = TRY(deserializer_for(properties, "headers.deserializer", headers_));
    read_key_ = TRY(deserializer_for(properties, "key.deserializer", key_));
    read_value_ = TRY(deserializer_for(properties, "value.deserializer", value_));
    return {};
  }

  Result<std::string> operator()(int32_t partition, const client::ConsumedRecord& record) const {
    std::vector<std::string> fields;
    if (timestamp_)
      fields.push_back(fmt::format("{}:{}", record.log_append_time ? "LogAppendTime" : "CreateTime",
                                   record.timestamp_ms));
    if (partition_) fields.push_back(fmt::format("Partition:{}", partition));
    if (offset_) fields.push_back(fmt::format("Offset:{}", record.offset.value));
    // Kafka's console consumer hands neither of these to its formatter.
    if (delivery_) fields.emplace_back("Delivery:NOT_PRESENT");
    if (epoch_) fields.emplace_back("Epoch:NOT_PRESENT");
    if (headers_) {
      std::vector<std::string> pairs;
      for (const client::Header& each : record.headers)
        pairs.push_back(each.key + ":" + TRY(read(each.value, read_header_)));
      fields.push_back(pairs.empty() ? "NO_HEADERS" : joined(pairs, headers_separator_));
    }
    if (key_) fields.push_back(TRY(read(record.key, read_key_)));
    if (value_) fields.push_back(TRY(read(record.value, read_value_)));
    return fields.empty() ? "" : joined(fields, key_separator_) + line_separator_;
  }

 private:
  Result<std::string> read(const std::optional<std::string>& bytes, const Deserializer& as) const {
    if (!bytes) return null_literal_;
    if (as.size != 0 && bytes->size() != as.size)
      return fail(Errc::kInvalid,
                  fmt::format("Size of data received by {} is not {}", as.name, as.size));
    return as.text(*bytes);
  }

  bool timestamp_ = false;
  bool partition_ = false;
  bool offset_ = false;
  bool delivery_ = false;
  bool epoch_ = false;
  bool headers_ = false;
  bool key_ = false;
  bool value_ = true;
  std::string key_separator_;
  std::string line_separator_;
  std::string headers_separator_;
  std::string null_literal_;
  Deserializer read_header_ = {};
  Deserializer read_key_ = {};
  Deserializer read_value_ = {};
};

std::string quoted_for_json(const std::string& text) {
  const std::string object = render(Fields{{"", text}}, Format::kJson);
  constexpr std::string_view kBefore = R"({"":)";
  return object.substr(kBefore.size(), object.rfind('}') - kBefore.size());
}

/// OffsetsMessageFormatter: a committed offset as a JSON object, and nothing for other records. As
/// in Kafka, nothing separates two objects.
Result<std::string> committed_offset_text(int32_t, const client::ConsumedRecord& record) {
  constexpr uint64_t kLastKeyOfOffsets = 1;
  if (!record.key || big_endian_of(record.key->substr(0, 2)) > kLastKeyOfOffsets) return "";
  const auto decoded = TRY(group::decode(
      as_bytes(*record.key), record.value ? std::optional(as_bytes(*record.value)) : std::nullopt));
  const auto* commit = decoded ? std::get_if<group::OffsetRecord>(&*decoded) : nullptr;
  if (commit == nullptr) return "";
  std::string value = "null";
  if (const auto& v = commit->value) {
    const uint64_t version = big_endian_of(record.value->substr(0, 2));
    std::string data = fmt::format(R"("offset":{})", v->offset.value);
    if (version >= 3) data += fmt::format(R"(,"leaderEpoch":{})", v->leader_epoch);
    data += fmt::format(R"(,"metadata":{},"commitTimestamp":{})", quoted_for_json(v->metadata),
                        v->commit_timestamp);
    if (version == 1) data += fmt::format(R"(,"expireTimestamp":{})", v->expire_timestamp);
    if (version >= 4) data += fmt::format(R"(,"topicId":"{}")", v->topic_id.text());
    value = fmt::format(R"({{"version":{},"data":{{{}}}}})", version, data);
  }
  const std::string key =
      fmt::format(R"({{"group":{},"topic":{},"partition":{}}})", quoted_for_json(commit->group),
                  quoted_for_json(commit->at.topic), commit->at.partition);
  return fmt::format(R"({{"key":{{"type":{},"data":{}}},"value":{}}})",
                     big_endian_of(record.key->substr(0, 2)), key, value);
}

}  // namespace

Result<MessageFormatter> message_formatter(std::string_view name, PropertyReader& properties) {
  const std::string_view kind = name.substr(name.rfind('.') + 1);
  if (kind == "OffsetsMessageFormatter") return MessageFormatter(&committed_offset_text);
  if (kind == "NoOpMessageFormatter")
    return MessageFormatter([](int32_t, const auto&) -> Result<std::string> { return ""; });
  if (kind != "DefaultMessageFormatter")
    return fail(Errc::kUnsupported,
                fmt::format("--formatter {} is not supported. The supported formatters are in the "
                            "package org.apache.kafka.tools.consumer: DefaultMessageFormatter, "
                            "NoOpMessageFormatter, OffsetsMessageFormatter",
                            name));
  FieldFormatter formatter;
  TRY(formatter.configure(properties));
  return MessageFormatter(std::move(formatter));
}

}  // namespace taffrail::cli
