// Rules for committed offsets.
#include "sim/kafka/audit/group_story.h"
#include "sim/kafka/audit/items.h"
#include "sim/kafka/queues/queue_options.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

/// One partition of an OffsetCommit or TxnOffsetCommit.
struct CommitItem {
  Contact by;
  ProducerId producer = kNoProducer;  ///< None outside a transaction.
  ProducerEpoch producer_epoch{-1};
  Offset offset;
  int32_t leader_epoch = -1;
  std::string metadata;

  bool is_stored_by(const OffsetWrite& write) const {
    return write.value && write.value->offset == offset && write.value->metadata == metadata &&
           write.value->leader_epoch == leader_epoch && write.batch->producer == producer &&
           write.batch->epoch == producer_epoch && by.call->may_cause(*write.batch, by.succeeded());
  }
};

/// By group and by the partition that is read.
using CommitItems = std::map<std::pair<std::string, PartitionKey>, std::vector<CommitItem>>;

template <class Request>
void collect_commits(const Evidence& evidence, CommitItems& all) {
  for (const Call<Request>& call : evidence.calls<Request>()) {
    const Request& request = call.request;
    CommitItem commit;
    commit.by = {Contact::Kind::kCommit,    &call, request.member_id,
                 request.group_instance_id, -1,    {}};
    if constexpr (requires { request.producer_id; }) {
      commit.by.epoch = request.generation_id;
      commit.producer = request.producer_id;
      commit.producer_epoch = request.producer_epoch;
    } else {
      commit.by.epoch = request.generation_id_or_member_epoch;
    }
    for (const auto& item : items_of(request.topics)) {
      const Ledger* log = item.log(evidence);
      if (log == nullptr) continue;
      const auto* answer =
          call.response ? counterpart(items_of(call.response->topics), item) : nullptr;
      commit.by.code = answer ? std::optional(answer->error_code) : std::nullopt;
      commit.offset = item.fields->committed_offset;
      commit.leader_epoch = item.fields->committed_leader_epoch;
      commit.metadata = item.fields->committed_metadata.value_or("");
      all[{request.group_id, log->key}].push_back(commit);
    }
  }
}

// A member of a consumer group may commit with an earlier epoch if it has held the partition since.
bool has_held_since(const GroupStory& story, size_t position, const Contact& by,
                    const PartitionKey& key) {
  const StoredMember* now = story.rosters[position].find(by.member);
  if (now == nullptr || now->speaks_classic || by.epoch > now->epoch) return false;
  for (;; --position) {
    const StoredMember* then = story.rosters[position].find(by.member);
    // A static member inherits its partitions from the one that it replaces.
    if (then == nullptr || then->speaks_classic) return then || now->instance.has_value();
    if (!then->holds({key.topic, key.partition})) return false;
    if (then->epoch <= by.epoch) return true;
  }
}

bool may_commit(const Evidence& evidence, const GroupStory& story, const CommitItem& commit,
                const OffsetWrite& write, const PartitionKey& key) {
  const size_t position = story.position_at(write.batch->index);
  const Roster& roster = story.rosters[position];
  const Contact& by = commit.by;
  if (commit.metadata.size() > static_cast<size_t>(evidence.config.groups.offset_metadata_max))
    return false;
  // The audit does not follow the members of a streams group, whose own client judges its commits.
  if (story.id.starts_with(kQueueGroupPrefix) || story.has_lost_members) return true;
  if (by.epoch < 0) {
    if (commit.producer != kNoProducer && by.member.empty() && !by.instance) return true;
    // The record that the last member has left may have been refused.
    if (roster.members.empty() ||
        (roster.is_classic && !evidence.is_prompt(roster.after, write.batch->by)))
      return true;
  }
  return story.admits(evidence, roster, by) || has_held_since(story, position, by, key);
}

bool is_subscribed(const GroupStory& story, size_t position, const std::string& topic) {
  const Roster& roster = story.rosters[position];
  const Roster& next = story.rosters[std::min(position + 1, story.rosters.size() - 1)];
  const auto reads = [&](const StoredMember* member) {
    return member != nullptr && std::ranges::count(member->topics, topic) > 0;
  };
  // A classic group records only with the next generation that a member has left.
  return std::ranges::any_of(roster.members, [&](const auto& member) {
    return reads(&member.second) &&
           (!roster.is_classic || (&next != &roster && reads(next.find(member.first))));
  });
}

// Returns why the offset had to stay. Expiry has an oracle of its own (I-G6).
const char* why_it_stays(const Evidence& evidence, const GroupStory& story,
                         const group::TopicPartition& at, const LedgerBatch& batch) {
  if (evidence.config.groups.offsets_retention < 3'600_s) return nullptr;
  const size_t position = story.has_lost_members ? 0 : story.position_at(batch.index - 1);
  const Roster& roster = story.rosters[position];
  const char* why = "nobody asked for that, and its retention is not over";
  for (const auto& call : evidence.calls<protocol::DeleteGroupsRequest>()) {
    if (!call.may_cause(batch, false) ||
        std::ranges::count(call.request.groups_names, story.id) == 0)
      continue;
    if (roster.members.empty() || !evidence.is_prompt(roster.after, batch.by)) return nullptr;
    why = "the group has members";
  }
  for (const auto& call : evidence.calls<protocol::OffsetDeleteRequest>())
    for (const auto& item : items_of(call.request.topics)) {
      if (call.request.group_id != story.id || !call.may_cause(batch, false) ||
          item.topic != at.topic || item.index != at.partition)
        continue;
      if (!is_subscribed(story, position, at.topic)) return nullptr;
      why = "a member subscribes to the topic";
    }
  return why;
}

Verdict check_offset_writes(const Evidence& evidence, const GroupStory& story,
                            const group::TopicPartition& at, const Ledger& read,
                            const std::vector<CommitItem>& commits) {
  for (const OffsetWrite& write : story.offsets.at(at)) {
    const auto wrong = [&](Rule rule, std::string why) {
      return refuted(rule, *story.log, *write.batch,
                     write.value ? fmt::format("stores offset {} of {} for group {}",
                                               write.value->offset.value, read.name(), story.id)
                                 : fmt::format("deletes the offset of {} for group {}", read.name(),
                                               story.id),
                     std::move(why))
          .about(subject::group(story.id));
    };
    if (!write.value) {
      if (const char* why = why_it_stays(evidence, story, at, *write.batch))
        return wrong(Rule::kNotRefused, why);
      continue;
    }
    const CommitItem* cause = nullptr;
    const bool is_allowed = std::ranges::any_of(commits, [&](const CommitItem& commit) {
      if (!commit.is_stored_by(write)) return false;
      cause = &commit;
      return may_commit(evidence, story, commit, write, read.key);
    });
    if (cause == nullptr) return wrong(Rule::kUnasked, "no such commit was under way");
    if (!is_allowed)
      return wrong(
          Rule::kNotRefused,
          fmt::format("member \"{}\" with epoch {} and {} bytes of metadata may not commit "
                      "in epoch {}",
                      cause->by.member, cause->by.epoch, cause->metadata.size(),
                      story.rosters[story.position_at(write.batch->index)].epoch));
  }
  return std::nullopt;
}

struct StoredOffset {
  protocol::OffsetCommitValue value{.offset = kNoOffset};
  bool is_staged = false;
  bool is_unknown = false;  ///< A loss has hit the last write, or a transaction that had one.
};

// The last committed record in the log counts, whatever the order of the markers.
StoredOffset stored_at(const Ledger& log, std::span<const OffsetWrite> writes, LogIndex index) {
  StoredOffset stored;
  bool is_broken = false;
  for (const OffsetWrite& write : writes) {
    const LedgerBatch& batch = *write.batch;
    if (batch.index > index) break;
    if (batch.transactional && (!batch.ended_by || log.batches[*batch.ended_by].index > index))
      stored.is_staged = true;
    else if (log.is_committed(batch))
      stored = {write.value.value_or(StoredOffset().value), false, batch.is_lost};
    is_broken |= batch.is_broken;
  }
  stored.is_unknown |= is_broken;
  return stored;
}

Verdict check_told(const Call<protocol::OffsetFetchRequest>& call, const GroupStory& story,
                   const Ledger& read, const auto& told) {
  const bool is_unstable = told.error_code == ErrorCode::kUnstableOffsetCommit;
  const Window window = call.window(*story.log);
  if (told.error_code != ErrorCode::kNone && !(is_unstable && window.idle)) return std::nullopt;
  std::span<const OffsetWrite> writes;
  if (const auto it = story.offsets.find({read.topic, read.key.partition});
      it != story.offsets.end())
    writes = it->second;
  StoredOffset stored;
  for (LogIndex index = window.first; index <= window.last; index = index + 1) {
    stored = stored_at(*story.log, writes, index);
    if (stored.is_unknown) return std::nullopt;
    if ((stored.is_staged && call.request.require_stable) != is_unstable) continue;
    if (is_unstable ||
        (stored.value.offset == told.committed_offset &&
         stored.value.metadata == told.metadata.value_or("") &&
         (call.version < 5 || stored.value.leader_epoch == told.committed_leader_epoch)))
      return std::nullopt;
  }
  // A commit that is appended and not yet applied does not end the wait for a staged offset.
  if (is_unstable && window.first != window.last) return std::nullopt;
  return refuted(Rule::kFalseOffset, call,
                 fmt::format("reports offset {} of {} for group {} with {} in OffsetFetch v{}",
                             told.committed_offset.value, read.name(), story.id,
                             protocol::error_name(told.error_code), call.version),
                 *story.log,
                 fmt::format("has offset {} with leader epoch {} and metadata \"{}\"{}",
                             stored.value.offset.value, stored.value.leader_epoch,
                             stored.value.metadata, stored.is_staged ? ", and a staged one" : ""))
      .about(subject::group(story.id));
}

// `asked` is null if the request names all partitions. Those that are omitted have no offset.
Verdict check_fetched(const Evidence& evidence, const GroupStories& stories,
                      const Call<protocol::OffsetFetchRequest>& call, const std::string& group,
                      const auto& asked, const auto& topics) {
  const auto story = stories.find(group);
  if (story == stories.end()) return std::nullopt;
  const auto answers = items_of(topics);
  if (asked)
    if (Verdict wrong = check_places(evidence, call, "OffsetFetch", items_of(*asked), answers))
      return wrong;
  std::set<PartitionKey> named;
  for (const auto& item : answers) {
    const Ledger* read = item.log(evidence);
    if (read != nullptr) named.insert(read->key);
    if (Verdict wrong = read ? check_told(call, story->second, *read, *item.fields) : std::nullopt)
      return wrong;
  }
  if (asked) return std::nullopt;
  for (const auto& [at, writes] : story->second.offsets) {
    const Ledger* read = evidence.find(at.topic, {}, at.partition);
    if (read == nullptr || named.contains(read->key)) continue;
    protocol::OffsetFetchResponse::Topic::Partition nothing;
    nothing.committed_offset = kNoOffset;
    Call<protocol::OffsetFetchRequest> lenient = call;
    lenient.request.require_stable = false;
    if (Verdict wrong = check_told(lenient, story->second, *read, nothing)) return wrong;
  }
  return std::nullopt;
}

Verdict check_offset_fetches(const Evidence& evidence, const GroupStories& stories) {
  for (const auto& call : evidence.answered<protocol::OffsetFetchRequest>()) {
    if (call.response->error_code != ErrorCode::kNone) continue;
    if (call.version < 8)
      if (Verdict wrong = check_fetched(evidence, stories, call, call.request.group_id,
                                        call.request.topics, call.response->topics))
        return wrong;
    for (const auto& group : call.response->groups) {
      const auto asked = std::ranges::find(call.request.groups, group.group_id,
                                           &protocol::OffsetFetchRequest::Group::group_id);
      if (group.error_code != ErrorCode::kNone || asked == call.request.groups.end()) continue;
      if (Verdict wrong =
              check_fetched(evidence, stories, call, group.group_id, asked->topics, group.topics))
        return wrong;
    }
  }
  return std::nullopt;
}

Verdict check_acknowledged_commits(const GroupStory& story, const Ledger& read,
                                   const std::vector<CommitItem>& commits) {
  const auto writes = story.offsets.find({read.topic, read.key.partition});
  for (const CommitItem& commit : commits) {
    const auto stores = [&](const OffsetWrite& write) {
      return commit.is_stored_by(write) && write.batch->by <= commit.by.call->answered;
    };
    if (commit.by.succeeded() && commit.by.call->is_current &&
        (writes == story.offsets.end() || std::ranges::none_of(writes->second, stores)))
      return refuted(Rule::kFalseAck, *commit.by.call,
                     fmt::format("acknowledges offset {} of {} for group {}", commit.offset.value,
                                 read.name(), story.id),
                     *story.log, "had not committed that offset")
          .about(subject::group(story.id));
  }
  return std::nullopt;
}

// An offset that a response calls deleted was absent at some moment during the request.
Verdict check_deleted(const Evidence& evidence, const GroupStory& story,
                      const group::TopicPartition& at) {
  std::vector<const Exchange*> claims;
  for (const auto& call : evidence.answered<protocol::DeleteGroupsRequest>())
    if (std::ranges::any_of(call.response->results, [&](const auto& result) {
          return result.group_id == story.id && (result.error_code == ErrorCode::kNone ||
                                                 result.error_code == ErrorCode::kGroupIdNotFound);
        }))
      claims.push_back(&call);
  for (const auto& call : evidence.answered<protocol::OffsetDeleteRequest>()) {
    if (call.request.group_id != story.id) continue;
    if (call.response->error_code == ErrorCode::kGroupIdNotFound) claims.push_back(&call);
    for (const auto& item : items_of(call.response->topics))
      if (item.topic == at.topic && item.index == at.partition &&
          item.fields->error_code == ErrorCode::kNone)
        claims.push_back(&call);
  }
  const Ledger& log = *story.log;
  for (const Exchange* call : claims) {
    const LogIndex last = log.index_by(call->answered);
    LogIndex index = log.index_by(call->sent);
    for (; index <= last; index = index + 1) {
      const StoredOffset stored = stored_at(log, story.offsets.at(at), index);
      if (stored.value.offset == kNoOffset || stored.is_unknown) break;
    }
    if (index > last)
      return refuted(Rule::kFalseAck, *call,
                     fmt::format("reports the offset of {}-{} for group {} as deleted", at.topic,
                                 at.partition, story.id),
                     log, "held it throughout")
          .about(subject::group(story.id));
  }
  return std::nullopt;
}

}  // namespace

Verdict check_offsets(const Evidence& evidence, const GroupStories& stories) {
  CommitItems commits;
  collect_commits<protocol::OffsetCommitRequest>(evidence, commits);
  collect_commits<protocol::TxnOffsetCommitRequest>(evidence, commits);
  for (const auto& [id, story] : stories)
    for (const auto& [at, writes] : story.offsets)
      if (const Ledger* read = evidence.find(at.topic, {}, at.partition))
        if (Verdict wrong =
                check_offset_writes(evidence, story, at, *read, commits[{id, read->key}]))
          return wrong;
  for (const auto& [id, story] : stories)
    for (const auto& [at, writes] : story.offsets)
      if (Verdict wrong = check_deleted(evidence, story, at)) return wrong;
  for (const auto& [of, items] : commits)
    if (const auto story = stories.find(of.first); story != stories.end())
      if (Verdict wrong =
              check_acknowledged_commits(story->second, evidence.logs.at(of.second), items))
        return wrong;
  return check_offset_fetches(evidence, stories);
}

}  // namespace taffrail::sim
