#include "sim/kafka/registry/registry_log.h"

#include "base/text/strings.h"
#include "client/consumer/fetched.h"

namespace taffrail::sim::schemas {
namespace {

constexpr std::string_view kOneMeaning = "I-H1 an id names one schema";

Violation between(Violation wrong, Offset earlier, std::string first, Offset later,
                  std::string second) {
  return std::move(wrong)
      .about(subject::offsets(kPartition, later.value, later.value))
      .about(subject::offsets(kPartition, earlier.value, earlier.value))
      .seen(kPartition, fmt::format("has {} at offset {}", first, earlier.value))
      .seen(kPartition, fmt::format("has {} at offset {}", second, later.value));
}

}  // namespace

std::vector<client::ConsumedRecord> records_of(const Entry& entry) {
  if (entry.meta.kind != EntryKind::kBatch) return {};
  return client::read_fetched(entry.payload, entry.meta.base_offset, {})
      .value_or(client::Fetched{})
      .records;
}

RegistryLog::RegistryLog(const AppliedLog& applied, Offset adopted_end)
    : adopted_end_(adopted_end) {
  for (const auto& [index, entry] : applied) {
    if (entry.meta.kind != EntryKind::kBatch) continue;
    steps_.push_back({entry.meta.base_offset, entry.meta.next_offset(), steps_.back().state});
    for (const client::ConsumedRecord& record : records_of(entry)) apply(record);
  }
}

size_t RegistryLog::step_at(Offset end) const {
  size_t index = 0;
  while (index + 1 < steps_.size() && steps_[index + 1].end <= end) ++index;
  return index;
}

void RegistryLog::apply(const client::ConsumedRecord& record) {
  Step& step = steps_.back();
  const json::Value key = json::parse(record.key.value_or("")).value_or(json::Value());
  const json::Value value = json::parse(record.value.value_or("")).value_or(json::Value());
  const std::string type = string_in(key, "keytype");
  const std::string subject = string_in(key, "subject");
  const int32_t number = number_in(key, "version");
  append_item(step.keys, fmt::format("{}{} {}{}", record.value ? "" : "no ", type, subject,
                                     number != 0 ? fmt::format("/{}", number) : ""));
  if (type == "SCHEMA" && record.value) {
    apply_version(subject, number, value, record.offset);
  } else if (type == "SCHEMA") {
    step.has_erased = true;
    step.state.erase(subject, number);
  } else if (type == "CONFIG") {
    step.state.levels.erase(subject);
    if (record.value) step.state.levels[subject] = string_in(value, "compatibilityLevel");
  } else if (type == "DELETE_SUBJECT" && step.state.subjects.contains(subject)) {
    for (auto& [its_number, version] : step.state.subjects.at(subject))
      version.deleted = version.deleted || its_number <= number_in(value, "version");
  }
}

// A schema that cannot be read is no version, but its id stays taken.
void RegistryLog::apply_version(const std::string& subject, int32_t number,
                                const json::Value& value, Offset offset) {
  const int32_t id = number_in(value, "id");
  const std::optional<Shape> shape = Shape::read(value);
  if (shape) {
    const json::Value* deleted = value.find("deleted");
    const Version version{id, *shape, deleted != nullptr && *deleted == json::Value(true)};
    if (!violation_ && offset >= adopted_end_)
      violation_ = check_version(subject, number, version, offset);
    steps_.back().state.subjects[subject][number] = version;
    steps_.back().id = id;
    written_at_[{subject, number}] = offset;
  }
  ids_.try_emplace(id, Meaning{offset, shape ? shape->name() : "a schema of an unknown type"});
}

std::optional<Violation> RegistryLog::check_version(const std::string& subject, int32_t number,
                                                    const Version& version, Offset offset) const {
  const RegistryModel& state = steps_.back().state;
  const Versions& versions = state.versions_of(subject);
  const auto against = [&](Violation wrong, int32_t other) {
    return between(std::move(wrong), written_at_.at({subject, other}),
                   describe_version(subject, other, versions.at(other)), offset,
                   describe_version(subject, number, version));
  };
  if (const auto known = ids_.find(version.id);
      known != ids_.end() && known->second.name != version.shape.name())
    return between(violated(kOneMeaning, "id {} names both {} and {}", version.id,
                            known->second.name, version.shape.name()),
                   known->second.offset, fmt::format("id {}", version.id), offset,
                   describe_version(subject, number, version));
  if (versions.contains(number)) {
    if (versions.at(number).id == version.id) return std::nullopt;
    return against(violated(kOneMeaning, "version {} of {} names both id {} and id {}", number,
                            subject, versions.at(number).id, version.id),
                   number);
  }
  const std::optional<int32_t> obstacle = state.find_obstacle(subject, version.shape);
  if (!obstacle) return std::nullopt;
  return against(violated("I-H3 checked against the real predecessor",
                          "version {} of {} is incompatible with version {} at the level {}",
                          number, subject, *obstacle, state.level_of(subject)),
                 *obstacle);
}

}  // namespace taffrail::sim::schemas
