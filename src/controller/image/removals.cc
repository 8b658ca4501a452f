#include "controller/image/removals.h"

#include <algorithm>

namespace taffrail {

bool Removals::add(DeletedTopic topic) {
  const int64_t number = topic.number;
  if (number < 1 || number == INT64_MAX || (!topics_.empty() && number != next_number()) ||
      !numbers_.emplace(topic.id, number).second)
    return false;
  topics_.emplace(number, std::move(topic));
  return true;
}

void Removals::add(const Departure& departure, int64_t rewound_at) {
  Departure& known =
      departures_.try_emplace({departure.key, departure.broker}, departure).first->second;
  const bool spans_rewind = known.first_joined < rewound_at && rewound_at <= departure.first_joined;
  // A log that holds the membership of a departure after the rewind is of the present history.
  const int64_t after_rewind = known.revision > rewound_at
                                   ? std::min(known.revision, departure.first_joined)
                                   : departure.first_joined;
  const int64_t first_joined =
      spans_rewind ? after_rewind : std::min(known.first_joined, departure.first_joined);
  // One move may take the replicas of two disks from a broker.
  const int64_t joined = std::max(known.joined, departure.joined);
  known = departure;
  known.joined = joined;
  known.first_joined = first_joined;
}

void Removals::forget_departures(const TopicId& topic) {
  departures_.erase(departures_.lower_bound({{topic, 0}, BrokerId(INT32_MIN)}),
                    departures_.upper_bound({{topic, INT32_MAX}, BrokerId(INT32_MAX)}));
}

void Removals::forget_old_topics(WallTime now) {
  constexpr int64_t kGraceMs = 3'600'000;
  while (std::ssize(topics_) > kRecentTopics) {
    const DeletedTopic& oldest = topics_.begin()->second;
    const WallTime displaced = topics_.at(oldest.number + kRecentTopics).time;
    if (topics_.size() <= kTopicsMax && displaced.ms >= std::max<int64_t>(now.ms, 0) - kGraceMs)
      return;
    numbers_.erase(oldest.id);
    topics_.erase(topics_.begin());
  }
}

const DeletedTopic* Removals::find(const TopicId& id) const {
  const auto it = numbers_.find(id);
  return it == numbers_.end() ? nullptr : &topics_.at(it->second);
}

const Departure* Removals::find(const PartitionKey& key, BrokerId broker) const {
  const auto it = departures_.find({key, broker});
  return it == departures_.end() ? nullptr : &it->second;
}

}  // namespace taffrail
