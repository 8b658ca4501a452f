// The coordinator's expiry of offsets, and of groups that have none left.
#include <algorithm>

#include "group/coordinator.h"

namespace taffrail::group {
namespace {

// A failover can cut a decision of several batches, which earlier releases made from 256 KiB on.
// The log may then have lost the members, and does not say when.
bool is_undated(const auto& state) {
  return !state.empty() && state.members.empty() &&
         (!state.epoch || empty_since(state.epoch->unknown_tags) < 0);
}

template <class Epoch>
Epoch dated(const std::optional<Epoch>& stored, WallTime stamp) {
  Epoch epoch = stored.value_or(Epoch{.epoch = 1});
  epoch.unknown_tags = {};
  set_empty_since(epoch.unknown_tags, stamp.ms);
  return epoch;
}

}  // namespace

// The last member left, but the record that says so could not be appended. A client that has only
// been given a member id is not a member yet.
bool Coordinator::is_unwritten(const std::string& group, const Live& live) const {
  const StoredGroup* stored = table_.find(group);
  return stored != nullptr && stored->state && !stored->state->members.empty() &&
         live.is_classic() && live.classic->state() == ClassicGroup::State::kEmpty;
}

bool Coordinator::is_abandoned(const StoredGroup& stored, const Live* live, size_t expiring) {
  return expiring == stored.offsets.size() && stored.staged.empty() &&
         (live == nullptr || live->is_idle());
}

// Offsets expire as in Kafka (KIP-211): counted from the last commit if no member subscribes, from
// the last member's departure if there were members, and never during a rebalance. For a consumer
// group Kafka always counts from the commit, so that a mere restart can cost it a quiet partition's
// offset. Here both protocols follow the same rule.
std::vector<TopicPartition> Coordinator::expired(const StoredGroup& stored, const Live* live,
                                                 WallTime wall) const {
  using State = ClassicGroup::State;
  const State state = live == nullptr ? State::kEmpty : live->classic->state();
  const bool simple = !stored.state || stored.state->protocol_type.empty();
  int64_t empty_since = -1;
  std::optional<std::set<std::string>> subscribed;
  if (!simple && state == State::kEmpty) empty_since = stored.state->current_state_timestamp;
  if (stored.consumers.epoch && stored.consumers.members.empty())
    empty_since = group::empty_since(stored.consumers.epoch->unknown_tags);
  if (stored.streams.epoch && stored.streams.members.empty())
    empty_since = group::empty_since(stored.streams.epoch->unknown_tags);
  if (live != nullptr && live->streams() != nullptr)
    subscribed = live->streams()->subscribed_topics();
  if (state == State::kStable) subscribed = live->classic->topics_in_use();
  if (live != nullptr && live->consumers() != nullptr) {
    // An earlier release could give the id of a cut consumer group to a group of another kind.
    if (state != State::kEmpty || live->streams() != nullptr) return {};
    subscribed = live->consumer->subscribed_topics();
  }
  if (state != State::kEmpty && !subscribed) return {};
  // An expression whose matching has not ended may name any topic.
  for (const auto& [expression, matches] : stored.consumers.regexes)
    if (matches.topics.empty() && matches.version == kUnfinishedMatch) return {};
  const Duration retention =
      std::max(options_.offsets_retention, topics_.longest_offsets_retention());
  std::vector<TopicPartition> out;
  for (const auto& [at, value] : stored.offsets) {
    if (subscribed && subscribed->contains(at.topic)) continue;
    // The tombstone would take the staged offset with it.
    if (stored.staged.contains(at)) continue;
    int64_t base = empty_since >= 0 ? empty_since : value.commit_timestamp;
    if (stored.consumers.epoch || stored.streams.epoch)
      base = std::max(base, value.commit_timestamp);
    // The consumers of a mirrored topic may arrive only after its promotion.
    const Following following = topics_.following(value.topic_id);
    if (following.goes_on) continue;
    if (following.since > 0) base = std::max(base, following.promoted_at.ms);
    const bool over = value.expire_timestamp >= 0 ? wall.ms >= value.expire_timestamp
                                                  : wall.ms - base >= retention.ms();
    if (over) out.push_back(at);
  }
  return out;
}

std::vector<Effects> Coordinator::expire(WallTime wall, WallTime stamp) {
  std::vector<Effects> all;
  for (const auto& [id, stored] : table_.groups()) {
    const auto it = groups_.find(id);
    const Live* live = it == groups_.end() ? nullptr : &it->second;
    // Unapplied records may change the result, so wait for the next round.
    if (live != nullptr && live->until > applied_) continue;
    Effects out = effects_of(id);
    // No offset expires before the time at which the group became empty is stored.
    if (live != nullptr && is_unwritten(id, *live))
      out.records.push_back(StateRecord{id, live->classic->value()});
    // The live group learns of the record, so that a change of protocol deletes that one too.
    const auto date = [&]<class Group>(std::unique_ptr<Group>& group, auto state, Record record) {
      out.undo.push_back(state.before(record));
      state.apply(record);
      group = std::make_unique<Group>(out.group, options_, topics_, state, Instant{});
      out.records.push_back(std::move(record));
    };
    if (is_undated(stored.consumers))
      date(find_or_make(id).consumer, stored.consumers,
           EpochRecord{id, dated(stored.consumers.epoch, stamp)});
    if (is_undated(stored.streams))
      date(find_or_make(id).streams_group, stored.streams,
           StreamsEpochRecord{id, dated(stored.streams.epoch, stamp)});
    if (!out.records.empty()) {
      all.push_back(std::move(out));
      continue;
    }
    for (TopicPartition& at : expired(stored, live, wall))
      out.records.push_back(OffsetRecord{id, std::move(at), {}});
    if (is_abandoned(stored, live, out.records.size())) {
      if (stored.state) out.records.push_back(StateRecord{id, {}});
      if (!stored.consumers.empty()) find_or_make(id).consumer->remove(out);
      if (!stored.streams.empty()) find_or_make(id).streams_group->remove(out);
    }
    if (!out.records.empty()) all.push_back(std::move(out));
  }
  return all;
}

bool Coordinator::has_expired(WallTime wall) const {
  return std::ranges::any_of(table_.groups(), [&](const auto& group) {
    const auto& [id, stored] = group;
    const auto it = groups_.find(id);
    const Live* live = it == groups_.end() ? nullptr : &it->second;
    return is_abandoned(stored, live, 0) || is_undated(stored.consumers) ||
           is_undated(stored.streams) || (live != nullptr && is_unwritten(id, *live)) ||
           !expired(stored, live, wall).empty();
  });
}

}  // namespace taffrail::group
