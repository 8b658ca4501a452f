// Answers kVerifyBackup.
#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "runtime/at_once.h"
#include "tier/cold/damage.h"
#include "tier/restore/steps.h"

namespace taffrail::tier::restore {
namespace {

constexpr size_t kVerifiedAtOnce = 16;

}  // namespace

TierFinding describe_gap(const std::string& topic, int32_t partition, const Gap& gap) {
  const std::string place = fmt::format("{}-{}", topic, partition);
  if (gap.from == gap.end)
    return {"table missing", place,
            fmt::format("{}; its objects are found by their names, so after an unclean election "
                        "they may hold records that the partition had lost",
                        gap.why),
            true};
  return {"records missing", place,
          fmt::format("offsets {} to {}{}: {}", gap.from.value, gap.end.value - 1,
                      topic == kOffsetsTopic ? ", so some groups get older positions or none" : "",
                      gap.why),
          true};
}

Result<> record_gap(Task& task, BrokerContext& broker, const TierPartition& of, const Gap& gap) {
  // The next backup gets another bundle in any case.
  if (broker.controller().image().find_partition(of.key) == nullptr ||
      gap.from >= of.unbundled_end())
    return {};
  return record_damage(task, broker,
                       gap.from < gap.end ? DamageItem{of.key, gap.from, gap.end}
                                          : DamageItem{of.key, of.newest.end - 1, of.newest.end});
}

Result<TierReply> Steps::rehearse(Task& task, const BackupReader& backup) {
  const std::vector<MirrorTopic> topics = TRY(plan_topics(backup));
  if (topics.empty() && !record_.topics.empty()) return lacks_topic();
  TierReply reply{.restores = {record_}};
  std::map<ConfigMap, std::string> refusals;
  std::set<TopicId> needed;
  for (const MirrorTopic& topic : topics) {
    needed.insert(topic.mirror.source_id);
    if (!refusals.contains(topic.configs)) {
      // The topic's own name may be taken.
      MirrorTopic trial = topic;
      trial.name = fmt::format("{:016x}", broker_.runtime().random().next());
      trial.partitions = 1;
      const Result<> valid = try_creation(task, {trial});
      if (!valid && valid.error().code != Errc::kInvalid) return std::unexpected(valid.error());
      refusals[topic.configs] = valid ? "" : valid.error().detail();
    }
    if (const std::string& why = refusals[topic.configs]; !why.empty())
      reply.findings.push_back({"topic refused", topic.name, why, true});
  }
  for (const security::Rule& rule : backup.manifest().access.rules)
    if (const auto why = security::why_invalid(rule))
      reply.findings.push_back({"rule refused", rule.text(), *why, true});
  for (const TierTopic& topic : backup.manifest().topics)
    if (needed.contains(topic.id) ||
        (topic.name == kOffsetsTopic && needed.insert(topic.id).second))
      reply.topics.push_back({topic.name, topic.id, topic.partitions, 0, topic.is_uploaded});
  for (const TierPartition& of : backup.manifest().partitions)
    if (needed.contains(of.key.topic) && backup.has(of.key) && of.start < of.end)
      reply.partitions.push_back({.key = of.key, .start = of.start, .end = of.end});
  return reply;
}

Result<TierReply> verify_partitions(Task& task, BrokerContext& broker, const BackupReader& backup,
                                    std::vector<TierPartition> places, Instant deadline) {
  Runtime& runtime = broker.runtime();
  const bool is_own = archive_name(broker.controller().image()) == backup.manifest().backup.archive;
  std::map<TopicId, std::string> names;
  for (const TierTopic& topic : backup.manifest().topics) names[topic.id] = topic.name;
  TierReply reply{.restores = {{}}};
  const Instant began = runtime.now();
  const auto has_time = [&] { return runtime.now() < began + (deadline - began) / 3; };
  Result<> outcome;
  bool has_advanced = false;
  const auto verify = [&](Task& reader, TierPartition& place) -> Result<> {
    std::vector<Gap> gaps;
    const Offset from = place.start;
    place.end = backup.entry(place.key).end;
    const Result<> read =
        backup.verify(reader, backup.entry(place.key), place.start, has_time, gaps);
    if (!read && !reader.cancelled()) outcome = read;
    has_advanced |= place.start > from;
    for (const Gap& gap : gaps) {
      reply.findings.push_back(describe_gap(names[place.key.topic], place.key.partition, gap));
      reply.restores.front().purged.push_back(text_of_gap(place.key, gap.from, gap.end));
    }
    if (is_own && backup.manifest().is_whole_in(backup.entry(place.key)))
      for (const Gap& gap : gaps) (void)record_gap(reader, broker, backup.entry(place.key), gap);
    return {};
  };
  // A read over a slow link must not keep the reply beyond the deadline.
  Event ended;
  Scope scope;
  runtime.spawn(scope, "tier/verify", [&](Task& all) {
    (void)for_each_at_once(all, runtime, "tier/verify", std::span(places), kVerifiedAtOnce, verify,
                           BegunWork::kIsCancelled);
    ended.set();
  });
  (void)ended.wait(task, began + (deadline - began) * 3 / 4);
  scope.cancel();
  scope.join(task);
  if (!has_advanced) TRY(outcome);
  reply.partitions = std::move(places);
  return reply;
}

}  // namespace taffrail::tier::restore
