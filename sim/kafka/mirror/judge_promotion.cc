// The oracle of a planned promotion (I-F3): clients see afterwards all that they saw at the source
// when it began, except for what the operator has accepted by name.
#include <algorithm>

#include "admin/mirror/verdict.h"
#include "controller/image/rewinds.h"
#include "sim/kafka/mirror/judge.h"

namespace taffrail::sim::sites {
namespace {

constexpr std::string_view kPlannedPromotion = "I-F3 planned promotion";

bool may_keep_deleted(const Topic& copy, const ClusterImage& image) {
  return copy.mirror.has_own_retention || copy.keeps_jobs || withholds_deletion(image) ||
         is_config_true(image.find_topic(copy.id)->configs, kRetentionPausedConfig);
}

}  // namespace

void MirrorJudge::take_view(const Topic& copy, const ClusterImage& image) {
  const Topic& source = history_.topics[copy.mirror.source_id];
  View& view =
      views_[copy.id] = {.commit = last_commit(source),
                         .first_rules = std::max<size_t>(rules_[source.site].size(), 1) - 1,
                         .losses = history_.losses,
                         .may_keep_deleted = may_keep_deleted(copy, image)};
  for (int32_t p = 0; p < source.partitions; ++p)
    view.bounds.emplace_back(history_.log({source.id, p}).start, history_.log({source.id, p}).end);
  for (const auto& [id, topic] : history_.topics)
    if (topic.site == source.site && topic.is_writable() && is_of_programs(topic.name))
      view.topics.push_back(id);
}

bool MirrorJudge::is_accepted(const Topic& copy, const std::string& name) {
  return admin::is_accepted(accepted[copy.mirror.mirror], {.name = name});
}

void MirrorJudge::check_promoted(Topic& copy, const ClusterImage& image) {
  View& view = views_[copy.id];
  view.may_keep_deleted |= may_keep_deleted(copy, image);
  const Topic& source = history_.topics[copy.mirror.source_id];
  const bool is_sealed = copy.planned[copy.mirror.since] = seals[copy.mirror.mirror];
  const auto object = [&](const std::string& what, const auto& about) {
    history_.blame(violated(kPlannedPromotion, "{} is promoted {}", copy.name, what).about(about));
  };
  if (const auto owed = is_sealed ? source.partitions : std::ssize(view.bounds);
      copy.partitions < owed)
    object(fmt::format("with {} of {} partitions", copy.partitions, owed),
           subject::topic(copy.name));
  if (!keeps_position(copy, view.commit))
    object(
        fmt::format("without the committed offset {}", history_.commits[*view.commit].offset.value),
        subject::group(kGroup));
  // The main mirror is meant to copy all topics of the programs, and their rules.
  if (copy.name != kOrders || view.losses != history_.losses) return;
  for (const TopicId& id : view.topics) {
    const Topic& owed = history_.topics[id];
    const TopicRecord* there = image.find_topic(std::string_view(owed.name));
    if (owed.exists && !owed.is_doomed && (there == nullptr || there->mirror.source_id != id) &&
        !had_copy(id) && !is_accepted(copy, "records:" + owed.name))
      object("without " + owed.name, subject::topic(owed.name));
  }
  const auto& states = rules_[source.site];
  const auto is_same = [rules = image.rules().matching({})](const auto& state) {
    return state.second == rules;
  };
  if (view.first_rules < states.size() && !is_accepted(copy, "rights") &&
      std::none_of(states.begin() + static_cast<ptrdiff_t>(view.first_rules), states.end(),
                   is_same))
    object("with other rules than its source has", subject::topic(copy.name));
}

// An operator may delete a copy at any time.
bool MirrorJudge::had_copy(const TopicId& source) const {
  return std::ranges::any_of(history_.topics, [&](const auto& one) {
    return one.second.mirror.source_id == source && one.second.is_doomed;
  });
}

// A group that has committed at the copy keeps that offset. It has moved properly if it had the
// source's offset there at some time.
bool MirrorJudge::keeps_position(const Topic& copy, std::optional<size_t> commit) {
  if (!commit || copy.name != kOrders || is_accepted(copy, fmt::format("offsets:{}", kGroup)))
    return true;
  if (copy.moved_in != copy.mirror.since) return has_commit(copy, commit);
  const std::vector<size_t> wanted = commits_in(history_.topics[copy.mirror.source_id]);
  const Branch& log = history_.log({copy.mirror.source_id, 0});
  const auto position = [&](size_t index) {
    return std::clamp(history_.commits[index].offset, std::min(log.start, log.end), log.end);
  };
  return std::any_of(std::ranges::find(wanted, *commit), wanted.end(), [&](size_t later) {
    return std::ranges::any_of(
        copy.stored, [&](const Stored& held) { return position(held.commit) == position(later); });
  });
}

// A partition ends its following after the metadata has promoted its topic.
void MirrorJudge::check_promoted_bounds(const PartitionKey& key, const Branch& source,
                                        bool is_sealed) {
  const Branch& log = history_.log(key);
  const View& view = views_[key.topic];
  const auto index = static_cast<size_t>(key.partition);
  const auto [start, end] = index < view.bounds.size() ? view.bounds[index] : View::Bounds();
  // The source may have lost its end since the promotion began.
  if (const Offset owed = is_sealed ? source.end : std::min(end, source.end); log.end < owed)
    history_.blame(
        history_.at(violated(kPlannedPromotion,
                             "the copy is promoted at offset {}, but the source had reached {}",
                             log.end.value, owed.value),
                    key, log.end));
  if (log.start < std::min({start, source.start, log.end}) && !view.may_keep_deleted &&
      view.losses == history_.losses)
    history_.blame(
        history_.at(violated(kPlannedPromotion,
                             "the copy is promoted from offset {}, but the source began at {}",
                             log.start.value, start.value),
                    key, log.start));
}

}  // namespace taffrail::sim::sites
