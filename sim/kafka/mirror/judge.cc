// The oracles about records.
#include "sim/kafka/mirror/judge.h"

#include <algorithm>

namespace taffrail::sim::sites {
namespace {

constexpr std::string_view kSameRecords = "I-F1 same records";
constexpr std::string_view kNothingMissing = "I-F2 nothing missing";
constexpr std::string_view kPlanned = "I-F3 planned promotion";

Offset first_offset_of(const TopicMirror& mirror, int32_t partition) {
  const auto index = static_cast<size_t>(partition);
  return Offset(index < mirror.first_offsets.size() ? mirror.first_offsets[index] : 0);
}

}  // namespace

const TopicMirror& MirrorJudge::period_of(const PartitionKey& key) {
  return history_.topics[key.topic].periods[history_.log(key).state.since];
}

PartitionKey MirrorJudge::source_of(const PartitionKey& key) {
  return {period_of(key).source_id, key.partition};
}

void MirrorJudge::see_batch(const PartitionKey& key, const Appended& batch) {
  Branch& log = history_.log(key);
  if (log.state.role != MirrorRole::kFollowing) return see_own(key, batch);
  if (period_of(key).origin() != CopyOrigin::kMirror) return;
  const bool is_filler = batch.first == kNoOffset;
  ++history_.reached[is_filler ? "gaps mirrored" : "batches mirrored"];
  if (!is_filler && batch.end <= history_.log(source_of(key)).local_start)
    ++history_.reached["cold batches mirrored"];
  if (batch.from == log.copied_from) check_prefix(key, batch.from);
  history_.fit(source_of(key), log.source_branch, batch.end, [=, this, &log](const Branch& source) {
    Verdict wrong = check_change_of_branch(key, source, batch);
    if (!wrong) wrong = check_copied(key, source, batch);
    if (!wrong) log.source_branch = std::max(log.source_branch, source.number);
    return wrong;
  });
}

void MirrorJudge::see_own(const PartitionKey& key, const Appended& batch) {
  const Branch& log = history_.log(key);
  const Item* item = log.find(batch.first);
  const auto object = [&](Violation violation) {
    history_.blame(history_.at(std::move(violation), key, batch.first));
  };
  if (item == nullptr)
    return object(
        violated(history_.names.unwritten, "a partition that does not follow appends a filler"));
  if (log.is_given)
    object(violated(kPlanned, "the source takes {} at offset {} after its copy was promoted",
                    text_of(item), batch.first.value));
  if (log.state.role == MirrorRole::kSealed && batch.ended.empty())
    object(violated(kPlanned, "a sealed partition takes {} at offset {}", text_of(item),
                    batch.first.value));
  if (log.state.is_forking) ++history_.reached["transactions aborted at a fork"];
}

MirrorJudge::Verdict MirrorJudge::check_copied(const PartitionKey& key, const Branch& source,
                                               const Appended& batch) {
  Branch& log = history_.log(key);
  // A first copy that holds nothing begins at the source's start.
  const auto held = log.items.lower_bound(log.state.round_end == kNoOffset ? log.start : Offset(0));
  const bool must_stop = period_of(key).has_own_retention && !history_.topics[key.topic].took_gap &&
                         held != log.items.end() && held->first < batch.from;
  for (Offset at = batch.from; at < batch.end; ++at) {
    const Item* original = source.find(at);
    if (const auto copy = log.items.find(at); copy != log.items.end()) {
      if (original == nullptr || !original->is_same(copy->second))
        return history_.at(
            violated(kSameRecords, "the copy has {} at offset {}, where the source has {}",
                     text_of(&copy->second), at.value, text_of(original)),
            key, at);
      copy->second.replaces = original->replaces;
    } else if (at >= first_offset_of(period_of(key), key.partition) &&
               (original == nullptr ? at >= source.end
                                    : !history_.may_lack(source_of(key), source, at) ||
                                          (must_stop && at < source.start))) {
      return history_.at(
          violated(kNothingMissing, "the copy skips offset {}, where the source has {}", at.value,
                   text_of(original)),
          key, at);
    }
  }
  if (batch.ended.empty()) return std::nullopt;
  return check_ended(
      key, source, batch.ended,
      fmt::format("{} at offset {}", text_of(log.find(batch.first)), batch.first.value));
}

// A copy may go on in a later branch only if it holds nothing that the source has lost. But deleted
// records cannot be compared, and a source that repeats its epochs leaves no other evidence. In a
// compacted topic only the last value of each key counts then, which check_lost_keys() judges.
MirrorJudge::Verdict MirrorJudge::check_change_of_branch(const PartitionKey& key,
                                                         const Branch& source,
                                                         const Appended& batch) {
  const Branch& log = history_.log(key);
  const auto next = log.items.lower_bound(batch.from);
  if (source.number <= log.source_branch) return std::nullopt;
  if (next == log.items.begin())
    return check_copied(key, source, {source.fork, batch.from, kNoOffset, {}});
  const auto& [at, last] = *std::prev(next);
  const Item* there = source.find(at);
  const Item* lost = history_.branches(source_of(key))[log.source_branch].find(at);
  if (there == nullptr || lost == nullptr || there->is_same(last)) return std::nullopt;
  const bool has_no_evidence =
      at < source.start || (there->term <= lost->term &&
                            (history_.topics[key.topic].was_compacted || at + 1 != batch.first));
  if (has_no_evidence && history_.excuse("records that cannot be compared")) return std::nullopt;
  return history_.at(
      violated(kSameRecords, "the copy goes on after {} at offset {}, which the source has lost",
               text_of(&last), at.value),
      key, at);
}

// If compaction has removed a committed record and its marker, the producer's next abort hides the
// record here. No reader can tell that from a copy that was made after the compaction.
MirrorJudge::Verdict MirrorJudge::check_ended(const PartitionKey& key, const Branch& source,
                                              const std::vector<Offset>& ended,
                                              const std::string& by) {
  const Branch& log = history_.log(key);
  for (const Offset at : ended) {
    const Item* there = source.find(at);
    if (at < log.start || there == nullptr || there->fate == log.find(at)->fate) continue;
    ++history_.reached["transactions ended without their markers"];
    if (there->fate != Item::Fate::kCommitted || at >= source.forget_below ||
        !history_.may_lack(source_of(key), source, at))
      return history_.at(
          violated(kSameRecords, "{} ends the transaction at offset {} only here", by, at.value),
          key, at);
  }
  return std::nullopt;
}

void MirrorJudge::see_expiry(const PartitionKey& key, const std::vector<Offset>& ended) {
  if (ended.empty() || period_of(key).origin() != CopyOrigin::kMirror) return;
  ++history_.reached["transactions ended without their markers"];
  const size_t since = history_.log(key).source_branch;
  history_.fit(source_of(key), since, {}, [=, this](const Branch& source) -> Verdict {
    // A copy of this log would end them with the producer's next marker.
    for (const Offset at : ended)
      if (source.has_lost_marker() && !history_.may_lack(source_of(key), source, at))
        return history_.at(
            violated(kSameRecords, "the live record at offset {} stays without a marker", at.value),
            key, at);
    return check_ended(key, source, ended, "the expiry of its producer");
  });
}

// An old primary keeps its log when it begins to follow.
void MirrorJudge::check_prefix(const PartitionKey& key, Offset end) {
  const Branch& source = history_.branches(source_of(key))[history_.log(key).source_branch];
  const Branch& log = history_.log(key);
  // The own record may be deleted, or compaction may have removed both. A marker counts as removed,
  // because no consumer gets it, and the records that it ends are judged at their own offsets.
  // So does a tombstone whose key has no value in the other log, where it might have expired.
  const auto is_hidden = [end](const Branch& branch, Offset at, const Branch& other) {
    const Item& item = *branch.find(at);
    if (item.fate == Item::Fate::kMarker || branch.is_obsolete(at, /*is_strict=*/true)) return true;
    return item.fate == Item::Fate::kCommitted && !item.record.value &&
           std::ranges::none_of(other.items, [&](const auto& one) {
             return one.first >= other.start && one.first < end && one.second.record.value &&
                    one.second.record.key == item.record.key &&
                    !other.is_obsolete(one.first, /*is_strict=*/true);
           });
  };
  const auto is_gone = [&](Offset at) {
    if (at < log.start) return true;
    const bool are_markers =
        log.find(at)->fate == Item::Fate::kMarker && source.find(at)->fate == Item::Fate::kMarker;
    if (are_markers && std::min(log.forget_below, source.forget_below) <= at) return false;
    return history_.topics[key.topic].was_compacted && is_hidden(log, at, source) &&
           is_hidden(source, at, log);
  };
  for (const auto& [at, item] : log.items)
    if (const Item* there = source.find(at);
        at < end && there && !there->is_same(item) && !is_gone(at))
      history_.blame(history_.at(
          violated(kSameRecords, "it follows with {} at offset {}, where the source has {}",
                   text_of(&item), at.value, text_of(there)),
          key, at));
}

void MirrorJudge::see_table(const PartitionKey& key, const TierState& before) {
  if (history_.topics[key.topic].follows() &&
      history_.log(key).table.local_start > before.local_start)
    ++history_.reached["local drops at a copy"];
}

void MirrorJudge::see_state(const PartitionKey& key, const MirrorState& before) {
  Topic& topic = history_.topics[key.topic];
  Branch& log = history_.log(key);
  const MirrorState& state = log.state;
  const bool follows = state.role == MirrorRole::kFollowing;
  const bool goes_on = follows && state.since == before.since;
  if (before.role == MirrorRole::kFollowing && !goes_on) check_fork(key, before);
  if (!follows || period_of(key).origin() != CopyOrigin::kMirror) return;
  if (!goes_on) {
    log.copied_from = log.end;
    log.source_branch = history_.log(source_of(key)).number;
    log.is_given = false;
  }
  if (topic.took_gap && (before.accepts_gap || state.accepts_gap)) log.accepted_below = log.end;
  if (state.round_end != kNoOffset) topic.first_round = std::min(topic.first_round, world_.now());
  if (state.stop != MirrorStop::kNone && state.stop != before.stop) check_stop(key);
  if (!state.is_incomplete) check_keys(key, period_of(key));
}

void MirrorJudge::check_fork(const PartitionKey& key, const MirrorState& before) {
  Topic& topic = history_.topics[key.topic];
  const TopicMirror& period = topic.periods[before.since];
  if (period.origin() != CopyOrigin::kMirror) return;
  const auto promotion = topic.planned.find(before.since);
  if (promotion != topic.planned.end() || !before.is_incomplete) check_keys(key, period);
  if (promotion == topic.planned.end()) return;
  Branch& source = history_.log({period.source_id, key.partition});
  source.is_given = source.is_given || promotion->second;
  check_promoted_bounds(key, source, promotion->second);
}

// A complete copy may lack a record only if that changes the value of no key.
void MirrorJudge::check_keys(const PartitionKey& key, const TopicMirror& period) {
  const Topic& topic = history_.topics[key.topic];
  if (!topic.was_compacted) return;
  const Branch& log = history_.log(key);
  const Offset from =
      std::max({log.start, first_offset_of(period, key.partition), log.accepted_below});
  const auto check = [=, this, &log](const Branch& source) -> Verdict {
    std::map<std::optional<std::string>, Offset> missed;
    for (const auto& [at, item] : source.items)
      if (at >= from && at < log.end && item.fate == Item::Fate::kCommitted &&
          (!log.find(at) || log.find(at)->fate == Item::Fate::kAborted))
        missed[item.record.key] = at;
    for (const auto& [name, at] : missed) {
      const Offset held = log.newest(name);
      const bool has_value = held >= log.start && log.find(held)->record.value;
      if (held < at && (has_value || source.find(at)->record.value))
        return history_.at(
            violated(kNothingMissing, "a complete copy has {} for a key, and lacks {} at offset {}",
                     text_of(log.find(held)), text_of(source.find(at)), at.value),
            key, at);
    }
    return std::nullopt;
  };
  history_.fit({period.source_id, key.partition}, log.source_branch, {}, check);
}

// Call when the copy has reached the end of its source.
void MirrorJudge::check_lost_keys(const PartitionKey& key) {
  const Branch& log = history_.log(key);
  const Branch& source = history_.log(source_of(key));
  const Topic& topic = history_.topics[key.topic];
  if (!topic.was_compacted || topic.took_gap || log.source_branch != source.number) return;
  for (const auto& [at, item] : source.items)
    if (const Item* held = log.find(at); held != nullptr && held->record.value &&
                                         !held->is_same(item) && log.newest(held->record.key) == at)
      history_.blame(history_.at(
          violated(kSameRecords, "the copy goes on with {} for a key, which the source has lost",
                   text_of(held)),
          key, at));
}

bool MirrorJudge::may_wait(const PartitionKey& key) {
  const Branch& log = history_.log(key);
  const Branch& source = history_.log(source_of(key));
  if (source.number <= log.source_branch) return false;
  // A shorter log without the copy's epoch looks the same as that of a leader which is out of date.
  const bool lacks_epoch = !source.entries.empty() &&
                           source.entries.rbegin()->second.meta.term.value < log.state.source_epoch;
  return (lacks_epoch || log.start == log.end) && source.end < log.end &&
         history_.excuse("records that cannot be compared");
}

void MirrorJudge::check_stop(const PartitionKey& key) {
  using enum MirrorStop;
  Topic& topic = history_.topics[key.topic];
  const Branch& log = history_.log(key);
  const std::deque<Branch>& sources = history_.branches(source_of(key));
  const MirrorStop stop = log.state.stop;
  topic.was_outside = true;
  ++history_.reached["mirrored partitions stopped"];
  const bool holds_lost = std::ranges::any_of(sources, [&](const Branch& source) {
    const auto differs = [&](const auto& own) {
      const Item* there = source.find(own.first);
      return there != nullptr && !there->is_same(own.second);
    };
    return source.has_lost_marker() || (source.number > 0 && source.fork < log.end) ||
           std::ranges::any_of(log.items, differs);
  });
  // An unclean election may give up copied records and keep their offsets, in any kind of topic.
  const bool holds_given_up = std::ranges::any_of(log.items, [&](const auto& own) {
    const Item* there = sources.back().find(own.first);
    return there != nullptr && there->is_lost;
  });
  const auto starts_later = [&](const Branch& source) { return source.start > log.end; };
  // A source that was promoted with an accepted gap may have values that this log has deleted.
  const bool has_revived = topic.was_compacted && history_.topics[source_of(key).topic].took_gap;
  const bool is_true =
      (stop == kOtherCluster && has_misdirected) ||
      (stop == kDiverged && (holds_lost || has_revived)) ||
      ((stop == kTopicDeleted || stop == kTopicRecreated) &&
       history_.topics[source_of(key).topic].was_gone) ||
      (stop == kTopicDeleted && history_.topics[source_of(key).topic].has_shrunk) ||
      (stop == kMissedTombstones && topic.was_compacted && (tombstones_expire || holds_lost)) ||
      (stop == kMissedTombstones && holds_given_up) ||
      (stop == kMissedRecords && sources.size() > 1 && log.start == log.end) ||
      (stop == kMissedRecords &&
       (period_of(key).has_own_retention || (topic.keeps_jobs && topic.was_compacted)) &&
       std::ranges::any_of(sources, starts_later));
  if (!is_true)
    history_.blame(history_.at(
        violated(history_.names.stuck, "it stops for a false reason: {}", log.state.stop_text),
        key));
}

void MirrorJudge::check_rescued(const Topic& topic) {
  const auto holds = [this](const Topic* copy, int32_t p, Offset at, const Item& item) {
    const Item* there = copy == nullptr ? nullptr : history_.log({copy->id, p}).find(at);
    return there != nullptr && there->is_same(item) &&
           (there->fate == item.fate || at < history_.log({copy->id, p}).start);
  };
  const Topic* promoted = history_.find(other(topic.site), topic.name);
  const Topic* rescued = history_.find(other(topic.site), kRescued + topic.name);
  for (int32_t p = 0; p < topic.partitions; ++p) {
    const PartitionKey key{topic.id, p};
    for (const auto& [at, item] : history_.log(key).items)
      if (item.fate == Item::Fate::kCommitted && !holds(promoted, p, at, item) &&
          !holds(rescued, p, at, item) && !history_.may_lack(key, history_.log(key), at))
        history_.blame(history_.at(
            violated(kNothingMissing, "{} at offset {} was neither mirrored nor rescued",
                     text_of(&item), at.value),
            key, at));
  }
}

}  // namespace taffrail::sim::sites
