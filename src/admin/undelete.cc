#include "admin/undelete.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/mirror/mirrors.h"
#include "admin/mirror/site.h"
#include "admin/trash.h"
#include "admin/undelete_space.h"
#include "base/internal_topics.h"
#include "client/admin/access_admin.h"
#include "client/admin/admin.h"
#include "client/retry.h"
#include "consensus/raft/configuration.h"
#include "controller/mirror/denials.h"
#include "partition/topic_config.h"
#include "protocol/messages/delete_topics.h"
#include "record/builder.h"
#include "record/control.h"

namespace taffrail::admin {
namespace {

constexpr int32_t kUndeletePartitionsMax = 1'000'000;
constexpr ByteCount kUndeleteAppendBytes = 4_MiB;

bool has_records(const BatchView& batch) { return !batch.is_control() && batch.record_count() > 0; }

// Compaction keeps only committed records, so these need no marker.
bool is_known_committed(const ClosedLog& log, const BatchView& batch) {
  return has_records(batch) && batch.base_offset() < log.clean_point;
}

/// What the first reading has found in one partition.
struct CopyPlan {
  struct Stretch {
    const ClosedLog* log = nullptr;
    Offset from;
    Offset end;
    bool splits_transaction = false;
  };
  std::vector<const ClosedLog*> logs;  ///< The most up-to-date first.
  /// Both readings take a batch from the same log, because replicas compact at different times.
  std::vector<Stretch> stretches;
  std::map<ProducerId, Offset> open;
  std::map<ProducerId, Offset> undecided;  ///< Like `open`, for records that need the marker.
  /// The ends of aborted and open transactions, by their producers and first offsets.
  std::map<std::pair<ProducerId, Offset>, Offset> omitted;
  Offset start;  ///< It may lie within a batch.
  UndeletedPartition result;

  /// Whether one log may give a record whose tombstone or marker a later one has forgotten, or has
  /// given up in an unclean election.
  bool may_mix_states() const {
    Offset least(INT64_MAX);
    for (const Stretch& stretch : stretches) {
      if (stretch.log->forgotten_below > std::max(stretch.from, least)) return true;
      if (stretch.splits_transaction && stretch.from < stretch.log->clean_point) return true;
      least = std::min(least, stretch.log->forgotten_below);
    }
    return false;
  }
  void note(const ClosedLog& log, const BatchView& batch) {
    if (has_records(batch) && batch.is_transactional()) {
      open.try_emplace(batch.producer_id(), batch.base_offset());
      if (!is_known_committed(log, batch))
        undecided.try_emplace(batch.producer_id(), batch.base_offset());
    } else if (const auto marker = read_end_marker(batch)) {
      undecided.erase(marker->producer);
      const auto ended = open.extract(marker->producer);
      if (ended && !marker->commit) omitted[{ended.key(), ended.mapped()}] = batch.base_offset();
    }
  }
  void omit_open(Offset end) {
    for (const auto& [producer, first] : std::exchange(open, {})) omitted[{producer, first}] = end;
    for (const auto& [producer, first] : std::exchange(undecided, {}))
      result.open.emplace_back(producer, first);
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
  using Visit = std::function<Result<>(const ClosedLog&, const BatchView&)>;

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
  Result<> choose_stretches(Task& task, size_t partition,
                            const std::vector<const ClosedLog*>& preferred);
  Result<> append(Task& task, MirrorRequest& request);
  Result<> copy(Task& task, const PartitionKey& key);
  /// Drops the configs that need a bucket, if the cluster refuses them.
  Result<> try_creation(Task& task, client::NewTopic& topic);
  Result<> copy_denials(Task& task);
  Result<MirrorTopic> create(Task& task, const client::NewTopic& topic, const TopicId& source);
  Result<> fill(Task& task, const MirrorTopic& topic);
  Error give_up(Task& task, const MirrorTopic& topic, Error why);

  client::Cluster& cluster_;
  const UndeleteOptions& options_;
  const std::string name_;
  Instant listed_at_ = cluster_.runtime().now();
  TrashListing found_;
  std::vector<CopyPlan> plans_;
  std::optional<CopySpace> space_;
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
      TRY(note_incomplete(p,
                          "no majority of its replicas has an intact log in the trash, which "
                          "brokers empty on a full disk"));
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
  Result<TrashReply> reply = client::retry_if(
      task, cluster_, deadline,
      [&] { return ask_trash(task, cluster_, log.replica.node, request, deadline); },
      [](const Error& error) { return error.code != Errc::kInvalid; });
  if (reply) return reply;
  return fail(reply.error(),
              fmt::format("partition {} on broker {}", log.key.partition, log.replica.node.value));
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
      if (batch->base_offset() < stretch.end) TRY(visit(*stretch.log, *batch));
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
  Offset at = best.start;
  for (const ClosedLog* log : made.logs)
    if (log->last.term == best.last.term) at = std::max(at, log->start);
  made.start = at;
  if (at > Offset(0) && found_.topic && TopicConfig::from(found_.topic->configs).is_tiered)
    TRY(note_incomplete(
        partition,
        fmt::format("the topic was tiered, and the trash begins at offset {} (`taffrail backup "
                    "restore --topics {} --at TIME` restores the earlier records)",
                    at.value, options_.name)));
  const CopyPlan blank = made;
  std::optional<CopyPlan> first;
  std::vector<const ClosedLog*> preferred = made.logs;
  for (size_t turn = 0; turn < preferred.size(); ++turn) {
    std::swap(preferred.front(), preferred[turn]);
    made = blank;
    const Result<> chosen = choose_stretches(task, partition, preferred);
    if (!chosen && first && options_.partial) continue;
    TRY(chosen);
    if (!made.may_mix_states()) return {};
    if (!first) first = made;
  }
  made = first.value_or(blank);
  const std::string earlier = std::exchange(made.result.incomplete, {});
  return note_incomplete(partition,
                         (earlier.empty() ? "" : earlier + ", and ") +
                             "its damaged logs may be compacted differently, so deleted keys or "
                             "aborted records may return, and committed records may be missing");
}

Result<> Undeletion::choose_stretches(Task& task, size_t partition,
                                      const std::vector<const ClosedLog*>& preferred) {
  CopyPlan& made = plans_[partition];
  const ClosedLog& best = *made.logs.front();
  const Visit note = [&](const ClosedLog& log, const BatchView& batch) {
    made.note(log, batch);
    return Result<>();
  };
  for (Offset at = made.start; at < best.end;) {
    const Offset from = at;
    Offset readable = best.end;
    // Another log stands in only for damage, and for the rest of its own compacted file.
    for (const ClosedLog* log : preferred) {
      if (at > from) break;
      if (log->start > from || !is_prefix(task, *log, best)) continue;
      const Offset end = std::min(log->end, std::max(readable, log->clean_point));
      CopyPlan::Stretch rest{log, from, end, !made.undecided.empty()};
      readable = std::min(readable, TRY(walk(task, rest, note)).value_or(readable));
      at = rest.from;
      if (at > from) made.stretches.push_back({log, from, at, rest.splits_transaction});
    }
    if (at > from) continue;
    TRY(note_incomplete(partition, fmt::format("no log can be read at offset {}", from.value)));
    made.omit_open(from);  // Their markers may lie in the gap.
    at = readable;
  }
  made.omit_open(best.end);
  return {};
}

// Commits the request's batches, and prepares it for the next ones. A repetition appends nothing.
Result<> Undeletion::append(Task& task, MirrorRequest& request) {
  const client::TopicPartition to{name_, request.partitions.front().key.partition};
  if (!request.batches.empty()) TRY(space_->check(task, request.batches.size()));
  const Instant deadline = cluster_.runtime().now() + options_.timeout * 4;
  Result<> has_space;
  const auto attempt = [&]() -> Result<MirrorReply> {
    const client::LeaderView leader = TRY(cluster_.leader(task, to, soon()));
    Result<MirrorReply> reply = ask_about_mirrors(task, cluster_, request, soon(), leader.broker);
    if (!reply) cluster_.forget_leader(to, leader.epoch);
    return reply;
  };
  const auto is_worth_repeating = [&](const Error& error) {
    const protocol::ErrorCode code = client::kafka_code(error);
    has_space =
        space_->check(task, code == protocol::ErrorCode::kKafkaStorageError ? INT32_MAX : 0);
    return has_space && (code == protocol::ErrorCode::kNone || protocol::is_retriable(code) ||
                         client::is_temporary(error));
  };
  const Result<MirrorReply> reply =
      client::retry_if(task, cluster_, deadline, attempt, is_worth_repeating);
  TRY(has_space);
  if (!reply) return fail(reply.error(), fmt::format("partition {}", to.partition));
  if (reply->partitions.size() != 1) return client::mismatched_response("DescribeCluster");
  request.partitions.front().end = reply->partitions.front().end;
  request.batches.clear();
  return {};
}

Result<> Undeletion::copy(Task& task, const PartitionKey& key) {
  CopyPlan& planned = plans_[static_cast<size_t>(key.partition)];
  if (planned.logs.empty()) return {};
  MirrorRequest request{.action = MirrorRequest::Action::kAppend,
                        .partitions = {{.key = key, .source_start = planned.start}}};
  Offset end;
  int64_t timestamp_ms = 0;
  const Visit send = [&](const ClosedLog& log, const BatchView& batch) -> Result<> {
    timestamp_ms = batch.max_timestamp();
    const bool lacks_commit = planned.omits(batch);
    if (lacks_commit && !is_known_committed(log, batch)) return {};
    if (request.batches.size() + batch.size_bytes() > kUndeleteAppendBytes)
      TRY(append(task, request));
    request.batches += as_text(lacks_commit ? without_transaction(batch).view() : batch.bytes());
    end = batch.next_offset();
    if (!batch.is_control())
      planned.result.records +=
          std::min<int64_t>(batch.record_count(), end.value - planned.start.value);
    return {};
  };
  for (CopyPlan::Stretch rest : planned.stretches)
    if (TRY(walk(task, rest, send)))
      return fail(Errc::kCorrupt, fmt::format("partition {} can no longer be read at offset {}",
                                              key.partition, rest.from.value));
  // An empty batch fills the log to its old end, so that no new record gets an old offset.
  if (const Offset old_end = planned.logs.front()->end; end < old_end) {
    BatchBuilder gap({.max_timestamp_ms = timestamp_ms,
                      .base_offset = Offset(old_end.value - 1),
                      .last_offset_delta = 0});
    request.batches += as_text(gap.finish().view());
  }
  return append(task, request);
}

// The cluster may have given up its bucket or its racks since the deletion.
Result<> Undeletion::try_creation(Task& task, client::NewTopic& topic) {
  const auto tried = client::Admin(cluster_).create_topic(task, topic, soon());
  // The limits of teams bind only this trial. The creation checks any other policy again.
  if (tried || client::kafka_code(tried.error()) == protocol::ErrorCode::kPolicyViolation)
    return {};
  if (client::kafka_code(tried.error()) == protocol::ErrorCode::kInvalidConfig)
    for (const char* name : {"taffrail.relay", "remote.storage.enable", "taffrail.backup"}) {
      if (!is_config_true({topic.configs.begin(), topic.configs.end()}, name)) continue;
      topic.configs.erase(name);
      options_.on_remark(fmt::format("the new topic lacks {}, because the cluster has refused: {}",
                                     name, tried.error().message));
      return try_creation(task, topic);
    }
  return std::unexpected(tried.error());
}

// The rules come first, because they protect the topic.
Result<> Undeletion::copy_denials(Task& task) {
  if (name_ == options_.name) return {};
  client::AccessAdmin access(cluster_);
  const auto rules = access.rules(task, {}, soon());
  if (!rules && client::kafka_code(rules.error()) == protocol::ErrorCode::kSecurityDisabled)
    return {};
  security::Rules own;
  for (const security::Rule& rule : TRY(rules)) own.add(rule);
  std::set<security::Rule> missing;
  find_missing_denials(own, own, options_.name, name_, missing);
  if (missing.empty()) return {};
  const MirrorReply all = TRY(describe_mirrors(task, cluster_, "", soon()));
  for (const MirrorStatus& mirror : all.mirrors) TRY(check_denials_stay(mirror.record, missing));
  TRY(access.add_rules(task, {missing.begin(), missing.end()}, soon()));
  options_.on_remark(fmt::format("{} gets the denials of {}", name_, options_.name));
  return {};
}

Result<MirrorTopic> Undeletion::create(Task& task, const client::NewTopic& topic,
                                       const TopicId& source) {
  // By this id the controller tells a repetition of the request from another undelete.
  TopicId attempt;
  attempt.high = cluster_.runtime().random().next();
  attempt.low = cluster_.runtime().random().next();
  MirrorRequest request{.action = MirrorRequest::Action::kChange};
  request.change.kind = MirrorChange::Kind::kCreate;
  request.change.topics.push_back({.name = name_,
                                   .partitions = static_cast<int32_t>(plans_.size()),
                                   .mirror = {.source_topic = source.text(), .source_id = attempt},
                                   .configs = {topic.configs.begin(), topic.configs.end()},
                                   .replicas = topic.replication_factor});
  const MirrorReply reply = TRY(ask_about_mirrors(task, cluster_, request, soon()));
  if (reply.topics.size() == 1 && reply.topics.front().mirror.source_id == attempt)
    return reply.topics.front();
  return fail(Errc::kNotFound, "the new topic has been deleted");
}

Result<> Undeletion::fill(Task& task, const MirrorTopic& topic) {
  for (int32_t p = 0; p < std::ssize(plans_); ++p) TRY(copy(task, {topic.id, p}));
  const MirrorRequest promotion{
      .action = MirrorRequest::Action::kChange,
      .change = {.kind = MirrorChange::Kind::kPromote, .topics = {topic}, .is_forced = true}};
  // A repetition finds that the role has changed.
  if (const Result<MirrorReply> done = ask_about_mirrors(task, cluster_, promotion, soon());
      !done && client::kafka_code(done.error()) != protocol::ErrorCode::kInvalidUpdateVersion)
    return std::unexpected(done.error());
  // Producers do not retry what a leader refuses before it has learnt of the change. The copy is
  // complete even if a leader does not answer.
  const Result<MirrorReply> known = MirrorSite(cluster_, soon()).await_roles(task, {{topic}});
  if (!known && known.error().code == Errc::kCancelled) return std::unexpected(known.error());
  return {};
}

// A copy that does not fit is purged, because the brokers would soon delete its source for space.
Error Undeletion::give_up(Task& task, const MirrorTopic& topic, Error why) {
  if (why.code == Errc::kNoSpace) {
    protocol::DeleteTopicsRequest purge{.purge = true};
    purge.topics.emplace_back().topic_id = topic.id;
    purge.timeout_ms = static_cast<int32_t>(std::min<int64_t>(options_.timeout.ms(), INT32_MAX));
    const auto done = cluster_.call_any(task, purge, soon());
    if (done && done->responses.size() == 1 &&
        done->responses.front().error_code == protocol::ErrorCode::kNone) {
      why.message +=
          ". The deleted topic is still in the trash. Free some space, for example with `taffrail "
          "trash purge`, add a broker, or ask for fewer replicas with --replicas";
      return why;
    }
  }
  return fail(why,
              fmt::format("the new topic {0} may be incomplete and read-only, so remove it with "
                          "`taffrail topic rm {0} --purge`, and undelete again",
                          name_))
      .error();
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
  // The policy of a stray is unknown, and the cluster's default may compact it.
  // A tiered topic was never compacted.
  if ((!found_.topic || is_config_true(old.configs, "remote.storage.enable")) &&
      topic.configs.emplace("cleanup.policy", "delete").second)
    options_.on_remark("the new topic gets cleanup.policy=delete, so that it is not compacted");
  // Old records would otherwise expire as they arrive.
  topic.configs["retention.ms"] = topic.configs["retention.bytes"] = "-1";
  TRY(try_creation(task, topic));
  for (size_t p = 0; p < plans_.size(); ++p) TRY(plan(task, p));
  std::vector<int64_t> sizes;
  sizes.reserve(plans_.size());
  for (const CopyPlan& one : plans_)
    sizes.push_back(one.logs.empty() ? 0 : one.logs[0]->size_bytes);
  space_.emplace(cluster_, name_, std::move(sizes));
  TRY(copy_denials(task));
  const MirrorTopic made = TRY(create(task, topic, id));
  if (const Result<> filled = fill(task, made); !filled)
    return std::unexpected(give_up(task, made, filled.error()));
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
