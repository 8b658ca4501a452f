#include "base/subject.h"

#include <fmt/core.h>

#include <utility>

namespace taffrail {

std::string Subject::text() const {
  if (is_whole()) return fmt::format("{} {}", kind, name);
  if (first == last) return fmt::format("{} {} {}", kind, name, first);
  const auto end = [](int64_t at) {
    return at == INT64_MIN || at == INT64_MAX ? std::string() : std::to_string(at);
  };
  return fmt::format("{} {} {}..{}", kind, name, end(first), end(last));
}

namespace subject {

Subject log(std::string partition) { return {"log", std::move(partition)}; }
Subject entries(std::string partition, int64_t first, int64_t last) {
  return {"entries", std::move(partition), first, last};
}
Subject offsets(std::string partition, int64_t first, int64_t last) {
  return {"offsets", std::move(partition), first, last};
}
Subject producer(int64_t id, int64_t first_epoch, int64_t last_epoch) {
  return {"producer", std::to_string(id), first_epoch, last_epoch};
}
Subject transactional_id(std::string id) { return {"transactional id", std::move(id)}; }
Subject group(std::string id) { return {"group", std::move(id)}; }
Subject topic(std::string name) { return {"topic", std::move(name)}; }
Subject file(std::string path, int64_t first, int64_t last) {
  return {"file", std::move(path), first, last};
}

}  // namespace subject
}  // namespace taffrail
