// Offsets that the source has deleted. A group that was deleted there to read a topic again would
// skip records after a promotion if their copies stayed (I-F5).
#include <fmt/core.h>

#include <algorithm>

#include "api/internal_topics.h"
#include "api/routing/groups.h"
#include "group/mirror_mark.h"
#include "mirror/rounds/round.h"
#include "mirror/rounds/rounds.h"

namespace taffrail::mirror {
namespace {

MirrorReply older_offsets(BrokerContext& shard, const std::string& mirror_name, int64_t round) {
  const ClusterImage& image = shard.controller().image();
  MirrorReply reply;
  const auto add = [&](const std::string& name, bool is_queue, PartitionKey key,
                       group::MirrorMark mark) {
    const TopicRecord* topic = image.find_topic(key.topic);
    if (topic == nullptr || topic->mirror.mirror != mirror_name) return;
    if (mark.since == topic->mirror.since && (mark.round == 0 || mark.round >= round)) return;
    reply.offsets.push_back({name, is_queue, key, mark.since, kNoOffset});
  };
  const TopicRecord* home = image.find_topic(kOffsetsTopic);
  for (int32_t index = 0; home != nullptr && index < std::ssize(home->partitions); ++index) {
    const PartitionKey place{home->id, index};
    const group::Service* groups = shard.coordinators().find<group::Service>(place);
    if (groups == nullptr || groups->coordinator() == nullptr) continue;
    reply.partitions.push_back({.key = place});
    for (const auto& [name, stored] : groups->table().groups())
      for (const auto& [at, value] : stored.offsets)
        add(name, false, {value.topic_id, at.partition}, group::MirrorMark::in(value.unknown_tags));
    for (const auto& [name, stored] : groups->table().shares()) {
      const group::ShareQueues queues(stored.queues);
      for (const auto& [id, of] : queues.topics())
        for (const auto& [partition, order] : of.partitions)
          if (of.keeps(partition))
            add(name, true, {id, partition}, {of.mirror_since, of.mirror_round});
    }
  }
  return reply;
}

}  // namespace

Result<MirrorReply> list_older_offsets(Task& task, BrokerContext& broker,
                                       const MirrorRequest& request, Instant deadline) {
  const auto ask = [name = request.mirror, round = request.round](BrokerContext& there,
                                                                  auto reply) {
    reply(older_offsets(there, name, round));
  };
  MirrorReply all;
  for (uint32_t shard = 0; shard < broker.runtime().shard_count(); ++shard) {
    const auto asked = handlers::ask_shard<MirrorReply>(broker, ShardId(shard), ask);
    Result<MirrorReply> some = asked->take(task, deadline);
    if (!some) break;
    std::ranges::move(some->offsets, std::back_inserter(all.offsets));
    std::ranges::move(some->partitions, std::back_inserter(all.partitions));
  }
  return all;
}

namespace rounds {

std::optional<std::vector<MirrorOffset>> Round::ask_for_older_offsets(Task& task) {
  std::set<PartitionKey> awaited;
  std::set<BrokerId> brokers;
  const TopicRecord* home = image().find_topic(kOffsetsTopic);
  for (int32_t index = 0; home != nullptr && index < std::ssize(home->partitions); ++index) {
    const PartitionKey key{home->id, index};
    awaited.insert(key);
    const BrokerId leader = handlers::leader_of(broker_, key).first;
    for (const ReplicaId& replica : image().find_partition(key)->replicas)
      brokers.insert(leader != kNoBroker ? leader : replica.node);
  }
  const MirrorRequest request{
      .action = MirrorRequest::Action::kOlderOffsets,
      .mirror = mirror_.spec.name,
      .timeout_ms = static_cast<int32_t>((deadline_in(1_s) - runtime_.now()).ms()),
      .round = number_};
  std::vector<MirrorOffset> all;
  const Result<> ended = for_each_broker(
      task, runtime_, {brokers.begin(), brokers.end()}, [&](Task& child, BrokerId node) {
        MirrorReply reply = service_.ask(child, node, request);
        for (const MirrorPartition& answered : reply.partitions) awaited.erase(answered.key);
        std::ranges::move(reply.offsets, std::back_inserter(all));
      });
  if (!ended || !awaited.empty()) return std::nullopt;
  return all;
}

const Round::Copy* Round::find_if_lacking(const SourceGroups& groups,
                                          const MirrorOffset& held) const {
  const TopicRecord* topic = image().find_topic(held.key.topic);
  if (topic == nullptr || !concerns(topic->id)) return nullptr;
  const std::string& name = topic->mirror.source_topic;
  const auto found = copies_.find(name);
  if (found == copies_.end()) return nullptr;
  const Copy& copy = found->second;
  if (copy.topic.id != topic->id || !copy.owns_offsets || !copy.has_arrived) return nullptr;
  // A source that has lost a partition has not deleted its offsets. A topic's queues go together.
  const int64_t last = held.is_queue ? std::ssize(topic->partitions) - 1 : held.key.partition;
  if (last >= std::ssize(*copy.ends)) return nullptr;
  const auto source = groups.find(held.group);
  if (source == groups.end()) return &copy;
  const SourceGroup& there = source->second;
  const bool may_have = there.errors.contains("") || there.errors.contains(name) ||
                        there.offsets.contains({name, held.key.partition});
  return may_have ? nullptr : &copy;
}

// With auto.offset.reset=latest a wrong deletion skips records too. A list may omit a group without
// an error, so it only chooses the groups that are asked for by name.
Result<> Round::delete_offsets(Task& task) {
  if (mirror_.spec.groups.empty() || mirror_.is_finished || !has_all_groups_) return {};
  const Instant until = deadline_in(1_s);
  auto older = ask_for_older_offsets(task);
  while (!older && runtime_.now() < until && runtime_.sleep_for(task, 50_ms))
    older = ask_for_older_offsets(task);
  if (!older) return fail(Errc::kUnavailable, "a coordinator here has not responded");
  SourceGroups asked;
  std::map<std::string, TopicId> topics;
  std::erase_if(*older, [&](const MirrorOffset& held) {
    const Copy* copy = find_if_lacking(groups_, held);
    if (copy != nullptr && held.since == copy->topic.mirror.since) {
      asked[held.group].is_queue = held.is_queue;
      topics[copy->topic.mirror.source_topic] = copy->topic.mirror.source_id;
    }
    return copy == nullptr;
  });
  if (!asked.empty()) {
    TRY(reader_.begin(task, mirror_, limit_));
    TRY(reader_.read_by_name(task, asked, topics));
  }
  std::vector<MirrorOffset> gone;
  Names kept;
  for (const MirrorOffset& held : *older) {
    const Copy* copy = find_if_lacking(asked, held);
    if (copy == nullptr) continue;
    // Only copies go. The queues of a topic can only be dropped together.
    const TopicMirror& role = copy->topic.mirror;
    if (held.since == role.since && asked.contains(held.group) &&
        !(held.is_queue && asked.at(held.group).has_offsets_in(role.source_topic)))
      gone.push_back(held);
    else if (kept.insert(held.group).second)
      remarks_.push_back({Kind::kMovedGroup, held.group, -1,
                          fmt::format("Group {} has offsets here, as in topic {}, that the mirror "
                                      "does not find at the source. If they were deleted there, "
                                      "delete them here too, or the group skips records.",
                                      held.group, copy->topic.name)});
  }
  if (!gone.empty()) commit(task, std::move(gone));
  for (const auto& [name, group] : asked)
    for (const auto& [topic, error] : group.errors)
      if (topic.empty() || topics.contains(topic))
        return fail(error.code, fmt::format("group {}: {}", name, error.message));
  return {};
}

}  // namespace rounds
}  // namespace taffrail::mirror
