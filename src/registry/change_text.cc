#include "registry/change_text.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "runtime/log.h"

namespace taffrail::registry {
namespace {

constexpr size_t kPhrasesMax = 8;

std::string config_phrase(const Config& config) {
  std::vector<std::string> fields;
  if (config.level) fields.push_back(fmt::format("compatibility={}", name_of(*config.level)));
  if (config.normalize) fields.push_back(fmt::format("normalize={}", *config.normalize));
  return joined(fields, " and ");
}

// The result is empty for a record that changes nothing.
std::string change_phrase(const StoredRecord& record) {
  const std::string target =
      record.subject ? "subject " + escaped(*record.subject) : "the registry";
  switch (record.kind) {
    case StoredRecord::kSchema:
      if (record.tombstone)
        return fmt::format("permanently delete version {} of {}", record.version, target);
      return fmt::format("{} version {} of {} with id {}", record.deleted ? "delete" : "register",
                         record.version, target, record.id);
    case StoredRecord::kConfig:
      if (record.tombstone) return "delete the config of " + target;
      return fmt::format("set {} for {}", config_phrase(record.config), target);
    case StoredRecord::kMode:
      if (record.tombstone) return "delete the mode of " + target;
      return fmt::format("set the mode {} for {}", name_of(record.mode), target);
    case StoredRecord::kDeleteSubject:
      return record.tombstone ? "" : "delete " + target;
    default:
      return "";
  }
}

}  // namespace

std::string change_text(std::span<const StoredRecord> records) {
  std::vector<std::string> phrases;
  size_t count = 0;
  for (const StoredRecord& record : records)
    if (std::string phrase = change_phrase(record); !phrase.empty() && ++count <= kPhrasesMax)
      phrases.push_back(std::move(phrase));
  if (count > kPhrasesMax) phrases.push_back(fmt::format("and {} more", count - kPhrasesMax));
  return joined(phrases, "; ");
}

}  // namespace taffrail::registry
