// How copied offsets travel from a round to their coordinators, which decide by
// group/mirror_mark.h. The reply to kCommit names the groups that are to be sent again, and has a
// remark for each group that was refused.
#include <fmt/core.h>

#include <algorithm>

#include "api/routing/groups.h"
#include "api/tier/restoring.h"
#include "group/mirror_mark.h"
#include "mirror/rounds/round.h"
#include "mirror/rounds/rounds.h"
#include "runtime/limit.h"

namespace taffrail::mirror {
namespace {

bool has_queues_of_others(const ClusterImage& image, const group::Table& table,
                          const std::string& name, const std::string& mirror_name, int64_t round) {
  const auto found = table.shares().find(name);
  if (found == table.shares().end()) return false;
  const group::ShareQueues queues(found->second.queues);
  return std::ranges::any_of(queues.topics(), [&](const auto& one) {
    const TopicRecord* topic = image.find_topic(one.first);
    return topic != nullptr && one.second.keeps_any() &&
           (group::is_round_of_restore(round) ? !handlers::is_being_restored(topic)
                                              : topic->mirror.mirror != mirror_name);
  });
}

void check_queue_is_copy(BrokerContext& shard, const std::string& name,
                         const std::string& mirror_name, int64_t round, group::Callback reply) {
  group::Service* groups = handlers::find_groups(shard, name);
  if (groups == nullptr)
    return reply(group::OffsetsReply{protocol::ErrorCode::kNotCoordinator, {}});
  if (groups->coordinator() != nullptr &&
      has_queues_of_others(shard.controller().image(), groups->table(), name, mirror_name, round))
    return reply(group::OffsetsReply{group::kGroupHasMoved, {}});
  std::vector<group::QueueReset> question(1);
  question.front().mirror_round = round;
  groups->reset_queues(0, name, question, std::move(reply));
}

/// `offsets` are those of one group in one topic.
void store_copied_offsets(BrokerContext& shard, const std::vector<MirrorOffset>& offsets,
                          int64_t round, bool is_final, group::Callback reply) {
  using protocol::ErrorCode;
  constexpr int16_t kCommitVersion = 9;
  const MirrorOffset& first = offsets.front();
  group::Service* groups = handlers::find_groups(shard, first.group);
  const TopicRecord* topic = shard.controller().image().find_topic(first.key.topic);
  const auto is_known = [&](const MirrorOffset& one) {
    return handlers::has_partition(topic, one.key.partition);
  };
  if (groups == nullptr || !std::ranges::all_of(offsets, is_known))
    return reply(group::OffsetsReply{ErrorCode::kNotCoordinator, {}});
  if (first.is_queue) {
    if (!handlers::serves_share_groups(shard))
      return reply(group::OffsetsReply{ErrorCode::kUnsupportedVersion, {}});
    const group::Topic of{topic->id, topic->name, static_cast<int32_t>(topic->partitions.size())};
    std::vector<group::QueueReset> resets;
    for (const MirrorOffset& one : offsets)
      resets.push_back(
          {of, one.key.partition, one.offset, group::QueueReset::Mode::kReset, round, one.since});
    return groups->reset_queues(0, first.group, resets, std::move(reply));
  }
  group::CommitRequest commit;
  commit.group = first.group;
  commit.mirror_round = round;
  commit.is_final_round = is_final;
  for (const MirrorOffset& one : offsets) {
    group::CommitRequest::Item& item = commit.items.emplace_back();
    item.at = {topic->name, one.key.partition};
    item.mirror_since = one.since;
    item.value.topic_id = topic->id;
    item.value.offset = one.offset;
    // The source's epochs mean nothing here. With epoch 0, a consumer checks its position against
    // the cut, which matters if the restore is cancelled in favour of an older backup.
    item.value.leader_epoch = group::is_round_of_restore(round) ? 0 : -1;
    item.value.metadata = one.metadata;
  }
  groups->commit(kCommitVersion, commit, std::move(reply));
}

MirrorRemark remark_on_refused_copy(const std::string& name, protocol::ErrorCode code) {
  if (code == group::kGroupHasMoved)
    return {MirrorRemark::Kind::kMovedGroup, name, -1,
            fmt::format("Group {} is in use in this cluster, so it keeps its own offsets.", name)};
  const std::string_view why = code == protocol::ErrorCode::kGroupIdNotFound
                                   ? "a group of another type has its name"
                                   : protocol::error_name(code);
  return {MirrorRemark::Kind::kNotCopied, name, -1,
          fmt::format("This cluster has refused the offsets of group {}: {}.", name, why)};
}

}  // namespace

Result<MirrorReply> commit_offsets(Task& task, BrokerContext& broker, const MirrorRequest& request,
                                   Instant deadline) {
  using protocol::ErrorCode;
  // The reply must tell of the groups that have answered.
  deadline = deadline - Duration::from_ms(request.timeout_ms / 10);
  std::map<std::pair<std::string, TopicId>, std::vector<MirrorOffset>> calls;
  for (const MirrorOffset& one : request.offsets) calls[{one.group, one.key.topic}].push_back(one);
  std::vector<std::pair<std::string, handlers::Asked<group::Answer>>> asked;
  for (auto& [key, some] : calls) {
    auto ask = [offsets = std::move(some), mirror_name = request.mirror, round = request.round,
                action = request.action,
                is_final = request.is_final_round](BrokerContext& there, group::Callback reply) {
      if (action == MirrorRequest::Action::kCheckQueues)
        return check_queue_is_copy(there, offsets.front().group, mirror_name, round,
                                   std::move(reply));
      store_copied_offsets(there, offsets, round, is_final, std::move(reply));
    };
    const ShardId shard = handlers::shard_of_group(broker, key.first);
    asked.emplace_back(key.first,
                       handlers::ask_shard<group::Answer>(broker, shard, std::move(ask)));
  }
  std::set<std::pair<std::string, ErrorCode>> outcomes;
  for (const auto& [name, awaited] : asked) {
    const Result<group::Answer> answer = awaited->take(task, deadline);
    outcomes.emplace(name, answer ? group::error_in(*answer) : ErrorCode::kRequestTimedOut);
    if (!answer) continue;
    for (const ErrorCode code : std::get<group::OffsetsReply>(*answer).items)
      outcomes.emplace(name, code);
  }
  MirrorReply reply;
  for (const auto& [name, code] : outcomes) {
    if (code == ErrorCode::kNone) continue;
    if (protocol::is_retriable(code))
      reply.groups.push_back(name);
    else
      reply.remarks.push_back(remark_on_refused_copy(name, code));
  }
  return reply;
}

namespace rounds {

constexpr Duration kCommitTimeout = 5_s;

std::vector<MirrorOffset> Round::collect_offsets() {
  const auto matters = [&](const std::string& topic) {
    const auto copy = copies_.find(topic);
    return copy != copies_.end() && concerns(copy->second.topic.id);
  };
  std::vector<MirrorOffset> offsets;
  for (const auto& [name, source] : groups_) {
    if (source.has_members && std::ranges::any_of(source.topics, matters))
      group_remarks_.push_back({Kind::kActiveGroup, name, -1,
                                fmt::format("Group {} still has members at the source.", name)});
    for (const auto& [topic, error] : source.errors) {
      if (!topic.empty() && !matters(topic)) continue;
      has_all_offsets_ = false;
      if (client::kafka_code(error) == protocol::ErrorCode::kUnstableOffsetCommit)
        group_remarks_.push_back(
            {Kind::kOpenTransaction, name, -1,
             fmt::format("Group {} has offsets in an open transaction.", name)});
      else
        group_remarks_.push_back(unread(name, "The offsets of group " + name, error));
      break;
    }
    for (const auto& [at, committed] : source.offsets) {
      if (!matters(at.topic) || source.errors.contains("") || source.errors.contains(at.topic))
        continue;
      const Copy& copy = copies_.at(at.topic);
      const auto index = static_cast<size_t>(at.partition);
      if (!copy.has_arrived || !copy.owns_offsets || index >= copy.ends->size()) continue;
      // An offset beyond the end would skip records that are written here after a promotion.
      const Offset offset = std::min(committed.offset, (*copy.ends)[index]);
      offsets.push_back({name,
                         source.is_queue,
                         {copy.topic.id, at.partition},
                         copy.topic.mirror.since,
                         offset,
                         committed.metadata});
    }
  }
  return offsets;
}

OffsetSender Round::offset_sender() {
  return {.service = service_,
          .mirror = mirror_.spec.name,
          .round = number_,
          .is_final_round = is_final_ && std::ranges::count(group_remarks_, Kind::kActiveGroup,
                                                            &MirrorRemark::kind) == 0,
          .retries_until = deadline_in(kCommitTimeout),
          .deadline = limit_,
          .is_current = [this] { return is_current(); }};
}

Remarks Round::commit(Task& task, std::vector<MirrorOffset> offsets) {
  const Result<Mutex::Lock> alone = progress_.committing.lock(task, limit_);
  // All starts are sent again now and then, because a queue may have been deleted here.
  if (runtime_.now() >= progress_.queue_starts_expire) {
    progress_.queue_starts.clear();
    progress_.queue_starts_expire =
        runtime_.now() + drawn_limit(runtime_, "mirror.pieces", 600_s, 5_s);
  }
  if (!is_final_)
    std::erase_if(offsets, [&](const MirrorOffset& one) {
      // A deleted offset leaves no mark that would refuse an older round.
      const auto final_round = progress_.final_rounds.find(one.key.topic);
      if (final_round != progress_.final_rounds.end() && final_round->second > number_) return true;
      if (!one.is_queue || one.offset == kNoOffset) return false;
      const auto copied = progress_.queue_starts.find({one.group, one.key, one.since});
      return copied != progress_.queue_starts.end() && copied->second == one.offset;
    });
  SentOffsets sent;
  if (alone) {
    for (const MirrorOffset& one : offsets)
      if (one.is_queue) progress_.queue_starts.erase({one.group, one.key, one.since});
    sent = offset_sender().commit(task, std::move(offsets));
  } else {
    for (const MirrorOffset& one : offsets) sent.unanswered.insert(one.group);
  }
  // A coordinator also reports success to a round that a newer one has overtaken.
  if (static_cast<uint32_t>(number_) == progress_.rounds)
    for (const MirrorOffset& one : sent.stored)
      if (one.is_queue) progress_.queue_starts[{one.group, one.key, one.since}] = one.offset;
  const std::set<std::string>& failed = sent.unanswered;
  for (const std::string& name : failed)
    remarks_.push_back(
        {Kind::kNotCopied, name, -1,
         fmt::format("The coordinator of group {} has not stored its offsets.", name)});
  if (is_final_ && failed.empty() && !groups_error_)
    for (const auto& [name, copy] : copies_)
      if (copy.has_arrived && concerns(copy.topic.id))
        progress_.final_rounds[copy.topic.id] = number_;
  if (!failed.empty() || !is_whole_) has_all_offsets_ = false;
  return std::move(sent.refusals);
}

void Round::spare_local_queues(Task& task, std::vector<SetGroupConfigs>& changed) {
  SentOffsets found = offset_sender().find_local_queues(task, changed);
  if (!found.unanswered.empty()) has_all_offsets_ = false;
  for (const std::string& name : found.unanswered)
    found.refusals.push_back({Kind::kNotCopied, name});
  Names spared;
  for (MirrorRemark& remark : found.refusals) {
    const std::string& name = *spared.insert(remark.subject).first;
    remark.text = remark.kind == Kind::kMovedGroup
                      ? fmt::format(
                            "Queue {} is in use in this cluster or by another mirror, so it keeps "
                            "configs that differ from the source's.",
                            name)
                      : fmt::format("The configs of group {} wait for its coordinator.", name);
    sync_remarks_.push_back(std::move(remark));
  }
  std::erase_if(changed, [&](const SetGroupConfigs& one) { return spared.contains(one.group); });
}

}  // namespace rounds
}  // namespace taffrail::mirror
