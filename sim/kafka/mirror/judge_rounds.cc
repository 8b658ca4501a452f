// The oracles about what rounds copy: topics, offsets, rules and schemas.
#include <algorithm>

#include "sim/kafka/mirror/judge.h"

namespace taffrail::sim::sites {

void MirrorJudge::see_topic(Topic& topic, const TopicMirror& before, const ClusterImage& image) {
  const TopicMirror& mirror = topic.mirror;
  if (mirror.origin() != CopyOrigin::kMirror || mirror == before) return;
  topic.was_outside |= mirror.is_paused;
  topic.took_gap |= mirror.gap_accepted > 0;
  if (mirror.since != before.since) topic.first_round = Instant::never();
  if (mirror.is_promoting && !before.is_promoting) take_view(topic, image);
  if (!topic.follows() && before.role == MirrorRole::kFollowing && !mirror.was_forced)
    check_promoted(topic, image);
}

// The operators change rules only at the primary, and remove none that is named "kept".
void MirrorJudge::see_metadata(Site site, const ClusterImage& image) {
  const Rules rules = image.rules().matching({});
  auto& states = rules_[site];
  if (states.empty() ? rules.empty() : states.back().second == rules) return;
  const MirrorRecord* mirror = image.find_mirror(name_of(other(site)));
  if (mirror != nullptr && mirror->spec.copies_access && !mirror->was_promoted) {
    ++history_.reached["rules mirrored"];
    const auto is_same = [&](const auto& state) { return state.second == rules; };
    if (!rules.empty() && std::ranges::none_of(rules_[other(site)], is_same))
      history_.blame(violated("I-F6 rules and schemas",
                              "{} has a set of {} rules that {} never had", name_of(site),
                              rules.size(), name_of(other(site))));
  }
  // A rejoin removes the rules that never reached the new primary.
  const auto has_stayed_behind = [&](const security::Rule& rule) {
    const auto& theirs = rules_[other(site)];
    return has_forced && (theirs.empty() || std::ranges::count(theirs.back().second, rule) == 0);
  };
  for (const security::Rule& rule : states.empty() ? Rules() : states.back().second)
    if (rule.name == "kept" && !image.rules().contains(rule) && !has_stayed_behind(rule) &&
        std::ranges::count(lost_rules_, rule) == 0)
      history_.blame(violated("I-F6 rules and schemas", "{} has lost the rule \"{}\"",
                              name_of(site), rule.text()));
  states.emplace_back(history_.metadata_seen[site], rules);
}

void MirrorJudge::see_rewind(Site site) {
  Rules kept;
  for (auto& [index, rules] : rules_[site]) {
    if (index <= history_.metadata_seen[site]) {
      kept = rules;
      continue;
    }
    index = LogIndex(INT64_MAX);  // No later copy of the disks holds it.
    for (const security::Rule& rule : rules)
      if (std::ranges::count(kept, rule) == 0) lost_rules_.push_back(rule);
  }
}

bool MirrorJudge::has_lost_schema(Site site, const std::string& text) {
  const auto holds = [quoted = fmt::format("\"{}\"", text)](const Branch& branch) {
    return std::ranges::any_of(branch.items, [&](const auto& one) {
      return one.second.record.value.value_or("").contains(quoted);
    });
  };
  return std::ranges::any_of(history_.topics, [&](const auto& one) {
    if (one.second.site != site || one.second.name != kSchemas) return false;
    const std::deque<Branch>& branches = history_.branches({one.first, 0});
    return std::ranges::any_of(branches, holds) && !holds(branches.back());
  });
}

void MirrorJudge::see_schema(Site site, int32_t id, const std::string& text) {
  auto& [first_site, first] = schemas_.try_emplace(id, site, text).first->second;
  if (first != text && !has_lost_schema(first_site, first) && !has_lost_schema(site, text))
    history_.blame(
        violated("I-F6 rules and schemas", "the id {} was given to {} and to {}", id, first, text)
            .about(subject::topic(kSchemas)));
  schemas_[id] = {site, text};
}

void MirrorJudge::see_offset(Topic& topic, size_t commit) {
  if (topic.name != kOrders || topic.mirror.origin() != CopyOrigin::kMirror) return;
  if (history_.commits[commit].site != topic.site)
    return check_copied_commit(topic, history_.commits[commit]);
  const std::vector<Stored>& at_source = history_.topics[topic.mirror.source_id].stored;
  if (topic.follows() && std::ranges::count(at_source, commit, &Stored::commit) == 0)
    topic.moved_in = topic.mirror.since;
}

// The site may be promoted at any moment, and the pipeline then goes on from this offset.
void MirrorJudge::check_copied_commit(const Topic& topic, const Commit& commit) {
  ++history_.reached["offsets mirrored"];
  for (const size_t index : commits_in(topic))
    if (const Commit& local = history_.commits[index];
        local.site == topic.site && local.is_acknowledged() && local.since == topic.mirror.since)
      history_.blame(violated("I-F5 offsets",
                              "the source's offset {} replaces {}, which was committed at {}",
                              commit.offset.value, local.offset.value, name_of(topic.site))
                         .about(subject::group(kGroup)));
  for (const std::string& value : commit.outputs) {
    const Place* place = history_.place_of(value);
    const Item* original = place == nullptr ? nullptr : history_.log(place->key).find(*place);
    if (original == nullptr) continue;
    const Topic* copy = history_.find(topic.site, history_.topics[place->key.topic].name);
    // A topic that stays sealed after a rejoin is outside rounds too.
    if (copy == nullptr || copy->mirror.source_id != place->key.topic ||
        copy->mirror.role == MirrorRole::kSealed)
      continue;
    if (copy != &topic && (copy->was_outside || copy->first_round > commit.at)) continue;
    const PartitionKey key{copy->id, place->key.partition};
    const Branch& log = history_.log(key);
    const Item* output = place->offset < log.start ? nullptr : log.find(place->offset);
    const Item::Fate fate = output == nullptr ? Item::Fate::kCommitted : output->fate;
    if (place->offset < log.end && fate != Item::Fate::kOpen &&
        !(commit.is_atomic && fate == Item::Fate::kAborted))
      continue;
    if (original->is_broken && history_.excuse("a broken transaction")) continue;
    history_.blame(history_.at(
        violated("I-F5 offsets",
                 "the group's offset {} is copied before its output at offset {} is committed",
                 commit.offset.value, place->offset.value)
            .about(subject::group(kGroup)),
        key, place->offset));
  }
}

std::vector<size_t> MirrorJudge::commits_in(const Topic& topic) {
  std::vector<size_t> held;
  for (const Stored& one : topic.stored)
    if (const Item* item = history_.log(one.place.key).find(one.place);
        item != nullptr && item->fate != Item::Fate::kAborted)
      held.push_back(one.commit);
  return held;
}

std::optional<size_t> MirrorJudge::last_commit(const Topic& topic) {
  std::optional<size_t> last;
  for (const Stored& one : topic.stored) {
    const Commit& commit = history_.commits[one.commit];
    const Item* item = history_.log(one.place.key).find(one.place);
    if (item && !item->is_broken && commit.site == topic.site && commit.is_acknowledged())
      last = one.commit;
  }
  return last;
}

// Whether the copy has that commit of its source or a later one, or need not have it.
bool MirrorJudge::has_commit(const Topic& copy, std::optional<size_t> commit) {
  if (!commit || copy.name != kOrders || copy.moved_in == copy.mirror.since) return true;
  const std::vector<size_t> wanted = commits_in(history_.topics[copy.mirror.source_id]);
  const std::vector<size_t> held = commits_in(copy);
  return !held.empty() &&
         std::any_of(std::ranges::find(wanted, *commit), wanted.end(), [&](size_t later) {
           return history_.commits[later].offset == history_.commits[held.back()].offset;
         });
}

bool MirrorJudge::has_waiting_partition(Site site) {
  return std::ranges::any_of(history_.partitions(site), [&](const PartitionKey& key) {
    return history_.topics[key.topic].follows() &&
           history_.log(key).state.stop == MirrorStop::kNone && may_wait(key);
  });
}

std::string MirrorJudge::what_lags(const Topic& copy, bool may_stop) {
  const Topic& source = history_.topics[copy.mirror.source_id];
  std::set<int32_t> stopped;
  for (int32_t p = 0; p < copy.partitions; ++p) {
    const MirrorState& state = history_.log({copy.id, p}).state;
    if (state.stop == MirrorStop::kNone && !may_wait({copy.id, p})) continue;
    if (!may_stop) return "is stopped: " + state.stop_text;
    stopped.insert(p);
  }
  if (!source.exists) return stopped.empty() ? "follows a deleted topic" : "";
  if (stopped.empty() && copy.partitions > source.partitions) return "has a lost partition";
  // A stopped topic is outside rounds, and a partition that waits holds up those of all topics.
  const bool lacks_rounds = !stopped.empty() || has_waiting_partition(copy.site);
  for (int32_t p = 0; p < (stopped.empty() ? source : copy).partitions; ++p) {
    const Branch& log = history_.log({copy.id, p});
    const Branch& original = history_.log({source.id, p});
    if (stopped.contains(p)) continue;
    if (log.end != original.end)
      return fmt::format("has reached offset {} of {} in partition {}", log.end.value,
                         original.end.value, p);
    check_lost_keys({copy.id, p});
    if (lacks_rounds) continue;
    if (log.state.is_incomplete || log.state.round_end == kNoOffset) return "completes no round";
    if (!copy.mirror.has_own_retention && !copy.keeps_jobs && log.start < original.start)
      return "keeps records that the source has deleted";
    check_keys({copy.id, p}, copy.mirror);
  }
  if (lacks_rounds || has_commit(copy, last_commit(source))) return {};
  return "lacks the last committed offset";
}

std::string MirrorJudge::what_lags(Site site, bool may_stop) {
  for (const auto& [id, topic] : history_.topics) {
    if (!topic.exists || !is_of_programs(topic.name)) continue;
    std::string why;
    if (topic.site == site && topic.follows()) why = what_lags(topic, may_stop);
    if (const Topic* copy = history_.find(site, topic.name);
        topic.site != site && (copy == nullptr || !copy->follows()))
      why = "does not follow";
    if (!why.empty()) return fmt::format("{} at {} {}", topic.name, name_of(site), why);
  }
  return {};
}

}  // namespace taffrail::sim::sites
