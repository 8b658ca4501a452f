#include "sim/kafka/registry/registry_model.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>

namespace taffrail::sim::schemas {
namespace {

// Returns 0 if there is none.
int32_t latest_of(const Versions& versions, std::optional<Shape> shape = {}) {
  for (const auto& [number, version] : versions | std::views::reverse)
    if (!version.deleted && shape.value_or(version.shape) == version.shape) return number;
  return 0;
}

template <class Matches>
const Version* find_anywhere(const RegistryModel& model, Matches matches) {
  for (const auto& [subject, versions] : model.subjects)
    for (const auto& [number, version] : versions)
      if (matches(version)) return &version;
  return nullptr;
}

Answer register_schema(RegistryModel& model, const Query& query, int32_t new_id) {
  const Versions& versions = model.versions_of(query.subject);
  if (const int32_t same = latest_of(versions, query.shape)) return {200, versions.at(same).id};
  if (model.find_obstacle(query.subject, query.shape)) return {409};
  const Version* known =
      find_anywhere(model, [&](const Version& each) { return each.shape == query.shape; });
  const int32_t id = known != nullptr ? known->id : new_id;
  const int32_t number = versions.empty() ? 1 : versions.rbegin()->first + 1;
  model.subjects[query.subject][number] = {id, query.shape};
  return {200, id};
}

// A subject's level ends with its last version.
void delete_softly(RegistryModel& model, const std::string& subject, int32_t number) {
  model.subjects.at(subject).at(number).deleted = true;
  if (latest_of(model.versions_of(subject)) == 0) model.levels.erase(subject);
}

Answer delete_version(RegistryModel& model, const Query& query) {
  const Versions& versions = model.versions_of(query.subject);
  const int32_t number = query.number != 0 ? query.number : latest_of(versions);
  if (!versions.contains(number)) return {404};
  if (versions.at(number).deleted != query.is_thorough) return {query.is_thorough ? 40407 : 40406};
  if (query.is_thorough)
    model.erase(query.subject, number);
  else
    delete_softly(model, query.subject, number);
  return {200, number};
}

Answer delete_subject(RegistryModel& model, const Query& query) {
  const Versions versions = model.versions_of(query.subject);
  if (versions.empty()) return {404};
  if ((latest_of(versions) == 0) != query.is_thorough) return {query.is_thorough ? 40405 : 40404};
  Answer answer{200};
  for (const auto& [number, version] : versions) {
    if (version.deleted != query.is_thorough) continue;
    answer.details += fmt::format("{};", number);
    if (query.is_thorough)
      model.erase(query.subject, number);
    else
      delete_softly(model, query.subject, number);
  }
  return answer;
}

Answer get_version(const Versions& versions, const std::string& subject, int32_t number) {
  const auto found = versions.find(number);
  if (found == versions.end() || found->second.deleted) return {404};
  return {200, found->second.id, describe_version(subject, number, found->second)};
}

}  // namespace

std::string Answer::text() const {
  return fmt::format("{}{}{}{}", code, number != 0 ? fmt::format(" with {}", number) : "",
                     details.empty() ? "" : " ", details);
}

std::string describe_version(const std::string& subject, int32_t number, const Version& version) {
  return fmt::format("{}/{}={} {};", subject, number, version.id, version.shape.name());
}

Answer RegistryModel::answer(const Query& query, int32_t new_id) {
  const Versions& versions = versions_of(query.subject);
  const auto has_id = [&](const Version& each) { return each.id == query.number; };
  switch (query.kind) {
    case Query::kRegister:
      return register_schema(*this, query, new_id);
    case Query::kDeleteVersion:
      return delete_version(*this, query);
    case Query::kDeleteSubject:
      return delete_subject(*this, query);
    case Query::kSetLevel:
      levels[query.subject] = query.level;
      return {200};
    case Query::kDeleteLevel:
      return {levels.erase(query.subject) > 0 ? 200 : 404};
    case Query::kLookUp:
      return get_version(versions, query.subject, latest_of(versions, query.shape));
    case Query::kGetVersion:
      return get_version(versions, query.subject,
                         query.number != 0 ? query.number : latest_of(versions));
    case Query::kGetId:
      if (const Version* found = find_anywhere(*this, has_id)) return {200, 0, found->shape.name()};
      return {404};
    case Query::kGetLevel:
      return {200, 0, level_of(query.subject)};
    case Query::kProduce:
      return {std::ranges::any_of(versions | std::views::values, has_id) ? 200 : 404};
    case Query::kList:
      break;
  }
  Answer all{200};
  for (const auto& [subject, its_versions] : subjects)
    for (const auto& [number, version] : its_versions)
      if (query.is_thorough || !version.deleted)
        all.details += describe_version(subject, number, version);
  return all;
}

const Versions& RegistryModel::versions_of(const std::string& subject) const {
  static const Versions kNone;
  return subjects.contains(subject) ? subjects.at(subject) : kNone;
}

std::string RegistryModel::level_of(const std::string& subject) const {
  return levels.contains(subject) ? levels.at(subject)
         : levels.contains("")    ? levels.at("")
                                  : "BACKWARD";
}

std::optional<int32_t> RegistryModel::find_obstacle(const std::string& subject,
                                                    const Shape& shape) const {
  const std::string level = level_of(subject);
  const bool backward = level.starts_with("BACKWARD") || level.starts_with("FULL");
  const bool forward = level.starts_with("FORWARD") || level.starts_with("FULL");
  for (const auto& [number, version] : versions_of(subject) | std::views::reverse) {
    if (version.deleted) continue;
    if ((backward && !shape.can_read(version.shape)) || (forward && !version.shape.can_read(shape)))
      return number;
    if (!level.ends_with("TRANSITIVE")) break;
  }
  return std::nullopt;
}

void RegistryModel::erase(const std::string& subject, int32_t number) {
  subjects[subject].erase(number);
  if (subjects[subject].empty()) subjects.erase(subject);
}

}  // namespace taffrail::sim::schemas
