#include "admin/undelete.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <set>

#include "admin/trash.h"
#include "base/conditional_append.h"
#include "base/internal_topics.h"
#include "client/admin/admin.h"
#include "client/consumer/fetched.h"
#include "client/producer/producer.h"
#include "consensus/raft/configuration.h"
#include "protocol/messages/describe_configs.h"
#include "record/control.h"

namespace taffrail::admin {
namespace {

constexpr int32_t kUndeletePartitionsMax = 1'000'000;

/// With these, the new topic accepts every old record as it is. The check of offsets keeps an
/// old record from following another client's, which it would replace in a compacted topic.
constexpr std::pair<const char*, const char*> kConfigsWhileCopying[] = {
    {"cleanup.policy", "delete"},
    {"confluent.key.schema.validation", "false"},
    {"confluent.value.schema.validation", "false"},
    {"max.message.bytes", "2147483647"},
    {"message.timestamp.after.max.ms", "9223372036854775807"},
    {"message.timestamp.before.max.ms", "9223372036854775807"},
    {"message.timestamp.type", "CreateTime"},
    {"taffrail.check.offsets", "true"},
    {"write.caching", "false"}};

/// In ascending order of how much they compress.
constexpr Codec kCodecsByStrength[] = {Codec::kNone, Codec::kSnappy, Codec::kLz4, Codec::kGzip,
                                       Codec::kZstd};

/// What the first reading has found in one partition.
struct CopyPlan {
  struct Stretch {
    const ClosedLog* log = nullptr;
    Offset from;
    Offset end;
  };
  std::vector<const ClosedLog*> logs;  ///< The most up-to-date first.
  /// Both readings take a batch from the same log, because replicas compact at different times.
  std::vector<Stretch> stretches;
  std::map<ProducerId, Offset> open;
  /// The ends of aborted and open transactions, by their producers and first offsets.
  std::map<std::pair<ProducerId, Offset>, Offset> omitted;
  Codec codec = Codec::kNone;  ///< The strongest of any batch, so that the copy does not grow.
  UndeletedPartition result;

  void note(const BatchView& batch) {
    if (!batch.is_control() && batch.record_count() > 0) {
      codec = std::ranges::max(codec, batch.codec().value_or(codec), {}, [](Codec each) {
        return std::ranges::find(kCodecsByStrength, each);
      });
      if (batch.is_transactional()) open.try_emplace(batch.producer_id(), batch.base_offset());
    } else if (const auto marker = read_end_marker(batch)) {
      const auto ended = open.extract(marker->producer);
      if (ended && !marker->commit) omitted[{ended.key(), ended.mapped()}] = batch.base_offset();
    }
  }
  void omit_open(Offset end) {
    for (const auto& [producer, first] : std::exchange(open, {})) {
      omitted[{producer, first}] = end;
      result.open.emplace_back(producer, first);
    }
  }
  bool omits(const BatchView& batch) const {
    auto range = omitted.upper_bound({batch.producer_id(), batch.base_offset()});
    if (!batch.is_transactional() || range == omitted.begin()) return false;
    --range;
    return range->first.first == batch.producer_id() && batch.base_offset() < range->second;
  }
};

// Whether the first log would win an election among these. It then has every committed entry, as
// a new leader has. A log in doubt, or of a replica that has not joined, would not vote either.
bool would_be_elected(const std::vector<const ClosedLog*>& logs, int16_t founders) {
  const auto has_majority = [&](int64_t voters, auto is_voter) {
    const auto votes = [&](const ClosedLog* log) { return log->can_vote && is_voter(*log); };
    return 2 * std::ranges::count_if(logs, votes) > voters;
  };
  const auto wins = [&](const std::vector<ReplicaId>& voters) {
    return has_majority(std::ssize(voters),
                        [&](const ClosedLog& log) { return holds(voters, log.replica); });
  };
  const ClosedLog& best = *logs.front();
  if (best.voters.empty())
    return has_majority(founders, [](const ClosedLog& log) { return log.is_founder; });
  return wins(best.voters) && (best.old_voters.empty() || wins(best.old_voters));
}

class Undeletion {
 public:
  Undeletion(client::Cluster& cluster, const UndeleteOptions& options)
      : cluster_(cluster),
        options_(options),
        name_(options.as.empty() ? options.name : options.as) {}

  Result<std::vector<UndeletedPartition>> run(Task& task);

 private:
  using Visit = std::function<Result<>(const BatchView&)>;

  Instant soon() const { return cluster_.runtime().now() + options_.timeout; }
  std::string absent_brokers() const;
  Result<TopicId> find_id(Task& task);
  Result<> choose_logs();
  Result<> note_incomplete(size_t partition, std::string why);
  Result<TrashReply> read(Task& task, const ClosedLog& log, Offset from);
  /// Visits the batches of `stretch` and advances its start. If damage stops it, returns the next
  /// offset that may be readable.
  Result<std::optional<Offset>> walk(Task& task, CopyPlan::Stretch& stretch, const Visit& visit);
  bool is_prefix(Task& task, const ClosedLog& log, ClosedLog best);
  Result<> plan(Task& task, size_t partition);
  Result<> copy(Task& task, client::Producer& producer, size_t partition);
  Result<> open_to_producers(Task& task, const ConfigMap& configs);
  Result<bool> leader_checks_offsets(Task& task, size_t partition, Instant deadline);
  Result<> fill(Task& task, const ConfigMap& configs);

  client::Cluster& cluster_;
  const UndeleteOptions& options_;
  const std::string name_;
  Instant listed_at_ = cluster_.runtime().now();
  TrashListing found_;
  std::vector<CopyPlan> plans_;
};

std::string Undeletion::absent_brokers() const {
  std::string text;
  for (const auto& [id, error] : found_.failed)
    text += fmt::format("; broker {} could not be asked ({})", id.value, error.text());
  return text;
}

Result<TopicId> Undeletion::find_id(Task& task) {
  if (!options_.id.is_zero()) return options_.id;
  found_ = TRY(ask_every_trash(task, cluster_, {}, soon()));
  std::set<TopicId> ids;
  for (const ClosedLog& log : found_.logs)
    if (log.fate == Fate::kDeleted && log.name == options_.name) ids.insert(log.key.topic);
  if (ids.empty())
    return fail(Errc::kNotFound, fmt::format("the trash has no deleted topic {}{}", options_.name,
                                             absent_brokers()));
  if (ids.size() > 1)
    return fail(
        Errc::kInvalid,
        fmt::format(
            "the trash has {} topics named {}; choose one from `taffrail trash ls` with --id",
            ids.size(), options_.name));
  return *ids.begin();
}

Result<> Undeletion::note_incomplete(size_t partition, std::string why) {
  if (!options_.partial)
    return fail(Errc::kCorrupt,
                fmt::format("partition {} may lack records, because {}{}. Nothing was created; "
                            "--partial copies the records that are left",
                            partition, why, absent_brokers()));
  if (std::string& first = plans_[partition].result.incomplete; first.empty())
    first = std::move(why);
  return {};
}

Result<> Undeletion::choose_logs() {
  if (found_.logs.empty())
    return fail(Errc::kNotFound, "no broker has a closed log of that topic" + absent_brokers());
  if (found_.topic && found_.topic->name != options_.name)
    return fail(Errc::kInvalid,
                fmt::format("that id belongs to the deleted topic {}; --as gives it another name",
                            found_.topic->name));
  int32_t count = found_.topic ? found_.topic->partitions : 0;
  for (const ClosedLog& log : found_.logs) {
    if (log.key.partition < 0 || std::max(count, log.key.partition) > kUndeletePartitionsMax)
      return client::mismatched_response("DescribeLogDirs");
    count = std::max(count, log.key.partition + 1);
  }
  plans_.resize(static_cast<size_t>(count));
  for (const ClosedLog& log : found_.logs)
    plans_[static_cast<size_t>(log.key.partition)].logs.push_back(&log);
  for (size_t p = 0; p < plans_.size(); ++p) {
    std::vector<const ClosedLog*>& logs = plans_[p].logs;
    std::ranges::stable_sort(logs, std::greater(), [](const ClosedLog* log) {
      return std::pair(log->last.term, log->last.index);
    });
    if (!found_.topic)
      TRY(note_incomplete(p, "the metadata has no record of the topic's deletion"));
    else if (logs.empty() || !would_be_elected(logs, found_.topic->founders))
      TRY(note_incomplete(p, "no majority of its replicas has an intact log"));
  }
  return {};
}

Result<TrashReply> Undeletion::read(Task& task, const ClosedLog& log, Offset from) {
  // A listing makes all brokers keep the topic's logs for some minutes.
  if (cluster_.runtime().now() >= listed_at_ + 1_min) {
    (void)ask_every_trash(task, cluster_, {.key = log.key}, cluster_.runtime().now() + 5_s);
    listed_at_ = cluster_.runtime().now();
  }
  const TrashRequest request{TrashRequest::Action::kRead, log.key, from, log.last};
  const Instant deadline = soon();
  for (client::Backoff pause = cluster_.backoff();;) {
    Result<TrashReply> reply = ask_trash(task, cluster_, log.replica.node, request, deadline);
    if (reply) return reply;
    const Instant next = cluster_.runtime().now() + pause.next();
    if (reply.error().code == Errc::kInvalid || next >= deadline)
      return fail(reply.error(), fmt::format("partition {} on broker {}", log.key.partition,
                                             log.replica.node.value));
    TRY(cluster_.runtime().sleep_until(task, next));
  }
}

Result<std::optional<Offset>> Undeletion::walk(Task& task, CopyPlan::Stretch& stretch,
                                               const Visit& visit) {
  while (stretch.from < stretch.end) {
    const Offset asked = stretch.from;
    const TrashReply reply = TRY(read(task, *stretch.log, asked));
    if (reply.damaged_until)
      return std::optional(std::max(Offset(*reply.damaged_until), asked + 1));
    // Compaction may have removed the last batches.
    if (reply.batches.empty()) stretch.from = stretch.end;
    BatchWalk batches(as_bytes(reply.batches));
    while (const std::optional<BatchView> batch = TRY(batches.next())) {
      if (!batch->check_crc()) return fail(Errc::kCorrupt, "a batch arrived with a wrong checksum");
      if (batch->base_offset() < stretch.end) TRY(visit(*batch));
      stretch.from = std::min(batch->next_offset(), stretch.end);
    }
    if (stretch.from <= asked) return client::mismatched_response("DescribeLogDirs");
  }
  return std::optional<Offset>();
}

// Two logs that share an entry share all earlier ones (I-R3). A read succeeds only if the log has
// the entry that it names.
bool Undeletion::is_prefix(Task& task, const ClosedLog& log, ClosedLog best) {
  if (log.last.term == best.last.term) return true;
  best.last = log.last;
  return read(task, best, best.end).has_value();
}

Result<> Undeletion::plan(Task& task, size_t partition) {
  CopyPlan& made = plans_[partition];
  if (made.logs.empty()) return {};
  const ClosedLog& best = *made.logs.front();
  const Visit note = [&](const BatchView& batch) {
    made.note(batch);
    return Result<>();
  };
  Offset at = best.start;
  for (const ClosedLog* log : made.logs)
    if (log->last.term == best.last.term) at = std::max(at, log->start);
  while (at < best.end) {
    const Offset from = at;
    Offset readable = best.end;
    // Another log stands in only for damage.
    for (const ClosedLog* log : made.logs) {
      if (at > from) break;
      if (log->start > from || !is_prefix(task, *log, best)) continue;
      CopyPlan::Stretch rest{log, from, std::min(log->end, readable)};
      readable = std::min(readable, TRY(walk(task, rest, note)).value_or(readable));
      at = rest.from;
      if (at > from) made.stretches.push_back({log, from, at});
    }
    if (at > from) continue;
    TRY(note_incomplete(partition, fmt::format("no log can be read at offset {}", from.value)));
    made.omit_open(from);  // Their markers may lie in the gap.
    at = readable;
  }
  made.omit_open(best.end);
  return {};
}

Result<> Undeletion::copy(Task& task, client::Producer& producer, size_t partition) {
  CopyPlan& planned = plans_[partition];
  std::deque<client::Delivery> sent;
  const auto settle = [&](bool all) -> Result<> {
    for (; !sent.empty() && (all || sent.front().settled()); sent.pop_front()) {
      TRY(sent.front().wait(task));
      ++planned.result.records;
    }
    return {};
  };
  for (CopyPlan::Stretch rest : planned.stretches) {
    const Visit send = [&](const BatchView& batch) -> Result<> {
      if (planned.omits(batch)) return {};
      for (Offset next = rest.from; next < batch.next_offset();) {
        client::Fetched some = TRY(client::read_fetched(batch.bytes(), next, {}, nullptr, 16_MiB));
        next = some.next;
        for (client::ConsumedRecord& old : some.records) {
          client::Record record{std::move(old.key), std::move(old.value), std::move(old.headers),
                                old.timestamp_ms};
          sent.push_back(TRY(producer.send(task, name_, static_cast<int32_t>(partition),
                                           std::move(record), 0, soon())));
        }
      }
      return settle(false);
    };
    if (TRY(walk(task, rest, send)))
      return fail(Errc::kCorrupt, fmt::format("partition {} can no longer be read at offset {}",
                                              partition, rest.from.value));
  }
  return settle(true);
}

Result<> Undeletion::fill(Task& task, const ConfigMap& configs) {
  // The broker that is asked may not know the new topic yet.
  for (const Instant deadline = soon();
       !cluster_.topic(task, name_, deadline) && cluster_.runtime().now() < deadline;)
    TRY(cluster_.runtime().sleep_for(task, 100_ms));
  for (size_t p = 0; p < plans_.size(); ++p) {
    client::Producer producer(cluster_, {.codec = plans_[p].codec,
                                         .batch_bytes = 512_KiB,
                                         .buffer_bytes = 128_MiB,
                                         .request_timeout = options_.timeout,
                                         .delivery_timeout = options_.timeout * 4,
                                         .create_topics = false,
                                         .conditional = true});
    const Result<> copied = copy(task, producer, p);
    producer.close(task);
    if (copied) continue;
    if (copied.error().cause != Cause::kOtherEndOffset) return copied;
    TRY(open_to_producers(task, configs));
    return fail(Errc::kFenced, fmt::format("another client has written to partition {}", p));
  }
  return open_to_producers(task, configs);
}

Result<bool> Undeletion::leader_checks_offsets(Task& task, size_t partition, Instant deadline) {
  const client::LeaderView leader =
      TRY(cluster_.leader(task, {name_, static_cast<int32_t>(partition)}, deadline, false));
  protocol::DescribeConfigsRequest request;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = protocol::ConfigResourceType::kTopic;
  resource.resource_name = name_;
  resource.configuration_keys = {std::string(kCheckOffsetsConfig)};
  const auto response = TRY(cluster_.call(task, leader.broker, request, deadline));
  for (const auto& result : response.results)
    for (const auto& config : result.configs)
      if (config.name == kCheckOffsetsConfig) return config.value == "true";
  return false;
}

Result<> Undeletion::open_to_producers(Task& task, const ConfigMap& configs) {
  std::map<std::string, std::optional<std::string>> changes;
  for (const auto& [name, value] : kConfigsWhileCopying) {
    const auto old = configs.find(name);
    changes[name] = old == configs.end() ? std::nullopt : std::optional(old->second);
  }
  TRY(client::Admin(cluster_).alter_topic(task, name_, changes, soon()));
  if (changes[std::string(kCheckOffsetsConfig)] == "true") return {};
  // Producers do not retry what a leader refuses before it has learnt of the change.
  const Instant deadline = soon();
  for (size_t p = 0; p < plans_.size(); ++p)
    while (cluster_.runtime().now() < deadline &&
           leader_checks_offsets(task, p, deadline).value_or(false))
      TRY(cluster_.runtime().sleep_for(task, 20_ms));
  return {};
}

Result<std::vector<UndeletedPartition>> Undeletion::run(Task& task) {
  if (is_internal_topic(name_))
    return fail(
        Errc::kInvalid,
        fmt::format("clients cannot write to {}; --as copies its records into another topic",
                    name_));
  const TopicId id = TRY(find_id(task));
  found_ = TRY(ask_every_trash(task, cluster_, {.key = {id, 0}}, soon()));
  TRY(choose_logs());
  const DeletedTopic old = found_.topic.value_or(DeletedTopic{.id = id, .replicas = -1});
  client::NewTopic topic{name_,
                         static_cast<int32_t>(plans_.size()),
                         old.replicas,
                         {old.configs.begin(), old.configs.end()},
                         true};
  if (options_.replicas > 0) topic.replication_factor = options_.replicas;
  for (const auto& [name, value] : kConfigsWhileCopying) topic.configs[name] = value;
  // Old records would otherwise expire as they arrive.
  topic.configs["retention.ms"] = topic.configs["retention.bytes"] = "-1";
  TRY(client::Admin(cluster_).create_topic(task, topic, soon()));
  for (size_t p = 0; p < plans_.size(); ++p) TRY(plan(task, p));
  topic.validate_only = false;
  TRY(client::Admin(cluster_).create_topic(task, topic, soon()));
  // The policy of a stray is unknown, and the cluster's default may compact it.
  const ConfigMap configs = found_.topic ? old.configs : ConfigMap{{"cleanup.policy", "delete"}};
  if (const Result<> filled = fill(task, configs); !filled)
    return fail(
        filled.error(),
        fmt::format(
            "the new topic {} is incomplete, so undelete again with another name after --as",
            name_));
  std::vector<UndeletedPartition> results;
  results.reserve(plans_.size());
  for (CopyPlan& done : plans_) results.push_back(std::move(done.result));
  return results;
}

}  // namespace

Result<std::vector<UndeletedPartition>> undelete(Task& task, client::Cluster& cluster,
                                                 const UndeleteOptions& options) {
  return Undeletion(cluster, options).run(task);
}

}  // namespace taffrail::admin
