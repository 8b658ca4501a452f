#include "sim/kafka/registry/foreign_records.h"

#include <algorithm>

#include "record/builder.h"
#include "sim/kafka/registry/shape.h"

namespace taffrail::sim::schemas {
namespace {

std::string foreign_key(Stream& draws, const char* type, const std::string& subject,
                        int32_t version = 0) {
  json::Object key{{"keytype", type}, {"subject", subject}};
  if (version != 0) key.emplace_back("version", version);
  key.emplace_back("magic", version != 0 ? 1 : 0);
  std::rotate(key.begin(), key.begin() + draws.draw_between(0, 2, "spelling"), key.end());
  return json::Value(std::move(key)).text();
}

std::string foreign_version(json::Object members, const std::string& subject, int32_t version,
                            int32_t id, bool deleted) {
  const json::Object more{
      {"subject", subject}, {"version", version}, {"id", id}, {"deleted", deleted}};
  members.insert(members.end(), more.begin(), more.end());
  return json::Value(std::move(members)).text();
}

}  // namespace

Slice foreign_batch(Stream& draws, std::span<const std::string> subjects, int64_t now_ms) {
  BatchBuilder batch;
  int32_t id = 0;
  for (const std::string& subject : subjects) {
    const auto versions = static_cast<int32_t>(draws.draw_between(1, 3, "versions"));
    for (int32_t version = 1; version <= versions; ++version) {
      Shape shape = Shape::drawn(draws, /*is_json=*/false);
      shape.serial = ++id;
      const std::string key = foreign_key(draws, "SCHEMA", subject, version);
      batch.add(now_ms, key, foreign_version(shape.members(), subject, version, id, false));
      if (!draws.hits(1, 4, "it is deleted")) continue;
      if (draws.hits(1, 2, "permanently"))
        batch.add(now_ms, as_bytes(key), std::nullopt);
      else
        batch.add(now_ms, foreign_key(draws, "SCHEMA", subject, version),
                  foreign_version(shape.members(), subject, version, id, true));
    }
    if (draws.hits(1, 2, "the subject has a level"))
      batch.add(now_ms, foreign_key(draws, "CONFIG", subject), R"({"compatibilityLevel":"NONE"})");
    if (draws.hits(1, 6, "the subject is deleted"))
      batch.add(now_ms, foreign_key(draws, "DELETE_SUBJECT", subject),
                json::Value(json::Object{{"subject", subject}, {"version", versions}}).text());
  }
  if (draws.hits(1, 3, "a schema of an unknown type"))
    batch.add(now_ms, foreign_key(draws, "SCHEMA", "legacy", 1),
              foreign_version({{"schemaType", "THRIFT"}, {"schema", "struct R {}"}}, "legacy", 1,
                              ++id, false));
  return batch.finish();
}

}  // namespace taffrail::sim::schemas
