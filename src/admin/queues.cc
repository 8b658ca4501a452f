#include "admin/queues.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin/group_lag.h"
#include "base/printable.h"
#include "base/text/strings.h"
#include "client/config_query.h"
#include "controller/configs/group_configs.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::admin {
namespace {

using client::GroupListing;
using QueueConfigs = std::map<std::string, QueueConfig>;

struct KnownStall {
  std::string_view name;  ///< As brokers report it.
  bool is_fault;
  std::string_view reason;
  std::string_view advice;
};

constexpr KnownStall kKnownStalls[] = {
    {"locks", false, "The members hold as many records as share.partition.max.record.locks allows.",
     "Check that the workers acknowledge their records, or raise that config."},
    {"waiting", false, "As many records wait as taffrail.share.max.waiting allows.",
     "New records follow when waiting ones are finished. Look for failing records, many blocked "
     "keys, or scheduled records that are also ordered by key. You can also raise that config."},
    {"last_attempt", false,
     "A record's last attempt waits for a worker that holds no other record.",
     "It follows when a worker has finished all its records, or when you start another worker."},
    {"hand_over", false, "The leadership is about to move, and waits for running jobs.",
     "Deliveries resume when these jobs have ended, or after share.drain_ms."},
    {"parked", true, "The leader cannot find the records that wait for their time or their key.",
     "These records are kept, and the leader tries again. Check its disk and its log."},
    {"transaction", false, "The queue has reached an open transaction.",
     "If this lasts, `taffrail txn ls --open` shows the transaction."},
    {"unknown_key", false, "A locked record was deleted, so its key is unknown.",
     "Deliveries go on when that record is acknowledged, or when its lock ends."},
    {"memory", true, "The queues of the leader's shard have used up their memory.",
     "Raise the setting share.memory_bytes, or finish the queues with the most waiting records; "
     "`taffrail queue ls` lists them."},
    {"filter", true, "The config taffrail.share.filter is invalid.",
     "Correct it with `taffrail queue alter`."},
    {"unreadable", true, "The log is damaged where the queue reads.",
     "If the leader names a limit, raise it. Damage is repaired from the other replicas, so start "
     "the brokers that are down."},
    {"disk_full", true, "The leader's disk is full, so deliveries cannot be recorded.",
     "Free space with `taffrail topic trim`, a shorter retention, or a larger disk."},
    {"dead_letters", true, "Dead letters cannot be written, so their records stay unfinished.",
     "Check that the dead-letter topic has leaders, that its max.message.bytes fits the records, "
     "and that its config "
     "errors.deadletterqueue.group.enable is true."},
    {"deleting", true, "Dead letters cannot be written.",
     "The queue is being deleted, which waits for these letters. Remove the cause, or give them up "
     "with `taffrail queue alter --no-dead-letters`."},
    {"resetting", true, "Dead letters cannot be written.",
     "The queue is being reset, which waits for these letters. Remove the cause, or give them up "
     "with `taffrail queue alter --no-dead-letters`."},
    {"configs", true, "The partition's new leader cannot confirm that its configs are current.",
     "Start the brokers that are down, and check that the leader reaches the others."},
    {"lost", true, "The queue's state was lost when the log was recovered.",
     "Stop the workers, and choose where the queue goes on with `taffrail queue seek`."},
};

// Returns the configs of each of `groups`, in order.
Result<std::vector<Result<QueueConfigs>>> queue_configs_at(Task& task, Inquiry& inquiry,
                                                           BrokerId broker,
                                                           const std::vector<std::string>& groups) {
  client::ConfigQuery query(protocol::ConfigResourceType::kGroup);
  for (const std::string& group : groups) query.add(group);
  std::vector<Result<QueueConfigs>> all;
  for (const auto& configs : query.configs(TRY(inquiry.call(task, broker, query.request())))) {
    Result<QueueConfigs>& own = all.emplace_back();
    if (!configs) {
      own = std::unexpected(configs.error());
      continue;
    }
    for (const auto& config : *configs)
      if (config.value && !config.name.starts_with("consumer.") &&
          !config.name.starts_with("streams."))
        (*own)[config.name] = {*config.value,
                               config.config_source == protocol::ConfigSource::kGroupConfig};
    // The default of one of Kafka's configs does not act while a wider config replaces it.
    std::erase_if(*own,
                  [&](const auto& config) { return own->contains("taffrail." + config.first); });
  }
  return all;
}

void set_partitions(QueueReport& report, Result<client::QueueStates> states) {
  if (!states) {
    report.states = std::unexpected(states.error());
    return;
  }
  std::map<client::TopicPartition, std::vector<std::string>> members;
  if (report.description)
    for (const auto& member : report.description->members)
      for (const client::TopicPartition& at : member.partitions) members[at].push_back(member.id);
  for (auto& [at, state] : *states)
    report.partitions.push_back({at, std::move(state), std::move(members[at])});
}

void find_dead_letter_topics(Task& task, Inquiry& inquiry, std::vector<QueueReport>& reports) {
  std::set<std::string> names;
  for (const QueueReport& report : reports) names.insert(report.dead_letter_topic());
  names.erase("");
  if (!inquiry.load_topics(task, names)) return;
  for (QueueReport& report : reports) {
    if (report.dead_letter_topic().empty()) continue;
    const auto topic = inquiry.topic(report.dead_letter_topic());
    report.lacks_dead_letter_topic = !topic && topic.error().code == Errc::kNotFound;
  }
}

}  // namespace

std::string QueueReport::config(std::string_view name) const {
  if (!configs) return "";
  const auto found = configs->find(std::string(name));
  return found == configs->end() ? "" : found->second.value;
}

std::string QueueReport::dead_letter_topic() const {
  return std::string(dead_letter_topic_in(config(kDeadLetterTopicConfig)));
}

std::vector<std::string> QueueReport::topics() const {
  std::vector<std::string> names;
  for (const QueuePartition& p : partitions)
    if (names.empty() || names.back() != p.at.topic) names.push_back(p.at.topic);
  return names;
}

QueueTotals totals_of(std::span<const QueuePartition> partitions) {
  const auto add = [](std::optional<int64_t>& sum, int64_t more) {
    sum = sum.value_or(0) + std::clamp<int64_t>(more, 0, INT64_MAX - sum.value_or(0));
  };
  QueueTotals totals;
  for (const QueuePartition& p : partitions) {
    if (p.state && p.state->lag)
      add(totals.lag, *p.state->lag);
    else
      totals.is_complete = false;
    if (!p.state || !p.state->counts) continue;
    const auto& counts = *p.state->counts;
    add(totals.fresh, counts.new_records);
    add(totals.locked, counts.locked_records);
    add(totals.waiting, counts.waiting_records);
    add(totals.dying, counts.dying_records);
    if (counts.oldest_age_ms >= 0)
      totals.oldest_age_ms = std::max(totals.oldest_age_ms.value_or(0), counts.oldest_age_ms);
  }
  return totals;
}

std::string_view stall_name_in(const Result<client::QueueState>& state) {
  if (state && state->is_opening) return "opening";
  if (!state || !state->counts) return {};
  return state->counts->stall_reason;
}

std::optional<QueueStall> stall_of(const Result<client::QueueState>& state) {
  if (state && state->is_opening)
    return QueueStall{QueueStall::kRefused, "The partition has not opened the queue.",
                      "If this lasts, `taffrail cluster health` and the leader's log may say why."};
  if (!state && is_temporary(state.error()))
    return QueueStall{QueueStall::kUnavailable,
                      fmt::format("No leader reports the queue: {}.", state.error().message),
                      "`taffrail cluster health` shows which replicas are missing."};
  if (!state && state.error().code == Errc::kInvalid)
    return QueueStall{
        QueueStall::kRefused,
        fmt::format("The partition has refused the queue: {}.", state.error().message),
        "Remove the queues that the topic no longer needs with `taffrail queue rm`."};
  const std::string_view name = stall_name_in(state);
  if (name.empty()) return std::nullopt;
  QueueStall stall{QueueStall::kHeldBack, fmt::format("The leader reports: {}.", name),
                   "The leader's log may say more."};
  if (const auto* known = std::ranges::find(kKnownStalls, name, &KnownStall::name);
      known != std::end(kKnownStalls))
    stall = {
        stall.cause, std::string(known->reason), std::string(known->advice), {}, known->is_fault};
  if (!state->explanation.empty())
    stall.reason = fmt::format("The leader reports: {}.", state->explanation);
  return stall;
}

std::vector<QueueStall> stalls_of(const QueueReport& queue) {
  std::map<std::pair<QueueStall::Cause, std::string>, QueueStall> found;
  const auto add = [&](QueueStall stall) -> QueueStall& {
    return found.try_emplace({stall.cause, stall.reason}, stall).first->second;
  };
  if (!queue.states && is_temporary(queue.states.error()))
    add(*stall_of(std::unexpected(queue.states.error())));
  for (const QueuePartition& p : queue.partitions) {
    // The missing topic is the cause of that failure.
    if (queue.lacks_dead_letter_topic && stall_name_in(p.state) == "dead_letters") continue;
    if (const auto stall = stall_of(p.state)) add(*stall).partitions.push_back(p.at);
  }
  const QueueTotals totals = totals_of(queue.partitions);
  if (queue.lacks_dead_letter_topic)
    add({QueueStall::kNoDeadLetterTopic,
         fmt::format("The dead-letter topic {} does not exist, so records that are given up stay "
                     "unfinished.",
                     queue.dead_letter_topic()),
         fmt::format("Run `taffrail topic create {} {}`.", queue.dead_letter_topic(),
                     joined(kDeadLetterConfigs, " ",
                            [](const auto& config) {
                              return fmt::format("-C {}={}", config.first, config.second);
                            })),
         {},
         totals.dying.value_or(0) > 0});
  // A worker would create a deleted queue again.
  const bool is_deleted = std::ranges::any_of(queue.partitions, [](const QueuePartition& p) {
    return stall_name_in(p.state) == "deleting";
  });
  if (queue.description && queue.description->members.empty() && !is_deleted &&
      totals.locked.value_or(0) == 0 && totals.lag.value_or(0) > totals.dying.value_or(0))
    add({QueueStall::kNoMembers,
         "The queue has unfinished records, but no members.",
         "Start a worker, or remove the queue if it is no longer used. Workers that use HTTP are "
         "not members.",
         {},
         false});
  std::vector<QueueStall> stalls;
  for (auto& [key, stall] : found) stalls.push_back(std::move(stall));
  return stalls;
}

std::string_view name_of(QueueStall::Cause cause) {
  constexpr std::string_view kNames[] = {"refused", "unavailable", "no_dead_letter_topic",
                                         "held_back", "no_members"};
  return kNames[cause];
}

Result<std::vector<GroupListing>> list_queues(Task& task, Inquiry& inquiry) {
  std::vector<GroupListing> groups = TRY(list_groups(task, inquiry));
  std::erase_if(groups, [](const GroupListing& group) { return group.type != "share"; });
  return groups;
}

std::vector<QueueReport> read_queues(Task& task, Inquiry& inquiry,
                                     std::vector<GroupListing> groups) {
  client::QueueAdmin admin(inquiry.cluster());
  std::vector<QueueReport> all(groups.size());
  const auto read = [&](Task& inner, BrokerId broker, std::span<const size_t> some) -> Result<> {
    const std::vector<std::string> names = group_names(groups, some);
    auto described = TRY(admin.describe_at(inner, broker, names, inquiry.request_deadline()));
    auto configs = TRY(queue_configs_at(inner, inquiry, broker, names));
    auto states = TRY(admin.states_at(inner, broker, names, inquiry.request_deadline()));
    for (size_t i = 0; i < some.size(); ++i) {
      QueueReport& report = all[some[i]];
      report.description = std::move(described[i]);
      report.configs = std::move(configs[i]);
      set_partitions(report, std::move(states[i]));
      if (report.partitions.size() > 100) give_way(inner);
    }
    return {};
  };
  for (const auto& [index, error] : ask_coordinators(task, inquiry, groups, read)) {
    const auto failed = std::unexpected(error);
    all[index] = {{}, failed, failed, {}, failed};
  }
  for (size_t i = 0; i < groups.size(); ++i) all[i].listing = std::move(groups[i]);
  find_dead_letter_topics(task, inquiry, all);
  return all;
}

Result<client::GroupDescription> describe_queue(Task& task, client::Cluster& cluster,
                                                const std::string& group, Instant deadline) {
  auto described = client::QueueAdmin(cluster).describe(task, group, deadline);
  if (described || described.error().code != Errc::kNotFound) return described;
  const auto other = client::GroupAdmin(cluster).describe(task, group, deadline);
  if (!other && other.error().code == Errc::kNotFound)
    return fail(Errc::kNotFound, fmt::format("there is no queue {}", group));
  if (!other || other->type == "share") return other;
  return fail(Errc::kInvalid, fmt::format("{} is a {} group, not the share group of a queue", group,
                                          other->type == "streams" ? "streams" : "consumer"));
}

Result<QueueReport> read_queue(Task& task, client::Cluster& cluster, const std::string& group,
                               Instant deadline) {
  return client::retry(
      task, cluster, client::Repeat::kAtLeastOnce, deadline, [&]() -> Result<QueueReport> {
        const auto described = TRY(describe_queue(task, cluster, group, deadline));
        Inquiry inquiry(cluster, Instant::never(), kQueueRequestTime);
        auto reports = read_queues(
            task, inquiry, {{group, "share", described.state, "share", described.coordinator}});
        QueueReport& report = reports.front();
        if (!report.description) return std::unexpected(report.description.error());
        if (!report.states) return std::unexpected(report.states.error());
        return std::move(report);
      });
}

std::map<std::string, std::map<std::string, int64_t>> unfinished_by_topic(Task& task,
                                                                          client::Cluster& cluster,
                                                                          Instant deadline) {
  std::map<std::string, std::map<std::string, int64_t>> unfinished;
  Inquiry inquiry(cluster, deadline, kQueueRequestTime);
  const auto groups = list_queues(task, inquiry);
  if (!groups || groups->empty()) return unfinished;
  for (const QueueReport& queue : read_queues(task, inquiry, *groups))
    for (const QueuePartition& p : queue.partitions)
      if (p.state && p.state->lag > 0) unfinished[p.at.topic][queue.listing.group] += *p.state->lag;
  return unfinished;
}

Result<> check_queues(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings) {
  Inquiry inquiry(cluster, deadline, kQueueRequestTime);
  const std::vector<GroupListing> groups = TRY(list_queues(task, inquiry));
  std::vector<QueueReport> queues = read_queues(task, inquiry, groups);
  // An opening is ordinary work, so it gets a second to finish.
  const auto is_opening = [](const QueueReport& queue) {
    return std::ranges::count(stalls_of(queue), QueueStall::kRefused, &QueueStall::cause) > 0;
  };
  if (std::ranges::any_of(queues, is_opening)) {
    TRY(cluster.runtime().sleep_for(task, 1_s));
    queues = read_queues(task, inquiry, groups);
  }
  Result<> all_known;
  for (const QueueReport& queue : queues) {
    if (!queue.states) all_known = queue.states;
    for (const QueueStall& stall : stalls_of(queue)) {
      if (stall.cause == QueueStall::kUnavailable || stall.cause == QueueStall::kNoMembers)
        continue;
      std::string where = queue.listing.group;
      if (!stall.partitions.empty()) where += " in " + stall.partitions.front().text();
      if (stall.partitions.size() > 1)
        where += fmt::format(" and {} more", stall.partitions.size() - 1);
      findings.all.push_back({stall.cause == QueueStall::kRefused    ? "queue refused"
                              : stall.cause == QueueStall::kHeldBack ? "queue stalled"
                                                                     : "no dead-letter topic",
                              printable(where), printable(stall.reason + " " + stall.advice),
                              stall.is_fault});
    }
  }
  if (!inquiry.missing.empty()) return fail(Errc::kUnavailable, *inquiry.missing.begin());
  return all_known;
}

}  // namespace taffrail::admin
