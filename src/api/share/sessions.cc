#include "api/share/sessions.h"

#include <algorithm>
#include <iterator>

#include "protocol/messages/share_session.h"

namespace taffrail {
namespace {

using PartitionList = std::vector<PartitionKey>;

void sort_unique(PartitionList& list) {
  std::ranges::sort(list);
  list.erase(std::ranges::unique(list).begin(), list.end());
}

PartitionList united(const PartitionList& a, const PartitionList& b) {
  PartitionList out;
  std::ranges::set_union(a, b, std::back_inserter(out));
  return out;
}

PartitionList apart_from(const PartitionList& all, const PartitionList& some) {
  PartitionList out;
  std::ranges::set_difference(all, some, std::back_inserter(out));
  return out;
}

size_t beyond_own(size_t partitions) {
  return partitions - std::min(partitions, ShareSessions::kOwnPartitions);
}

}  // namespace

ShareSessions::Turn ShareSessions::begin(Step step) {
  using enum protocol::ErrorCode;
  sort_unique(step.added);
  sort_unique(step.forgotten);
  if (step.epoch == protocol::kOpenShareSession) return open(step);
  const auto found = sessions_.find(step.key);
  if (found == sessions_.end()) return {.refused = kShareSessionNotFound};
  if (step.epoch == protocol::kCloseShareSession) {
    Ended ended = erase(found);
    return {.owner = ended.owner, .partitions = std::move(ended.partitions)};
  }
  Session& session = found->second;
  if (step.epoch != session.next_epoch) return {.refused = kInvalidShareSessionEpoch};
  const PartitionList& had = *session.partitions;
  const auto has = [&](const PartitionKey& key) { return std::ranges::binary_search(had, key); };
  const bool changes =
      !std::ranges::all_of(step.added, has) || std::ranges::any_of(step.forgotten, has);
  if (changes && !set_partitions(session, apart_from(united(had, step.added), step.forgotten)))
    return {.refused = kShareSessionLimitReached};
  session.next_epoch = step.epoch == INT32_MAX ? 1 : step.epoch + 1;
  return turn_in(session, step);
}

// The owner's number makes sessions begin at different partitions.
ShareSessions::Turn ShareSessions::turn_in(Session& session, const Step& step) {
  session.fetches += step.fetches ? 1 : 0;
  Turn turn{.owner = session.owner,
            .partitions = session.partitions,
            .rotation = session.owner + session.fetches,
            .life = session.life};
  if (!step.fetches || session.partitions->size() <= kOwnPartitions) return turn;
  // A large session serves one fetch at a time.
  if (session.fetching.expired())
    session.fetching = turn.fetching = std::make_shared<const bool>();
  else
    turn.partitions = std::make_shared<const PartitionList>();
  return turn;
}

ShareSessions::Turn ShareSessions::open(Step& step) {
  const auto [place, is_new] = sessions_.try_emplace(std::move(step.key));
  Session& session = place->second;
  if (is_new) session.partitions = std::make_shared<const PartitionList>();
  if (!set_partitions(session, apart_from(step.added, step.forgotten))) {
    if (is_new) sessions_.erase(place);
    return {.refused = protocol::ErrorCode::kShareSessionLimitReached};
  }
  if (is_new) session.owner = std::exchange(next_owner_, next_owner_ + owner_stride_);
  // The end of an earlier connection must not close the new session.
  by_opener_.erase({session.opener, session.owner});
  session.opener = step.connection;
  by_opener_.emplace(std::pair(session.opener, session.owner), place);
  session.next_epoch = 1;
  session.life = std::make_shared<const bool>();
  session.fetching.reset();
  Turn turn = turn_in(session, step);
  turn.is_new = is_new;
  return turn;
}

bool ShareSessions::set_partitions(Session& session, PartitionList partitions) {
  const size_t shared =
      shared_partitions_ - beyond_own(session.partitions->size()) + beyond_own(partitions.size());
  if (shared > kSharedPartitions || partitions.size() > kPartitionsMax) return false;
  shared_partitions_ = shared;
  PartitionList former = apart_from(*session.partitions, partitions);
  former.insert(former.end(), session.former.begin(), session.former.end());
  former.resize(std::min(former.size(), kOwnPartitions));
  former.shrink_to_fit();
  session.former = std::move(former);
  partitions.shrink_to_fit();
  session.partitions = std::make_shared<const PartitionList>(std::move(partitions));
  return true;
}

ShareSessions::Ended ShareSessions::erase(Table::iterator place) {
  auto node = sessions_.extract(place);
  Session& session = node.mapped();
  by_opener_.erase({session.opener, session.owner});
  shared_partitions_ -= beyond_own(session.partitions->size());
  return ending_of(node.key(), session);
}

ShareSessions::Ended ShareSessions::ending_of(const Key& key, const Session& session) {
  PartitionList former = session.former;
  sort_unique(former);
  return {key, session.owner,
          std::make_shared<const PartitionList>(united(*session.partitions, former))};
}

std::vector<ShareSessions::Ended> ShareSessions::opened_by(const Opener& connection) const {
  std::vector<Ended> opened;
  for (auto it = by_opener_.lower_bound({connection, 0});
       it != by_opener_.end() && it->first.first == connection; ++it)
    opened.push_back(ending_of(it->second->first, it->second->second));
  return opened;
}

std::vector<ShareSessions::Ended> ShareSessions::end_opened_by(const Opener& connection) {
  std::vector<Ended> ended;
  auto next = by_opener_.lower_bound({connection, 0});
  while (next != by_opener_.end() && next->first.first == connection)
    ended.push_back(erase(next++->second));
  return ended;
}

std::optional<ShareSessions::Ended> ShareSessions::end(const Key& key, uint64_t owner) {
  const auto found = sessions_.find(key);
  if (found == sessions_.end() || found->second.owner != owner) return std::nullopt;
  return erase(found);
}

}  // namespace taffrail
