// The oracles about what rounds copy: topics, offsets, rules and schemas.
#include <algorithm>

#include "base/internal_topics.h"
#include "base/text/numbers.h"
#include "group/records.h"
#include "partition/topic_config.h"
#include "sim/kafka/mirror/judge.h"

namespace taffrail::sim::mirrors {

bool is_of_programs(std::string_view topic) {
  return !is_internal_topic(topic) && !topic.starts_with(kRescued) && !topic.starts_with(kTrial);
}

TopicHistory* Judge::find(Site site, std::string_view name) {
  for (auto& [id, topic] : topics_)
    if (topic.site == site && topic.name == name && !topic.is_deleted) return &topic;
  return nullptr;
}

void Judge::see_metadata(Site site, LogIndex index, const ClusterImage& image) {
  if (index <= metadata_seen_[site] || deeds.rewound == site) return;
  metadata_seen_[site] = index;
  for (auto& [id, topic] : topics_)
    if (topic.site == site) topic.is_deleted = image.find_topic(id) == nullptr;
  for (const auto& [id, record] : image.topics()) {
    TopicHistory& topic = topics_[id];
    topic.site = site;
    topic.id = id;
    topic.name = record.name;
    topic.partitions = static_cast<int32_t>(record.partitions.size());
    if (record.mirror != topic.mirror) see_role(topic, record.mirror);
    // A copy's own config is not trusted.
    const auto policy = record.configs.find("cleanup.policy");
    topic.was_compacted |= record.mirror.since > 0 ? topics_[record.mirror.source_id].was_compacted
                                                   : policy != record.configs.end() &&
                                                         policy->second.contains("compact");
    topic.keeps_jobs = record.configs.contains("taffrail.share.retain");
    const bool is_tiered = is_config_true(record.configs, "remote.storage.enable");
    if (std::exchange(topic.is_tiered, is_tiered) && !is_tiered)
      topic.was_untiered |= !topic.follows() || topic.mirror.has_own_retention;
  }
  see_rules(site, image);
}

void Judge::see_role(TopicHistory& topic, const TopicMirror& mirror) {
  const TopicMirror before = std::exchange(topic.mirror, mirror);
  if (mirror.since == 0) return;
  const TopicHistory& source = topics_[mirror.source_id];
  topic.was_outside |= mirror.is_paused;
  topic.took_gap |= mirror.gap_accepted > 0;
  if (mirror.since != before.since) topic.first_round = Instant::never();
  if (topic.follows()) topic.periods[mirror.since] = mirror;
  if (mirror.is_promoting && !before.is_promoting) {
    topic.owed = last_commit(source);
    for (int32_t p = 0; p < source.partitions; ++p)
      logs_[{topic.id, p}].owed = logs_[{source.id, p}].end;
  }
  if (topic.follows() || before.role != MirrorRole::kFollowing || mirror.was_forced) return;
  topic.planned[mirror.since] = deeds.seals;
  if (topic.partitions < source.partitions)
    blame(violated("I-F3 planned promotion", "{} is promoted with {} of {} partitions", topic.name,
                   topic.partitions, source.partitions)
              .about(subject::topic(topic.name)));
  if (!has_commit(topic, topic.owed))
    blame(violated("I-F3 planned promotion", "{} is promoted without the committed offset {}",
                   topic.name, commits[*topic.owed].offset.value)
              .about(subject::group(kGroup)));
}

// The operator changes rules only at the primary, and removes none that is named "kept".
void Judge::see_rules(Site site, const ClusterImage& image) {
  const std::vector<security::Rule> rules = image.rules().matching({});
  auto& states = rules_[site];
  if (states.empty() ? rules.empty() : states.back() == rules) return;
  const MirrorRecord* mirror = image.find_mirror(name_of(other(site)));
  if (mirror != nullptr && mirror->spec.copies_access && !mirror->was_promoted) {
    ++reached["rules mirrored"];
    if (std::ranges::count(rules_[other(site)], rules) == 0)
      blame(violated("I-F6 rules and schemas", "{} has a set of {} rules that {} never had",
                     name_of(site), rules.size(), name_of(other(site))));
  }
  if (!states.empty() && !deeds.rewound)
    for (const security::Rule& rule : states.back())
      if (rule.name == "kept" && !image.rules().contains(rule))
        blame(violated("I-F6 rules and schemas", "{} has lost the rule \"{}\"", name_of(site),
                       rule.text()));
  states.push_back(rules);
}

void Judge::see_schema(int32_t id, const std::string& text) {
  if (const std::string& first = schemas_.emplace(id, text).first->second; first != text)
    blame(violated("I-F6 rules and schemas", "the id {} was given to {} and to {}", id, first, text)
              .about(subject::topic(kSchemas)));
}

void Judge::see_offsets(Site site, const Entry& entry) {
  for (const auto& [at, item] : items_in(entry)) {
    if (item.fate == Item::Fate::kMarker || !item.record.key || !item.record.value) continue;
    const auto decoded = group::decode(as_bytes(*item.record.key), as_bytes(*item.record.value));
    if (!decoded || !*decoded) continue;
    const auto* record = std::get_if<group::OffsetRecord>(&**decoded);
    if (record == nullptr || !record->value || !topics_.contains(record->value->topic_id)) continue;
    TopicHistory& topic = topics_[record->value->topic_id];
    if (topic.name.starts_with(kTrial)) continue;
    const uint64_t index = parse_number<uint64_t>(record->value->metadata).value_or(UINT64_MAX);
    if (index >= commits.size() || record->value->offset > commits[index].offset)
      return blame(violated("I-F5 offsets", "{} stores the offset {}, which nobody has committed",
                            name_of(site), record->value->offset.value));
    if (commits[index].site != site)
      check_copied_commit(topic, commits[index]);
    else if (topic.follows() &&
             std::ranges::count(topics_[topic.mirror.source_id].stored, index) == 0)
      topic.moved_in = topic.mirror.since;
    topic.stored.push_back(index);
  }
}

// The site may be promoted at any moment, and the pipeline then goes on from this offset.
void Judge::check_copied_commit(const TopicHistory& topic, const Commit& commit) {
  ++reached["offsets mirrored"];
  for (const size_t index : topic.stored)
    if (const Commit& local = commits[index];
        local.site == topic.site && local.is_acknowledged && local.since == topic.mirror.since)
      blame(violated("I-F5 offsets",
                     "the source's offset {} replaces {}, which was committed at {}",
                     commit.offset.value, local.offset.value, name_of(topic.site))
                .about(subject::group(kGroup)));
  for (const std::string& value : commit.outputs) {
    const auto place = written_.find(value);
    if (place == written_.end()) continue;
    const auto& [source, offset] = place->second;
    const TopicHistory* copy = find(topic.site, topics_[source.topic].name);
    // A topic that stays sealed after a rejoin is outside rounds too.
    if (copy == nullptr || copy->mirror.source_id != source.topic ||
        copy->mirror.role == MirrorRole::kSealed)
      continue;
    if (copy != &topic && (copy->was_outside || copy->first_round > commit.at)) continue;
    const PartitionKey key{copy->id, source.partition};
    const LogHistory& log = logs_[key];
    const Item* output = offset < log.start ? nullptr : log.find(offset);
    const Item::Fate fate = output == nullptr ? Item::Fate::kCommitted : output->fate;
    if (offset >= log.end || fate == Item::Fate::kOpen ||
        (commit.is_atomic && fate == Item::Fate::kAborted))
      blame(violated("I-F5 offsets",
                     "the group's offset {} is copied before its output at offset {} is committed",
                     commit.offset.value, offset.value)
                .about(subject::group(kGroup)),
            &key, offset);
  }
}

std::optional<size_t> Judge::last_commit(const TopicHistory& topic) const {
  for (auto it = topic.stored.rbegin(); it != topic.stored.rend(); ++it)
    if (commits[*it].site == topic.site && commits[*it].is_acknowledged) return *it;
  return std::nullopt;
}

// Whether the copy has that commit of its source or a later one, or need not have it.
bool Judge::has_commit(const TopicHistory& copy, std::optional<size_t> commit) {
  if (!commit || copy.name != kOrders || copy.moved_in == copy.mirror.since) return true;
  const std::vector<size_t>& stored = topics_[copy.mirror.source_id].stored;
  return !copy.stored.empty() &&
         std::any_of(std::ranges::find(stored, *commit), stored.end(), [&](size_t later) {
           return commits[later].offset == commits[copy.stored.back()].offset;
         });
}

std::string Judge::what_lags(const TopicHistory& copy, bool may_stop) {
  const TopicHistory& source = topics_[copy.mirror.source_id];
  bool is_stopped = false;
  for (int32_t p = 0; p < copy.partitions; ++p) {
    const MirrorState& state = logs_[{copy.id, p}].state;
    if (state.stop == MirrorStop::kNone) continue;
    if (!may_stop) return "is stopped: " + state.stop_text;
    is_stopped = true;
  }
  if (source.is_deleted) return is_stopped ? "" : "follows a deleted topic";
  for (int32_t p = 0; p < (is_stopped ? copy : source).partitions; ++p) {
    const LogHistory& log = logs_[{copy.id, p}];
    const LogHistory& original = logs_[{source.id, p}];
    if (log.state.stop != MirrorStop::kNone) continue;
    const LogHistory& present = original.present();
    const Offset end = present.end;
    // A restored source that has not reached the copy's epoch again, and has compacted the copy's
    // last offset, gives no evidence either way. The partition waits, and says why.
    if (copy.was_compacted && deeds.rewound && !present.items.empty() &&
        present.items.rbegin()->second.term.value < log.state.source_epoch)
      continue;
    if (log.end < end)
      return fmt::format("has reached offset {} of {} in partition {}", log.end.value, end.value,
                         p);
    if (deeds.rewound && log.end > original.end) check_lost_keys({copy.id, p});
    // A stopped topic is outside rounds.
    if (is_stopped || deeds.rewound) continue;
    if (log.state.is_incomplete || log.state.round_end == kNoOffset) return "completes no round";
    if (!copy.mirror.has_own_retention && !copy.keeps_jobs && log.start < original.start)
      return "keeps records that the source has deleted";
    check_keys({copy.id, p});
  }
  if (is_stopped || deeds.rewound || has_commit(copy, last_commit(source))) return {};
  return "lacks the last committed offset";
}

std::string Judge::what_lags(Site site, bool may_stop) {
  for (const auto& [id, topic] : topics_) {
    if (topic.partitions == 0 || topic.is_deleted || !is_of_programs(topic.name)) continue;
    std::string why;
    if (topic.site == site && topic.follows()) why = what_lags(topic, may_stop);
    if (const TopicHistory* copy = find(site, topic.name);
        topic.site != site && (copy == nullptr || !copy->follows()))
      why = "does not follow";
    if (!why.empty()) return fmt::format("{} at {} {}", topic.name, name_of(site), why);
  }
  return {};
}

}  // namespace taffrail::sim::mirrors
