// The oracles about records.
#include "sim/kafka/mirror/judge.h"

#include <algorithm>

#include "base/internal_topics.h"
#include "partition/command.h"
#include "partition/tier/state.h"

namespace taffrail::sim::mirrors {
namespace {

constexpr std::string_view kSameRecords = "I-F1 same records";
constexpr std::string_view kNothingMissing = "I-F2 nothing missing";
constexpr std::string_view kPlanned = "I-F3 planned promotion";
constexpr std::string_view kWritesStored = "I-F4 writes stored";

Offset first_offset_of(const TopicMirror& mirror, int32_t partition) {
  const auto index = static_cast<size_t>(partition);
  return Offset(index < mirror.first_offsets.size() ? mirror.first_offsets[index] : 0);
}

std::string text_of(const Item* item) {
  if (item == nullptr) return "nothing";
  if (item->fate == Item::Fate::kMarker) return item->commits ? "a commit" : "an abort";
  return item->record.value ? fmt::format("\"{:.12}\"", *item->record.value) : "a tombstone";
}

}  // namespace

void Judge::blame(Violation violation, const PartitionKey* key, Offset offset) {
  if (!violation.at) violation.at = world_.now();
  if (key != nullptr) {
    const TopicHistory& topic = topics_[key->topic];
    violation.place = fmt::format("{}-{} at {}", topic.name, key->partition, name_of(topic.site));
    violation.subjects.push_back(offset == kNoOffset
                                     ? subject::log(key->text())
                                     : subject::offsets(key->text(), offset.value, offset.value));
  }
  world_.fail_run(std::move(violation));
}

const TopicMirror& Judge::period_of(const PartitionKey& key) {
  return topics_[key.topic].periods[logs_[key].state.since];
}

PartitionKey Judge::source_of(const PartitionKey& key) {
  return {period_of(key).source_id, key.partition};
}

// A forced promotion may have lost the change of the policy, as it may lose any change.
bool Judge::may_lack(const PartitionKey& key, Offset offset) {
  const LogHistory& log = logs_[key].present();
  return offset < log.start ||
         (topics_[key.topic].was_compacted && log.is_obsolete(offset, !deeds.has_forced));
}

void Judge::see_entry(Site site, const PartitionKey& key, const Entry& entry) {
  apply(site, key, entry);
  for (auto& [place, check] : std::exchange(waiting_, {}))
    when_applied(place.key, place.offset, std::move(check));
}

void Judge::expect_loss(Site site) {
  deeds.rewound = site;
  for (const auto& [id, topic] : topics_)
    for (int32_t p = 0; p < topic.partitions && topic.site == site; ++p)
      logs_[{id, p}].successor = std::make_shared<LogHistory>(logs_[{id, p}]);
}

// The judge of losses has accepted this cut, so the claims about its records end here.
void Judge::see_cut(const PartitionKey& key, LogIndex from, LogIndex /*prefix*/) {
  const std::shared_ptr<LogHistory> log = logs_[key].successor;
  if (log == nullptr) return;
  const Items before = log->items;
  log->cut(from);
  for (const auto& [at, item] : before) {
    const Item* kept = log->find(at);
    const std::string value = item.record.value.value_or("");
    if (kept == nullptr) acks_.erase(value), written_.erase(value);
    if (kept == nullptr || kept->fate == Item::Fate::kOpen) outcomes_.erase(value);
  }
}

void Judge::apply_after_loss(const PartitionKey& key, const Entry& entry) {
  const std::shared_ptr<LogHistory> log = logs_[key].successor;
  if (log == nullptr || is_internal_topic(topics_[key.topic].name)) return;
  if (entry.meta.kind == EntryKind::kCommand) {
    const PartitionCommand command = PartitionCommand::decode(entry.payload).value();
    if (command.kind == PartitionCommand::Kind::kForget)
      log->forget_below = std::max(log->forget_below, command.start);
    if (command.kind == PartitionCommand::Kind::kSetLogStart)
      log->start = std::max(log->start, command.start);
  }
  if (entry.meta.kind != EntryKind::kBatch) return;
  for (auto& [offset, item] : items_in(entry)) {
    if (item.record.value) written_.try_emplace(*item.record.value, Place{key, offset});
    log->add(offset, std::move(item));
  }
  log->end = entry.meta.next_offset();
}

void Judge::apply(Site site, const PartitionKey& key, const Entry& entry) {
  if (deeds.rewound == site) return apply_after_loss(key, entry);
  const std::string& name = topics_[key.topic].name;
  if (name == kOffsetsTopic && !deeds.rewound) see_offsets(site, entry);
  if (is_internal_topic(name)) return;
  LogHistory& log = logs_[key];
  if (entry.meta.kind == EntryKind::kBatch) {
    if (log.state.role == MirrorRole::kFollowing)
      see_copied(key, items_in(entry), entry.meta.next_offset());
    else
      see_own(key, items_in(entry));
    log.end = entry.meta.next_offset();
  }
  if (entry.meta.kind != EntryKind::kCommand) return;
  using Kind = PartitionCommand::Kind;
  const PartitionCommand command = PartitionCommand::decode(entry.payload).value();
  if (command.kind == Kind::kForget) log.forget_below = std::max(log.forget_below, command.start);
  if (command.kind == Kind::kSetLogStart) see_start(key, command.start);
  if (command.kind == Kind::kExpireProducers && log.state.role == MirrorRole::kFollowing)
    for (const auto& [producer, newest] : command.producers) see_expiry(key, producer, newest);
  if (command.kind == Kind::kMirror) see_state(key, *command.mirror);
  if (command.kind != Kind::kTier || command.tier->local_start <= log.local_start) return;
  log.local_start = command.tier->local_start;
  if (log.state.role == MirrorRole::kFollowing) ++reached["local drops at a copy"];
}

void Judge::see_own(const PartitionKey& key, Items items) {
  const TopicHistory& topic = topics_[key.topic];
  LogHistory& log = logs_[key];
  if (items.empty())
    blame(violated(kWritesStored, "a partition that does not follow has appended a filler"), &key);
  for (auto& [offset, item] : items) {
    item.replaces = !topic.keeps_all;
    const bool ends_transaction = !log.add(offset, item).empty();
    if (log.is_given)
      blame(violated(kPlanned, "the source takes {} at offset {} after its copy was promoted",
                     text_of(&item), offset.value),
            &key, offset);
    if (log.state.role == MirrorRole::kSealed && !ends_transaction)
      blame(violated(kPlanned, "a sealed partition takes {} at offset {}", text_of(&item),
                     offset.value),
            &key, offset);
    if (log.state.is_forking) ++reached["transactions aborted at a fork"];
    if (item.fate == Item::Fate::kMarker || !item.record.value || topic.name == kSchemas) continue;
    const std::string& value = *item.record.value;
    // A producer's retry may reach the successor of a deleted topic.
    if (const auto old = written_.find(value); old != written_.end() && old->second.key != key &&
                                               topics_[old->second.key.topic].is_deleted)
      written_.erase(old);
    if (!value.starts_with(name_of(topic.site)) ||
        !written_.emplace(value, Place{key, offset}).second)
      blame(violated(kWritesStored, "offset {} repeats {}, and the partition does not follow",
                     offset.value, text_of(&item)),
            &key, offset);
  }
}

// Brokers serve an entry once it is committed, which may be before any of them has applied it.
void Judge::when_applied(const PartitionKey& key, Offset end, std::function<void()> check) {
  if (end <= logs_[key].present().end) return check();
  waiting_.push_back({{key, end}, std::move(check)});
}

void Judge::see_copied(const PartitionKey& key, Items items, Offset end) {
  LogHistory& log = logs_[key];
  ++reached[items.empty() ? "gaps mirrored" : "batches mirrored"];
  if (!items.empty() && end <= logs_[source_of(key)].local_start)
    ++reached["cold batches mirrored"];
  if (log.end == log.copied_from) check_prefix(key);
  std::vector<Offset> ended;
  for (auto& [offset, item] : items) ended = log.add(offset, std::move(item));
  // Trial::undelete() compares such a copy with the deleted topic.
  if (period_of(key).mirror.empty()) return;
  when_applied(source_of(key), end,
               [this, key, from = log.end, end, ended] { check_copied(key, from, end, ended); });
}

void Judge::check_copied(const PartitionKey& key, Offset from, Offset end,
                         const std::vector<Offset>& ended) {
  LogHistory& log = logs_[key];
  const LogHistory& source = logs_[source_of(key)];
  const bool must_stop = period_of(key).has_own_retention && !topics_[key.topic].took_gap &&
                         !log.items.empty() && log.items.begin()->first < from;
  for (Offset at = from; at < end && !world_.failure(); ++at) {
    const Item* original = source.find(at);
    if (const auto copy = log.items.find(at); copy != log.items.end()) {
      if (original != nullptr && original->is_same(copy->second))
        copy->second.replaces = original->replaces;
      else
        see_rewritten(key, at, copy->second);
      continue;
    }
    if (deeds.rewound || at < first_offset_of(period_of(key), key.partition)) continue;
    if (original == nullptr ? at >= source.end
                            : !may_lack(source_of(key), at) || (must_stop && at < source.start))
      blame(violated(kNothingMissing, "the copy skips offset {}, where the source has {}", at.value,
                     text_of(original)),
            &key, at);
  }
  if (!ended.empty())
    check_ended(key, ended, fmt::format("{} at offset {}", text_of(log.find(from)), from.value));
}

// If compaction has removed a committed record and its marker, the producer's next abort hides the
// record here. No reader can tell that from a copy that was made after the compaction.
void Judge::check_ended(const PartitionKey& key, const std::vector<Offset>& ended,
                        const std::string& by) {
  const LogHistory& log = logs_[key];
  const LogHistory& source = logs_[source_of(key)];
  for (const Offset at : ended) {
    const Item* there = source.find(at);
    if (deeds.rewound || at < log.start || there == nullptr || there->fate == log.find(at)->fate)
      continue;
    ++reached["transactions ended without their markers"];
    if (there->fate != Item::Fate::kCommitted || at >= source.forget_below ||
        !may_lack(source_of(key), at))
      blame(violated(kSameRecords, "{} ends the transaction at offset {} only here", by, at.value),
            &key, at);
  }
}

void Judge::see_expiry(const PartitionKey& key, ProducerId producer, EntryId newest) {
  const std::vector<Offset> ended = logs_[key].forget(producer, newest.index);
  if (!ended.empty()) ++reached["transactions ended without their markers"];
  check_ended(key, ended, "the expiry of its producer");
  // A copy of this log would end them with the producer's next marker.
  for (const Offset at : ended)
    if (logs_[source_of(key)].has_lost_commit && !may_lack(source_of(key), at))
      blame(violated(kSameRecords, "the live record at offset {} stays without a marker", at.value),
            &key, at);
}

// A copy may go on with a restored source only if it holds nothing that the source has lost. If the
// source repeats its epochs, a copy that has skipped records has nothing to compare. In a compacted
// topic only the last value of each key counts, which check_lost_keys() judges.
void Judge::see_rewritten(const PartitionKey& key, Offset offset, const Item& item) {
  const LogHistory& source = logs_[source_of(key)];
  const Items& rewritten = source.present().items;
  const auto is_rewritten = [&](Offset at, const Item& copy) {
    return rewritten.contains(at) && rewritten.at(at).is_same(copy);
  };
  if (!is_rewritten(offset, item))
    return blame(violated(kSameRecords, "the copy has {} at offset {}, where the source has {}",
                          text_of(&item), offset.value, text_of(source.find(offset))),
                 &key, offset);
  if (logs_[key].items.begin()->first == offset) return;
  const auto& [at, last] = *std::prev(logs_[key].items.find(offset));
  if (!rewritten.contains(at) || is_rewritten(at, last) || !source.items.contains(at)) return;
  const bool repeats_epoch = rewritten.at(at).term <= source.items.at(at).term;
  if (repeats_epoch && (topics_[key.topic].was_compacted || at + 1 < offset)) return;
  blame(violated(kSameRecords, "the copy goes on after {} at offset {}, which the source has lost",
                 text_of(&last), at.value),
        &key, at);
}

// An old primary keeps its log when it begins to follow.
void Judge::check_prefix(const PartitionKey& key) {
  const LogHistory& source = logs_[source_of(key)];
  for (const auto& [at, item] : logs_[key].items)
    if (const Item* there = source.find(at); there != nullptr && !there->is_same(item))
      blame(violated(kSameRecords, "it follows with {} at offset {}, where the source has {}",
                     text_of(&item), at.value, text_of(there)),
            &key, at);
}

// No topic of a run has a retention by time or size, unless that is paused.
void Judge::see_start(const PartitionKey& key, Offset start) {
  const TopicHistory& topic = topics_[key.topic];
  LogHistory& log = logs_[key];
  Offset allowed = deeds.trims[{topic.site, {topic.name, key.partition}}];
  if (!period_of(key).has_own_retention) allowed = std::max(allowed, logs_[source_of(key)].start);
  if (topic.was_untiered) allowed = std::max(allowed, log.local_start);
  const auto first = log.items.lower_bound(std::max(allowed, log.start));
  if (first != log.items.end() && first->first < start)
    blame(violated(kNothingMissing, "the log now starts at {}, but nobody has deleted offset {}",
                   start.value, first->first.value),
          &key, first->first);
  if (log.unfinished != kNoOffset && start > log.unfinished)
    blame(violated(kNothingMissing, "the log now starts at {}, but a queue needs offset {}",
                   start.value, log.unfinished.value),
          &key, log.unfinished);
  log.start = std::max(log.start, start);
}

void Judge::see_state(const PartitionKey& key, const MirrorState& state) {
  TopicHistory& topic = topics_[key.topic];
  LogHistory& log = logs_[key];
  const bool follows = state.role == MirrorRole::kFollowing;
  const bool goes_on = follows && state.since == log.state.since;
  if (log.state.role == MirrorRole::kFollowing && !goes_on) check_fork(key);
  const MirrorState before = std::exchange(log.state, state);
  if (!follows) return;
  if (!goes_on) {
    log.copied_from = log.end;
    log.is_given = false;
  }
  if (state.round_end != kNoOffset) topic.first_round = std::min(topic.first_round, world_.now());
  if (state.stop != MirrorStop::kNone && state.stop != before.stop) check_stop(key);
  if (!state.is_incomplete) check_keys(key);
}

void Judge::check_fork(const PartitionKey& key) {
  const LogHistory& log = logs_[key];
  LogHistory& source = logs_[source_of(key)];
  const std::map<int64_t, bool>& planned = topics_[key.topic].planned;
  const auto promotion = planned.find(log.state.since);
  if (promotion != planned.end() || !log.state.is_incomplete) check_keys(key);
  if (promotion == planned.end()) return;
  source.is_given = source.is_given || promotion->second;
  if (const Offset owed = promotion->second ? source.end : log.owed; log.end < owed)
    blame(violated(kPlanned, "the copy is promoted at offset {}, but the source had reached {}",
                   log.end.value, owed.value),
          &key, log.end);
}

// A complete copy may lack a record only if that changes the value of no key.
void Judge::check_keys(const PartitionKey& key) {
  const TopicHistory& topic = topics_[key.topic];
  if (!topic.was_compacted || topic.took_gap || deeds.rewound) return;
  const LogHistory& log = logs_[key];
  const LogHistory& source = logs_[source_of(key)];
  const Offset from = std::max(log.start, first_offset_of(period_of(key), key.partition));
  std::map<std::optional<std::string>, Offset> missed;
  for (const auto& [at, item] : source.items)
    if (at >= from && at < log.end && item.fate == Item::Fate::kCommitted &&
        (!log.find(at) || log.find(at)->fate == Item::Fate::kAborted))
      missed[item.record.key] = at;
  for (const auto& [name, at] : missed) {
    const Offset held = log.newest(name);
    const bool has_value = held >= log.start && log.find(held)->record.value;
    if (held < at && (has_value || source.find(at)->record.value))
      blame(violated(kNothingMissing, "a complete copy has {} for a key, and lacks {} at offset {}",
                     text_of(log.find(held)), text_of(source.find(at)), at.value),
            &key, at);
  }
}

// Call when the copy has reached the end of a restored source.
void Judge::check_lost_keys(const PartitionKey& key) {
  const LogHistory& log = logs_[key];
  if (!topics_[key.topic].was_compacted || topics_[key.topic].took_gap) return;
  for (const auto& [at, item] : logs_[source_of(key)].present().items)
    if (const Item* held = log.find(at); held != nullptr && held->record.value &&
                                         !held->is_same(item) && log.newest(held->record.key) == at)
      blame(violated(kSameRecords, "the copy goes on with {} for a key, which the source has lost",
                     text_of(held)),
            &key, at);
}

void Judge::check_stop(const PartitionKey& key) {
  using enum MirrorStop;
  TopicHistory& topic = topics_[key.topic];
  const LogHistory& log = logs_[key];
  const MirrorStop stop = log.state.stop;
  topic.was_outside = true;
  ++reached["mirrored partitions stopped"];
  const bool is_true =
      (stop == kOtherCluster && deeds.has_misdirected) ||
      (stop == kDiverged && (deeds.rewound || logs_[source_of(key)].has_lost_commit)) ||
      ((stop == kTopicDeleted || stop == kTopicRecreated) &&
       topics_[source_of(key).topic].is_deleted) ||
      (stop == kMissedTombstones && topic.was_compacted &&
       (deeds.tombstones_expire || deeds.rewound)) ||
      (stop == kMissedRecords &&
       (period_of(key).has_own_retention || (topic.keeps_jobs && topic.was_compacted)) &&
       logs_[source_of(key)].start > log.end);
  if (!is_true)
    blame(violated("I-F7 catches up", "it stops for a false reason: {}", log.state.stop_text),
          &key);
}

void Judge::see_read(const PartitionKey& key, Offset from, const client::Fetched& read,
                     bool committed) {
  when_applied(key, read.next, [=, this] { check_read(key, from, read, committed); });
}

void Judge::check_read(const PartitionKey& key, Offset from, const client::Fetched& read,
                       bool committed) {
  const LogHistory& log = logs_[key].present();
  const char* reader = committed ? "a read_committed fetch" : "a read_uncommitted fetch";
  std::set<Offset> given;
  for (const client::ConsumedRecord& r : read.records) {
    given.insert(r.offset);
    const Item* item = log.find(r.offset);
    if (item == nullptr || item->record != client::Record{r.key, r.value, {}, r.timestamp_ms} ||
        (committed && item->fate != Item::Fate::kCommitted))
      blame(violated(kSameRecords, "{} returns a record at offset {} that is not committed there",
                     reader, r.offset.value),
            &key, r.offset);
  }
  for (auto it = log.items.lower_bound(from); it != log.items.end() && it->first < read.next;
       ++it) {
    const auto& [at, item] = *it;
    const bool is_hidden =
        item.fate == Item::Fate::kMarker || (committed && item.fate == Item::Fate::kAborted);
    if (!is_hidden && !given.contains(at) && !may_lack(key, at))
      blame(violated(kNothingMissing, "{} skips {} at offset {}", reader, text_of(&item), at.value),
            &key, at);
  }
}

void Judge::check_rescued(const TopicHistory& topic) {
  const auto holds = [this](const TopicHistory* copy, int32_t p, Offset at, const Item& item) {
    const Item* there = copy == nullptr ? nullptr : logs_[{copy->id, p}].find(at);
    return there != nullptr && there->is_same(item) &&
           (there->fate == item.fate || at < logs_[{copy->id, p}].start);
  };
  const TopicHistory* promoted = find(other(topic.site), topic.name);
  const TopicHistory* rescued = find(other(topic.site), kRescued + topic.name);
  for (int32_t p = 0; p < topic.partitions; ++p) {
    const PartitionKey key{topic.id, p};
    for (const auto& [at, item] : logs_[key].items)
      if (item.fate == Item::Fate::kCommitted && !may_lack(key, at) &&
          !holds(promoted, p, at, item) && !holds(rescued, p, at, item))
        blame(violated(kNothingMissing, "{} at offset {} was neither mirrored nor rescued",
                       text_of(&item), at.value),
              &key, at);
  }
}

void Judge::check_writes() {
  for (const auto& [place, check] : waiting_)
    if (!topics_[place.key.topic].is_deleted) check();
  for (const auto& [value, ack] : acks_) {
    const auto place = written_.find(value);
    const Offset offset = ack.offset;
    // A topic may be deleted between the commit of its last entries and their application.
    const auto may_have_had_it = [&](const auto& entry) {
      const TopicHistory& topic = entry.second;
      return topic.is_deleted && topic.name == ack.to.topic &&
             value.starts_with(name_of(topic.site)) &&
             logs_[{topic.id, ack.to.partition}].end <= offset;
    };
    if (place == written_.end() && std::ranges::any_of(topics_, may_have_had_it)) continue;
    if (place == written_.end() || (offset != kNoOffset && place->second.offset != offset))
      blame(violated(kWritesStored, "\"{:.12}\" was acknowledged at offset {}, but is not there",
                     value, offset.value));
  }
  for (const auto& [value, is_committed] : outcomes_) {
    const auto place = written_.find(value);
    if (place == written_.end()) continue;
    const auto& [key, offset] = place->second;
    if (logs_[key].present().find(offset)->fate ==
        (is_committed ? Item::Fate::kAborted : Item::Fate::kCommitted))
      blame(violated(kWritesStored, "the writer of offset {} was told that it was {}", offset.value,
                     is_committed ? "committed" : "refused or aborted"),
            &key, offset);
  }
}

}  // namespace taffrail::sim::mirrors
