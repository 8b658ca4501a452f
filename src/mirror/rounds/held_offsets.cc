// The offsets that this cluster holds, and the removal of those that the source has deleted. A
// group that was deleted there to read a topic again would skip records after a promotion if their
// copies stayed (I-F5).
#include <fmt/core.h>

#include <algorithm>

#include "api/internal_topics.h"
#include "api/routing/groups.h"
#include "controller/configs/features.h"
#include "group/mirror_mark.h"
#include "mirror/rounds/round.h"
#include "mirror/rounds/rounds.h"

namespace taffrail::mirror {
namespace {

MirrorReply held_offsets(BrokerContext& shard, const std::string& mirror_name) {
  const ClusterImage& image = shard.controller().image();
  MirrorReply reply;
  const auto add = [&](const std::string& name, bool is_queue, PartitionKey key, Offset offset,
                       group::MirrorMark mark) {
    const TopicRecord* topic = image.find_topic(key.topic);
    if (topic != nullptr && topic->mirror.mirror == mirror_name)
      reply.held.push_back({{name, is_queue, key, mark.since, offset}, mark.round, mark.replaced});
  };
  const TopicRecord* home = image.find_topic(kOffsetsTopic);
  for (int32_t index = 0; home != nullptr && index < std::ssize(home->partitions); ++index) {
    const PartitionKey place{home->id, index};
    const group::Service* groups = shard.coordinators().find<group::Service>(place);
    if (groups == nullptr || groups->coordinator() == nullptr) continue;
    reply.partitions.push_back({.key = place});
    for (const auto& [name, stored] : groups->table().groups())
      for (const auto& [at, value] : stored.offsets)
        add(name, false, {value.topic_id, at.partition}, value.offset,
            group::MirrorMark::in(value.unknown_tags));
    for (const auto& [name, stored] : groups->table().shares()) {
      const group::ShareQueues queues(stored.queues);
      for (const auto& [id, of] : queues.topics())
        for (const auto& [partition, order] : of.partitions)
          if (of.keeps(partition))
            add(name, true, {id, partition}, kNoOffset, {of.mirror_since, of.mirror_round});
    }
  }
  return reply;
}

bool is_used_here(const ClusterImage& image, const HeldOffset& held) {
  const TopicRecord* topic = image.find_topic(held.key.topic);
  return topic != nullptr && topic->mirror.follows_since(held.since) && held.round == 0;
}

// Only the partitions know where a queue starts.
void add_starts_of_used_queues(Task& task, BrokerContext& broker, std::vector<HeldOffset>& all,
                               Instant deadline) {
  std::map<std::string, std::map<PartitionKey, HeldOffset*>> used;
  for (HeldOffset& held : all)
    if (held.is_queue && is_used_here(broker.controller().image(), held))
      used[held.group][held.key] = &held;
  std::vector<handlers::Asked<group::Answer>> asked;
  for (const auto& [name, queues] : used)
    asked.push_back(handlers::ask_shard<group::Answer>(
        broker, handlers::shard_of_group(broker, name),
        [name](BrokerContext& there, group::Callback reply) {
          group::Service* groups = handlers::find_groups(there, name);
          if (groups == nullptr)
            return reply(group::QueuesReply{protocol::ErrorCode::kNotCoordinator, {}});
          groups->describe_queues(0, name, std::nullopt, false, std::move(reply));
        }));
  for (size_t i = 0; auto& [name, queues] : used) {
    const Result<group::Answer> answer = asked[i++]->take(task, deadline);
    const auto* reply = answer ? std::get_if<group::QueuesReply>(&*answer) : nullptr;
    if (reply == nullptr) continue;
    for (const group::QueuesReply::Item& item : reply->items)
      if (item.is_open && item.report.error_code == protocol::ErrorCode::kNone &&
          queues.contains(item.key))
        queues.at(item.key)->offset = item.report.start_offset;
  }
}

}  // namespace

Result<MirrorReply> list_held_offsets(Task& task, BrokerContext& broker,
                                      const MirrorRequest& request, Instant deadline) {
  const auto ask = [name = request.mirror](BrokerContext& there, auto reply) {
    reply(held_offsets(there, name));
  };
  MirrorReply all;
  for (uint32_t shard = 0; shard < broker.runtime().shard_count(); ++shard) {
    const auto asked = handlers::ask_shard<MirrorReply>(broker, ShardId(shard), ask);
    Result<MirrorReply> some = asked->take(task, deadline);
    if (!some) break;
    std::ranges::move(some->held, std::back_inserter(all.held));
    std::ranges::move(some->partitions, std::back_inserter(all.partitions));
  }
  if (request.action == MirrorRequest::Action::kHeldOffsets) {
    add_starts_of_used_queues(task, broker, all.held,
                              deadline - Duration::from_ms(request.timeout_ms / 4));
    return all;
  }
  for (HeldOffset& held : std::exchange(all.held, {})) {
    held.offset = kNoOffset;
    if (!is_used_here(broker.controller().image(), held) && held.round < request.round)
      all.offsets.push_back(held);
  }
  return all;
}

namespace rounds {

std::optional<std::vector<HeldOffset>> Round::ask_for_held_offsets(Task& task) {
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
      .action = MirrorRequest::Action::kHeldOffsets,
      .mirror = mirror_.spec.name,
      .timeout_ms = static_cast<int32_t>((deadline_in(1_s) - runtime_.now()).ms())};
  std::vector<HeldOffset> all;
  const Result<> ended = for_each_broker(
      task, runtime_, {brokers.begin(), brokers.end()}, [&](Task& child, BrokerId node) {
        MirrorReply reply = service_.ask(child, node, request);
        if (reply.error != protocol::ErrorCode::kNone &&
            feature_level(image(), kFormatVersion) < kDeliveryFormatLevel) {
          MirrorRequest older = request;
          older.action = MirrorRequest::Action::kOlderOffsets;
          older.round = number_;
          reply = service_.ask(child, node, older);
          for (const MirrorOffset& one : reply.offsets) reply.held.push_back({one, 1});
        }
        for (const MirrorPartition& answered : reply.partitions) awaited.erase(answered.key);
        std::ranges::move(reply.held, std::back_inserter(all));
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
  if (!has_groups()) return {};
  const Instant until = deadline_in(1_s);
  held_ = ask_for_held_offsets(task);
  while (!held_ && runtime_.now() < until && runtime_.sleep_for(task, 50_ms))
    held_ = ask_for_held_offsets(task);
  if (!held_) return fail(Errc::kUnavailable, "a coordinator here has not responded");
  if (groups_error_) return {};
  SourceGroups asked;
  std::map<std::string, TopicId> topics;
  std::vector<MirrorOffset> gone;
  for (const HeldOffset& held : *held_) {
    const Copy* copy = find_if_lacking(groups_, held);
    // Only the copies of earlier rounds go.
    if (copy == nullptr || held.since != copy->topic.mirror.since || held.round == 0 ||
        held.round >= number_)
      continue;
    asked[held.group].is_queue = held.is_queue;
    topics[copy->topic.mirror.source_topic] = copy->topic.mirror.source_id;
    gone.emplace_back(held).offset = kNoOffset;
  }
  if (asked.empty()) return {};
  TRY(reader_.begin(task, mirror_, limit_));
  TRY(reader_.read_by_name(task, asked, topics));
  // The queues of a topic can only be dropped together.
  std::erase_if(gone, [&](const MirrorOffset& held) {
    const Copy* copy = find_if_lacking(asked, held);
    return copy == nullptr || !asked.contains(held.group) ||
           (held.is_queue && asked.at(held.group).has_offsets_in(copy->topic.mirror.source_topic));
  });
  if (!gone.empty()) {
    for (MirrorRemark& refusal : commit(task, std::move(gone)))
      if (std::ranges::count(progress_.refusals, refusal.subject, &MirrorRemark::subject) == 0)
        progress_.refusals.push_back(std::move(refusal));
    held_ = ask_for_held_offsets(task);
  }
  for (const auto& [name, group] : asked)
    for (const auto& [topic, error] : group.errors)
      if (topic.empty() || topics.contains(topic))
        return fail(error.code, fmt::format("group {}: {}", name, error.message));
  return {};
}

}  // namespace rounds
}  // namespace taffrail::mirror
