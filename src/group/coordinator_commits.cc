// Which commits of offsets the coordinator takes, and what it knows of those that transactions have
// staged.
#include "group/coordinator.h"
#include "group/mirror_mark.h"

namespace taffrail::group {

using protocol::ErrorCode;

namespace {

/// The first version of OffsetCommit that knows consumer groups and their errors.
constexpr int16_t kCommitOfConsumerGroups = 9;

}  // namespace

ErrorCode Coordinator::check_committer(Instant now, int16_t version, const CommitRequest& request) {
  Live* live = find(request.group);
  if (live == nullptr) {
    if (request.generation < 0) return ErrorCode::kNone;
    return version >= kCommitOfConsumerGroups ? ErrorCode::kGroupIdNotFound
                                              : ErrorCode::kIllegalGeneration;
  }
  if (live->is_classic())
    return live->classic->check_commit(now, request.generation, request.member, request.instance);
  std::vector<TopicPartition> of;
  for (const CommitRequest::Item& item : request.items) of.push_back(item.at);
  if (live->streams() != nullptr)
    return live->streams()->check_commit(version, request.generation, request.member, of,
                                         request.transaction.has_value());
  return live->consumer->check_commit(version, request.generation, request.member, of);
}

ErrorCode Coordinator::check_transactional_committer(const Call& call,
                                                     const CommitRequest& request) {
  // Producers from before KIP-447 name no member. Their transactional id fences them.
  if (request.generation < 0 && request.member.empty() && !request.instance)
    return ErrorCode::kNone;
  const ErrorCode error = check_committer(call.now, kCommitOfConsumerGroups, request);
  // A producer cannot rejoin, and the next owner of the partition waits for stable offsets.
  if (error == ErrorCode::kRebalanceInProgress) return ErrorCode::kNone;
  const bool is_new = error == ErrorCode::kGroupIdNotFound || error == ErrorCode::kStaleMemberEpoch;
  return is_new && call.version < 6 ? ErrorCode::kIllegalGeneration : error;
}

std::optional<ErrorCode> Coordinator::judge_copy(const CommitRequest& request,
                                                 const CommitRequest::Item& item,
                                                 const Live* live) const {
  const MirrorMark copy{item.mirror_since, request.mirror_round};
  const protocol::OffsetCommitValue* old =
      live == nullptr ? nullptr : find_offset(request.group, *live, item.at);
  const MirrorMark stored = old == nullptr ? MirrorMark{} : MirrorMark::in(old->unknown_tags);
  if (const auto verdict = copy.judge(topics_.following(item.value.topic_id), stored))
    return verdict;
  // A copy would drop the offset that a local transaction has staged.
  if (live != nullptr && is_staged(request.group, *live, item.at)) return kGroupHasMoved;
  const bool is_unchanged = old != nullptr && stored.since == copy.since &&
                            stored.term() == copy.term() && old->topic_id == item.value.topic_id &&
                            old->offset == item.value.offset &&
                            old->metadata == item.value.metadata;
  if (is_unchanged && !request.is_final_round) return ErrorCode::kNone;
  return std::nullopt;
}

// A classic group is also written if the log has refused an earlier eviction.
std::vector<Effects> Coordinator::evict_all(Instant now, WallTime wall) {
  std::vector<Effects> all;
  for (auto& [id, live] : groups_) {
    if (live.members() == 0 && !is_unwritten(id, live)) continue;
    Effects& out = all.emplace_back();
    out.group = id;
    if (live.consumers() != nullptr)
      live.consumer->evict_all(wall, out);
    else if (live.streams() != nullptr)
      live.streams()->evict_all(wall, out);
    else
      live.classic->evict_all(now, wall, out);
    schedule(id, live);
  }
  return all;
}

bool Coordinator::is_staged(const std::string& group, const Live& live,
                            const TopicPartition& at) const {
  const StoredGroup* stored = table_.find(group);
  return live.staged.contains(at) || (stored != nullptr && stored->staged.contains(at));
}

std::map<TopicPartition, protocol::OffsetCommitValue> Coordinator::offsets_and_staged(
    const std::string& group, const Live& live) const {
  auto all = offsets(group, live);
  for (const auto& [at, pending] : live.staged) all.emplace(at, *pending.value);
  if (const StoredGroup* stored = table_.find(group))
    for (const auto& [at, staged] : stored->staged) all.emplace(at, staged.back().value);
  return all;
}

}  // namespace taffrail::group
