#include "query/connect_json.h"

#include "query/json_text.h"

namespace taffrail::query {
namespace {

constexpr size_t kConnectSchemasMax = 8;
constexpr json::Limits kConnectSchemaLimits = {.values_max = 50'000};

}  // namespace

Result<const ConnectJson::Known*> ConnectJson::read(std::string_view bytes, json::Value& payload) {
  for (const Known& known : known_) {
    if (!bytes.starts_with(known.before)) continue;
    std::string_view rest = bytes.substr(known.before.size());
    if (!rest.ends_with(known.after)) continue;
    if (known.layout.is_empty()) return nullptr;
    rest.remove_suffix(known.after.size());
    Result<json::Value> parsed = json::parse(rest);
    if (!parsed) continue;
    payload = *std::move(parsed);
    return &known;
  }
  const std::string_view schema = json_child(bytes, {.name = "schema"});
  if (!schema.starts_with('{') || json_mistake(bytes)) return nullptr;
  const std::string_view text = json_child(bytes, {.name = "payload"});
  if (text.empty() || json_child(schema, {.name = "type"}).empty()) return nullptr;
  auto layout = schema::JsonLayout::of_connect(TRY(json::parse(schema, kConnectSchemaLimits)));
  if (known_.size() == kConnectSchemasMax) known_.pop_back();
  if (bytes.size() - text.size() > schema::kTextSizeMax) known_.clear();
  known_.push_front({std::string(bytes.begin(), text.begin()), std::string(text.end(), bytes.end()),
                     std::move(layout)});
  if (known_.front().layout.is_empty()) return nullptr;
  payload = TRY(json::parse(text));
  return &known_.front();
}

Result<bool> ConnectJson::label(std::string_view bytes, std::string& out) {
  if (!may_be_envelope(bytes)) return false;
  json::Value payload;
  const Known* known = TRY(read(bytes, payload));
  if (known == nullptr) return false;
  TRY(known->layout.label(payload));
  payload.write(out = known->before);
  out += known->after;
  return true;
}

Result<bool> ConnectJson::fit(std::string_view bytes, const schema::Provenance& from,
                              std::string& out) {
  if (!may_be_envelope(bytes)) return false;
  json::Value payload;
  const Known* known = TRY(read(bytes, payload));
  if (known == nullptr) return false;
  TRY(known->layout.fit(payload, from));
  payload.write(out = known->before);
  out += known->after;
  return true;
}

}  // namespace taffrail::query
