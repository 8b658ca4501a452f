// The oracles about what clients are told, and about the start of a log.
#include <algorithm>

#include "protocol/messages/list_offsets.h"
#include "sim/kafka/sites/history.h"

namespace taffrail::sim::sites {

void History::see_ack(const std::string& value, const client::TopicPartition& to, Offset offset) {
  acks_[beginning_of(value)] = {to, offset};
}

void History::see_outcome(const std::string& value, bool is_committed) {
  outcomes_[beginning_of(value)] = is_committed;
}

// A producer's retry may reach the successor of a deleted topic, or a branch without its record.
void History::see_own(const PartitionKey& key, Offset offset, const Item& item) {
  const std::string& value = *item.record.value;
  const Place* old = place_of(value);
  // A restarted broker may commit the first attempt before it learns of the deletion again.
  if (old && old->key != key && !topics[key.topic].exists) return;
  if (!value.starts_with(name_of(topics[key.topic].site)) ||
      (old && (old->key == key || topics[old->key.topic].exists) && log(old->key).find(*old)))
    blame(at(violated(names.unwritten, "offset {} repeats {}, and the partition does not follow",
                      offset.value, text_of(&item)),
             key, offset));
  written_[beginning_of(value)] = {key, offset, beginning_of(value)};
}

bool History::may_be_older(int64_t time_ms, int64_t age_ms) const {
  const int64_t now_ms = world_.knobs().clock.wall_start.ms + (world_.now() - Instant{}).ms();
  return !clock_error_ms || age_ms <= now_ms + *clock_error_ms - time_ms;
}

void History::check_start(const PartitionKey& key, Offset start) {
  Topic& topic = topics[key.topic];
  const Branch& now = log(key);
  if (is_internal_topic(topic.name)) return;
  const TopicMirror& period = topic.periods[now.state.since];
  Offset allowed = deletions.trims[{topic.site, {topic.name, key.partition}}];
  const bool obeys_source = period.origin() == CopyOrigin::kMirror && !period.has_own_retention;
  if (obeys_source)
    for (const Branch& source : branches({period.source_id, key.partition}))
      allowed = std::max(allowed, source.start);
  if (topic.was_untiered) allowed = std::max(allowed, now.local_start);
  const bool has_retention = !obeys_source || now.state.role != MirrorRole::kFollowing;
  const auto limits = has_retention ? deletions.retention[topic.name] : Deletions::Limits{};
  int64_t left_bytes = 0;
  for (const auto& [index, entry] : now.entries)
    if (entry.meta.kind == EntryKind::kBatch && entry.meta.next_offset() > start)
      left_bytes += static_cast<int64_t>(entry.payload.size());
  for (auto it = now.items.lower_bound(std::max(allowed, now.owed_from()));
       it != now.items.end() && it->first < start && left_bytes < limits.bytes; ++it)
    if (limits.ms == INT64_MAX || !may_be_older(*it->second.record.timestamp_ms, limits.ms))
      return blame(at(violated(names.deleted,
                               "the log now starts at {} and has {} bytes, but nothing allowed the "
                               "deletion of offset {}",
                               start.value, left_bytes, it->first.value),
                      key, it->first));
  if (now.unfinished != kNoOffset && start > now.unfinished && now.unfinished_losses == losses)
    blame(at(violated(names.deleted, "the log now starts at {}, but a queue needs offset {}",
                      start.value, now.unfinished.value),
             key, now.unfinished));
}

void History::see_read(const PartitionKey& key, size_t since, Offset from,
                       const client::Fetched& read, bool committed) {
  if (from < log(key).table.local_start && !read.records.empty()) ++reached["cold reads"];
  fit(key, since, read.next, [=, this](const Branch& branch) -> std::optional<Violation> {
    const char* reader = committed ? "a read_committed fetch" : "a read_uncommitted fetch";
    std::set<Offset> given;
    for (const client::ConsumedRecord& r : read.records) {
      given.insert(r.offset);
      const Item* item = branch.find(r.offset);
      if (item == nullptr || item->record != client::Record{r.key, r.value, {}, r.timestamp_ms} ||
          (committed && item->fate != Item::Fate::kCommitted))
        return at(violated(names.false_read,
                           "{} returns a record at offset {} that is not committed there", reader,
                           r.offset.value),
                  key, r.offset);
    }
    for (auto it = branch.items.lower_bound(from);
         it != branch.items.end() && it->first < read.next; ++it) {
      const auto& [offset, item] = *it;
      const bool is_hidden =
          item.fate == Item::Fate::kMarker || (committed && item.fate == Item::Fate::kAborted);
      if (!is_hidden && !given.contains(offset) && !may_lack(key, branch, offset))
        return at(violated(names.skipped, "{} skips {} at offset {}", reader, text_of(&item),
                           offset.value),
                  key, offset);
    }
    return std::nullopt;
  });
}

void History::see_lookup(const PartitionKey& key, size_t since, Offset end, int64_t time,
                         Offset found) {
  using Special = protocol::ListOffsetsTimestamp;
  const bool is_highest = time == Special::kMaxTimestamp;
  const bool names_record = time >= 0 || is_highest;
  const Offset needed = names_record ? found + 1 : Offset(0);
  fit(key, since, needed, [=, this](const Branch& branch) -> std::optional<Violation> {
    if (time == Special::kEarliest && found > branch.owed_from())
      return at(
          violated(names.false_read, "a client is told the start {}, but the log starts at {}",
                   found.value, branch.start.value),
          key);
    if (time == Special::kLatest &&
        found < std::min(end, branch.number == since ? end : branch.fork))
      return at(
          violated(names.false_read, "a client is told the end {}, but the log had reached {}",
                   found.value, end.value),
          key);
    if (!names_record || topics[key.topic].was_compacted) return std::nullopt;
    const Item* answer = branch.find(found);
    const int64_t least = !is_highest ? time : answer ? *answer->record.timestamp_ms + 1 : 0;
    const Offset seen_end = branch.number == since ? end : std::min(end, branch.fork);
    const Offset until = is_highest || found == kNoOffset ? seen_end : found;
    bool is_right =
        is_highest || found == kNoOffset || (answer && answer->record.timestamp_ms >= time);
    for (const auto& [offset, item] : branch.items)
      if (offset < until && item.fate != Item::Fate::kMarker && item.record.timestamp_ms >= least)
        is_right &= may_lack(key, branch, offset);
    if (is_right) return std::nullopt;
    return at(violated(names.false_read, "offset {} is not the first that reaches the time {}",
                       found.value, least),
              key);
  });
}

bool History::is_stored(const std::string& value, const Ack& ack) {
  return std::ranges::any_of(topics, [&](const auto& entry) {
    const Topic& topic = entry.second;
    if (topic.name != ack.to.topic || !value.starts_with(name_of(topic.site))) return false;
    const PartitionKey key{topic.id, ack.to.partition};
    const Place* place = place_of(value);
    if (ack.offset == kNoOffset) return place != nullptr || topic.was_gone;
    // A topic may be deleted between the commit of its last entries and their application.
    return std::ranges::any_of(branches(key), [&](const Branch& branch) {
      return branch.find({key, ack.offset, value}) || (topic.was_gone && branch.end <= ack.offset);
    });
  });
}

bool History::has_seen_all_acknowledged() {
  return std::ranges::all_of(acks_,
                             [this](const auto& one) { return is_stored(one.first, one.second); });
}

void History::check_writes() {
  for (const Waiting& one : waiting_)
    if (!topics[one.key.topic].was_gone)
      if (std::optional<Violation> wrong = one.check(log(one.key))) blame(*std::move(wrong));
  for (const auto& [value, ack] : acks_)
    if (!is_stored(value, ack))
      blame(violated(names.unwritten, "\"{}\" was acknowledged at offset {}, but is not there",
                     value, ack.offset.value));
  for (const auto& [value, is_committed] : outcomes_) {
    const Place* place = place_of(value);
    const Item* item = place == nullptr ? nullptr : log(place->key).find(*place);
    if (!item || item->fate != (is_committed ? Item::Fate::kAborted : Item::Fate::kCommitted))
      continue;
    // The answer was about another attempt, which a loss has taken together with its commit.
    const auto has_committed_another = [&](const Branch& lost) {
      return std::ranges::any_of(lost.attempts(*place), [&](const Place& one) {
        return one.offset != place->offset && lost.find(one)->fate == Item::Fate::kCommitted;
      });
    };
    if (is_committed && std::ranges::any_of(branches(place->key), has_committed_another)) continue;
    if (is_committed && item->is_broken && excuse("a broken transaction")) continue;
    blame(at(violated(names.unwritten, "the writer of offset {} was told that it was {}",
                      place->offset.value, is_committed ? "committed" : "refused or aborted"),
             place->key, place->offset));
  }
}

}  // namespace taffrail::sim::sites
