#include "sim/kafka/checkers/recreation_rules.h"

#include <algorithm>
#include <utility>

namespace taffrail::sim {

size_t RecreationRules::deletion_asked() {
  deletions_.emplace_back();
  return deletions_.size() - 1;
}

void RecreationRules::deletion_ended(size_t request) { deletions_[request].ended = true; }

std::optional<Violation> RecreationRules::deletion_refused(size_t request) {
  deletions_[request].ended = deletions_[request].spent = true;
  if (!deletions_[request].acted) return std::nullopt;
  return violated("early-delete", "a DeleteTopics took effect, and is answered NOT_CONTROLLER");
}

std::optional<Violation> RecreationRules::now_named(const TopicId& topic) {
  const TopicId before = std::exchange(topic_, topic);
  if (before == topic || before.is_zero()) return std::nullopt;
  for (auto& [group, offsets] : groups_)
    offsets.of_deleted_topics.insert(std::exchange(offsets.acknowledged, kNoOffset));
  // One that has ended is preferred, because the others may yet explain the next topic's end.
  Deletion* cause = nullptr;
  for (Deletion& deletion : deletions_)
    if (!deletion.spent && (cause == nullptr || deletion.ended)) cause = &deletion;
  if (cause == nullptr)
    return violated("early-delete",
                    "topic {} is gone, and each DeleteTopics had deleted another topic or had "
                    "ended before",
                    before.text());
  cause->acted = std::ranges::count(deletions_, false, &Deletion::spent) == 1;
  cause->spent = true;
  for (Deletion& deletion : deletions_) deletion.spent = deletion.spent || deletion.ended;
  return std::nullopt;
}

void RecreationRules::commit_asked(const std::string& group, Offset offset) {
  groups_[group].unanswered.insert(offset);
}

void RecreationRules::committed(const std::string& group, Offset offset) {
  groups_[group].unanswered.erase(offset);
  groups_[group].acknowledged = offset;
}

std::optional<Violation> RecreationRules::check_fetched(const std::string& group,
                                                        Offset told) const {
  static const Offsets kNone;
  const auto known = groups_.find(group);
  const Offsets& offsets = known == groups_.end() ? kNone : known->second;
  if (told == offsets.acknowledged || offsets.unanswered.contains(told)) return std::nullopt;
  if (told != kNoOffset && offsets.of_deleted_topics.contains(told))
    return violated("stale-offset", "group {} is given offset {}, which is of a deleted topic",
                    group, told.value)
        .about(subject::group(group));
  return violated("lost-offset", "group {} has committed offset {}, and is given {}", group,
                  offsets.acknowledged.value, told.value)
      .about(subject::group(group));
}

}  // namespace taffrail::sim
