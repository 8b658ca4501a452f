#include "gateway/console/group_handlers.h"

#include <fmt/core.h>

#include <algorithm>

#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::group_api {

admin::Inquiry inquiry_for(Call& call) {
  return admin::Inquiry(call.caller->cluster(), call.deadline);
}

http::Response reply_with_gaps(Call& call, json::Object object, const admin::Inquiry& inquiry) {
  object.emplace_back("missing", json::Array(inquiry.missing.begin(), inquiry.missing.end()));
  return call.reply(std::move(object));
}

Refusal refusal_needing(const Error& error, std::string_view rights) {
  if (refusal_of(error).code == rest::kForbidden)
    return {rest::kForbidden, fmt::format("This needs the right {}. The brokers reported {}.",
                                          rights, error.message)};
  switch (error.code) {
    case Errc::kBusy:
      return {409, error.message};
    case Errc::kFenced:
      return {409, fmt::format("Nothing was changed: {}.", error.message)};
    case Errc::kInvalid:
      return {422, error.message};
    default:
      return refusal_of(error);
  }
}

json::Value offset_or_null(std::optional<Offset> offset) {
  return offset ? json::Value(offset->value) : json::Value();
}

json::Value text_or_null(const std::string& text) {
  return text.empty() ? json::Value() : json::Value(text);
}

json::Array assignment_as_json(std::vector<client::TopicPartition> partitions) {
  std::map<std::string, json::Array> by_topic;
  std::ranges::sort(partitions);
  for (const client::TopicPartition& at : partitions) by_topic[at.topic].emplace_back(at.partition);
  json::Array topics;
  for (auto& [topic, indexes] : by_topic)
    topics.emplace_back(json::Object{{"topic", topic}, {"partitions", std::move(indexes)}});
  return topics;
}

Outcome<int64_t> count_in(const json::Value& object, std::string_view name, int64_t max) {
  const json::Value* member = object.find(name);
  const std::optional<int64_t> number = member == nullptr ? std::nullopt : member->integer();
  if (number && *number >= 0 && *number <= max) return *number;
  return refuse(400, fmt::format("\"{}\" must be an integer from 0 to {}.", name, max));
}

// FNV-1a.
void OffsetsDigest::add(const client::TopicPartition& at, Offset offset) {
  for (const char c : fmt::format("{} {} {}\n", at.topic, at.partition, offset.value))
    hash_ = (hash_ ^ static_cast<uint8_t>(c)) * 0x100000001b3;
}

std::string OffsetsDigest::text() const { return fmt::format("{:016x}", hash_); }

}  // namespace taffrail::gateway::console::group_api
