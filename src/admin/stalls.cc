#include "admin/stalls.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin/queues.h"
#include "admin/transactions.h"

namespace taffrail::admin {
namespace {

constexpr const char* kCheckHealth =
    "Start the brokers that are down. `taffrail cluster health` shows which replicas are missing.";

// What is known of the transaction at a partition's last stable offset.
struct Blocker {
  std::optional<ProducerId> producer;
  const client::TxnDescription* transaction = nullptr;
};

std::optional<Stall> stall_of_whole_group(const GroupLag& group) {
  if (!group.description) {
    if (!is_temporary(group.description.error())) return std::nullopt;
    return Stall{Stall::kNoLeader,
                 fmt::format("The group's coordinator is not available, so members can neither "
                             "join nor commit: {}.",
                             group.description.error().message),
                 kCheckHealth};
  }
  const std::string& state = group.description->state;
  if (state == "NotReady")
    return Stall{
        Stall::kRebalance,
        "The streams group assigns no tasks, because a topic of its topology is missing or "
        "has the wrong number of partitions.",
        "The application's log names the topic."};
  if (state != "PreparingRebalance" && state != "CompletingRebalance") return std::nullopt;
  return Stall{Stall::kRebalance,
               state == "PreparingRebalance"
                   ? "The group is rebalancing, and waits for all its members to join again."
                   : "The group is rebalancing, and waits for its leader to assign the partitions.",
               "If this lasts or recurs, look for a member that keeps restarting, or that takes "
               "longer than max.poll.interval.ms between two polls."};
}

std::optional<Stall> stall_without_owner(const GroupLag& group, const PartitionLag& p) {
  if (!group.description || !p.member.empty() || p.unread.state == FirstRecord::kNone ||
      p.lag() == 0)
    return std::nullopt;
  // Consumers that assign partitions to themselves, as Flink's do, commit without joining.
  if (group.description->protocol_type != "consumer" && p.commit_age_ms &&
      *p.commit_age_ms < kCommitOverdue.ms())
    return std::nullopt;
  if (group.description->members.empty())
    return Stall{Stall::kNoOwner, "The group has unread records, but no members.",
                 "Start a consumer of this group, or delete the group if it is no longer used."};
  return Stall{Stall::kNoOwner,
               fmt::format("Partition {} has unread records, but is not assigned to any member.",
                           p.at.text()),
               "Subscribe a member to the topic, or delete the group's offsets of the topic if it "
               "is no longer read."};
}

std::optional<Stall> stall_out_of_range(const PartitionLag& p) {
  if (!p.committed || (*p.committed >= p.log->begin && *p.committed <= p.log->end))
    return std::nullopt;
  const char* advice =
      "A consumer continues where its auto.offset.reset says, and fails if that is none. To choose "
      "the position, stop the group and reset its offsets.";
  if (*p.committed > p.log->end)
    return Stall{Stall::kOffsetOutOfRange,
                 fmt::format("The committed offset {} of partition {} is after the end of the log, "
                             "which is at offset {}.",
                             p.committed->value, p.at.text(), p.log->end.value),
                 advice};
  return Stall{Stall::kOffsetOutOfRange,
               fmt::format("The committed offset {} of partition {} has been deleted before it was "
                           "read. The log now begins at offset {}.",
                           p.committed->value, p.at.text(), p.log->begin.value),
               advice};
}

std::optional<Stall> stall_of_queue(const GroupLag& group, const PartitionLag& p) {
  if (const std::optional<QueueStall> own = stall_of(*p.queue))
    return Stall{own->cause == QueueStall::kUnavailable ? Stall::kNoLeader : Stall::kQueueStalled,
                 own->reason, own->advice};
  if (!group.description || !group.description->members.empty() || p.lag().value_or(0) == 0)
    return std::nullopt;
  const Result<client::QueueState>& state = *p.queue;
  if (state && state->counts && state->counts->locked_records > 0) return std::nullopt;
  return Stall{Stall::kNoOwner, "The queue has unfinished records, but no members.",
               "Start a worker, or remove the queue if it is no longer used. Workers that use HTTP "
               "are not members."};
}

// The causes that are checked before open transactions.
std::optional<Stall> early_stall(const GroupLag& group, const PartitionLag& p) {
  if (!p.log && is_temporary(p.log.error()))
    return Stall{
        Stall::kNoLeader,
        p.log.error().code == Errc::kNotLeader
            ? fmt::format("Partition {} has no leader.", p.at.text())
            : fmt::format("No leader serves partition {}: {}.", p.at.text(), p.log.error().message),
        kCheckHealth};
  if (auto whole = stall_of_whole_group(group)) return whole;
  if (p.is_moving)
    return Stall{Stall::kRebalance,
                 p.member.empty()
                     ? fmt::format("Partition {} is being assigned, and its new owner has not "
                                   "taken it yet.",
                                   p.at.text())
                     : fmt::format("Partition {} is moving to another member, and member {} has "
                                   "not given it up yet.",
                                   p.at.text(), p.member),
                 "If this lasts, look for a member that has stopped polling."};
  if (!p.log) return std::nullopt;
  if (auto unowned = stall_without_owner(group, p)) return unowned;
  return stall_out_of_range(p);
}

// A reader that has passed the last stable offset reads uncommitted records, and does not wait.
bool has_reached_open_transaction(const PartitionLag& p) {
  if (!p.log || p.log->stable == p.log->end || p.position() > p.log->stable) return false;
  return p.position() == p.log->stable ||
         (p.unread.state == FirstRecord::kFound && p.unread.offset >= p.log->stable);
}

std::optional<Stall> stall_at_transaction(const PartitionLag& p, const Blocker& blocker) {
  const client::TxnDescription* known = blocker.transaction;
  const std::optional<int64_t> age_ms = known ? known->open_for->ms() : p.lag_ms;
  if (age_ms && *age_ms < kLongTransaction.ms()) return std::nullopt;
  Stall stall{Stall::kOpenTransaction, "", "", known ? known->id : "", age_ms};
  const std::string which =
      known              ? "The transaction " + known->id
      : blocker.producer ? fmt::format("A transaction of producer {}", blocker.producer->value)
                         : "A transaction";
  stall.reason = fmt::format(
      "{} {}, and consumers with read_committed cannot pass its first record at offset {} of "
      "partition {}.",
      which, age_ms ? "has been open for " + age_text(*age_ms) : "is open", p.log->stable.value,
      p.at.text());
  if (known == nullptr)
    stall.advice =
        "No coordinator reports it to you. Either you lack the right Describe on its transactional "
        "id, or it hangs; `taffrail txn hanging` finds hanging transactions.";
  else if (known->state == "Ongoing")
    stall.advice = fmt::format(
        "Check its producer. The coordinator aborts the transaction at its "
        "timeout of {}, or you can abort it now.",
        age_text(known->timeout.ms()));
  else
    stall.advice = "Its outcome is decided, and it ends when each of its partitions has a leader.";
  return stall;
}

// Returns how long ago the member was first seen. Its id may be long, and ends with a UUID.
Duration record_sighting(MemberSightings& sightings, const std::string& member, Instant now) {
  constexpr size_t kSightingsMax = 50'000;
  constexpr size_t kIdBytesMax = 64;
  const std::string key = member.substr(member.size() - std::min(member.size(), kIdBytesMax));
  if (sightings.size() >= kSightingsMax && !sightings.contains(key)) sightings.clear();
  return now - sightings.try_emplace(key, now).first->second;
}

std::optional<Stall> stall_without_commits(const PartitionLag& p, Duration member_known_for) {
  if (!p.log || p.member.empty()) return std::nullopt;
  const int64_t overdue_ms = kCommitOverdue.ms();
  // If the record cannot be read, a lag of one offset may be a transaction marker.
  if (p.lag_ms ? *p.lag_ms < overdue_ms : p.lag() <= 1) return std::nullopt;
  Stall stall{Stall::kNotCommitting, "", "", "", p.commit_age_ms};
  if (!p.committed && p.lag_ms) {
    stall.reason = fmt::format(
        "Member {} owns partition {}, but the group has never committed an offset for it.",
        p.member, p.at.text());
    stall.advice =
        "Check that the consumer commits. If it began at the end of the log, it may be waiting for "
        "its first record.";
  } else if (p.commit_age_ms.value_or(0) >= overdue_ms) {
    stall.reason = fmt::format(
        "Member {} owns partition {}, which has unread records, but the last commit was {} ago.",
        p.member, p.at.text(), age_text(*p.commit_age_ms));
    stall.advice = "Check the consumer's log. It may be stuck at a record, or may not commit.";
  } else {
    return std::nullopt;
  }
  if (member_known_for < kCommitOverdue) {
    stall.cause = Stall::kAwaitingCommit;
    stall.advice = fmt::format(
        "This is normal if the consumer has just started. If it lasts for {}, check that the "
        "consumer commits and is not stuck at a record.",
        age_text(overdue_ms));
  }
  return stall;
}

void explain_transactions(Task& task, Inquiry& inquiry, const std::vector<PartitionLag*>& waiting) {
  LogRanges readable;
  for (const PartitionLag* p : waiting)
    if (p->unread.state == FirstRecord::kFound) readable.emplace(p->at, p->log);
  std::map<client::TopicPartition, Blocker> blockers;
  for (const client::OpenTxn& open : open_transactions(task, inquiry, readable))
    if (open.first <= readable.at(open.in)->stable) blockers[open.in].producer = open.producer;
  // Without the producer, the oldest transaction that has written to the partition is named.
  const auto all = list_transactions(task, inquiry, /*only_open=*/true)
                       .value_or(std::vector<client::TxnDescription>());
  for (const client::TxnDescription& transaction : all)
    for (const client::TopicPartition& at : transaction.partitions) {
      Blocker& blocker = blockers[at];
      if (blocker.producer.value_or(transaction.producer) != transaction.producer) continue;
      if (!blocker.transaction || blocker.transaction->open_for < transaction.open_for)
        blocker.transaction = &transaction;
    }
  for (PartitionLag* p : waiting) p->stall = stall_at_transaction(*p, blockers[p->at]);
}

}  // namespace

void find_stalls(Task& task, Inquiry& inquiry, std::span<GroupLag> groups,
                 MemberSightings& sightings) {
  const Instant now = inquiry.cluster().runtime().now();
  std::vector<PartitionLag*> waiting;
  for (GroupLag& group : groups) {
    for (PartitionLag& p : group.partitions) {
      const Duration member_known_for = record_sighting(sightings, p.member, now);
      p.stall = p.queue ? stall_of_queue(group, p) : early_stall(group, p);
      if (p.stall || p.queue) continue;
      if (has_reached_open_transaction(p))
        waiting.push_back(&p);
      else
        p.stall = stall_without_commits(p, member_known_for);
    }
    if (group.partitions.size() > 100) give_way(task);
  }
  if (!waiting.empty()) explain_transactions(task, inquiry, waiting);
}

std::vector<GroupStall> stalls_of(const GroupLag& group) {
  std::map<Stall::Cause, GroupStall> by_cause;
  if (const auto whole = stall_of_whole_group(group)) by_cause[whole->cause].stall = *whole;
  for (const PartitionLag& p : group.partitions) {
    if (!p.stall) continue;
    if (!by_cause.contains(p.stall->cause)) by_cause[p.stall->cause].stall = *p.stall;
    ++by_cause[p.stall->cause].partitions;
  }
  std::vector<GroupStall> all;
  for (auto& [cause, stall] : by_cause) all.push_back(std::move(stall));
  return all;
}

std::string_view name_of(Stall::Cause cause) {
  constexpr std::string_view kNames[] = {
      "no_leader",        "rebalance",      "no_owner",        "offset_out_of_range",
      "open_transaction", "not_committing", "awaiting_commit", "queue_stalled"};
  return kNames[cause];
}

std::string age_text(int64_t age_ms) {
  const int64_t seconds = age_ms / 1000;
  const int64_t minutes = seconds / 60;
  const int64_t hours = minutes / 60;
  if (minutes < 2) return fmt::format("{} s", seconds);
  if (hours < 1) return fmt::format("{} min", minutes);
  if (hours < 24) return fmt::format("{} h {} min", hours, minutes % 60);
  return fmt::format("{} d {} h", hours / 24, hours % 24);
}

}  // namespace taffrail::admin
