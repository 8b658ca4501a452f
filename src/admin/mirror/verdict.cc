#include "admin/mirror/verdict.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin/mirror/site.h"
#include "base/text/strings.h"

namespace taffrail::admin {
namespace {

/// Those with that effect that are not accepted, as remarks whose subjects are their names.
std::vector<MirrorRemark> unaccepted(const std::vector<MirrorDifference>& differences,
                                     const Accepted& accepted, MirrorDifference::Effect effect) {
  std::vector<MirrorRemark> rest;
  for (const MirrorDifference& one : differences)
    if (one.effect == effect && !is_accepted(accepted, one))
      rest.push_back({.subject = one.name, .text = one.text});
  return rest;
}

}  // namespace

Result<> check_accepted(const Accepted& accepted) {
  for (const std::string& name : accepted)
    if (std::ranges::count(kDifferenceKinds, MirrorDifference{.name = name}.kind()) == 0)
      return fail(Errc::kInvalid,
                  fmt::format("--accept takes a name that `taffrail mirror diff` prints, such as "
                              "records:TOPIC or offsets:GROUP, and not \"{}\"",
                              name));
  return {};
}

bool is_accepted(const Accepted& accepted, const MirrorDifference& difference) {
  return std::ranges::any_of(accepted, [&](const std::string& name) {
    return !name.empty() && (name == difference.name || name == difference.kind());
  });
}

Result<> refuse_losses(const std::vector<MirrorDifference>& differences, const Accepted& accepted,
                       std::string_view what) {
  constexpr size_t kShownMax = 5;
  const auto losses = unaccepted(differences, accepted, MirrorDifference::Effect::kRefuses);
  if (losses.empty()) return {};
  std::set<std::string> names;
  for (size_t i = 0; i < std::min(losses.size(), kShownMax); ++i)
    if (!losses[i].subject.empty()) names.insert("--accept " + losses[i].subject);
  std::string text = fmt::format("{}. {}", what, text_of_remarks(losses, kShownMax));
  if (!names.empty()) text += ". To go on regardless, add " + joined(names, " ");
  return fail(Errc::kRefused, std::move(text));
}

std::string text_of_waits(const std::vector<MirrorDifference>& differences,
                          const Accepted& accepted) {
  return text_of_remarks(unaccepted(differences, accepted, MirrorDifference::Effect::kWaits), 3);
}

std::string Standstill::see(const MirrorReply& comparison, const MirroredTopics& topics,
                            Instant began, Instant ended) {
  std::map<PartitionKey, Offset> ends;
  for (const MirrorPartition& p : comparison.partitions) ends[p.key] = p.source_end;
  std::map<std::string, Watched> now;
  for (const MirroredTopic& topic : topics)
    for (PartitionKey key{topic.id, 0}; !is_sealed_ && ends.contains(key); ++key.partition)
      now["topic " + topic.name].offsets[key] = ends.at(key);
  // The promotion waits for members by themselves, and they commit when they leave.
  with_members_.insert(comparison.groups.begin(), comparison.groups.end());
  std::set<std::string> unfinished;
  for (const MirrorOffset& one : comparison.offsets) {
    if (is_accepted(accepted_, {.name = "offsets:" + one.group})) continue;
    const std::string name = "group " + one.group;
    now[name].offsets[one.key] = one.offset;
    if (!with_members_.contains(one.group) && one.offset < ends[one.key]) unfinished.insert(name);
  }
  has_unfinished_group_ = !unfinished.empty();
  std::vector<std::string> moving;
  bool is_too_early = false;
  for (auto& [name, watched] : now) {
    const auto before = watched_.find(name);
    if (before != watched_.end() && before->second.offsets == watched.offsets)
      watched = before->second;
    else if (has_seen_ || !is_sealed_)
      watched = {watched.offsets, ended, has_seen_};
    if (!watched.moved || began - *watched.moved >= time_) continue;
    if (is_sealed_ && !unfinished.contains(name)) continue;
    is_too_early = true;
    if (watched.was_seen_moving) moving.push_back(name);
  }
  watched_ = std::move(now);
  has_seen_ = true;
  if (!is_too_early) return "";
  return fmt::format("the source must take no record and no new offset for {} s{}{}",
                     time_.ms() / 1000,
                     moving.empty() ? "" : ", but these still do: ", joined_up_to(5, moving));
}

}  // namespace taffrail::admin
