#include "registry/store.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/conditional_append.h"
#include "client/retry.h"
#include "registry/change_text.h"

namespace taffrail::registry {
namespace {

const NoteKind kNoteAppend("registry.append");
const NoteKind kNoteConflict("registry.conflict");
const NoteKind kNoteRecognize("registry.recognize");

/// A gateway learns of another's changes at least this often, even without requests.
constexpr Duration kPollInterval = 1_s;
constexpr Duration kMetadataAgeMax = 5_s;
constexpr uint32_t kFailuresPerCluster = 16;
/// After a conflict, how long a writer waits for the other batch to commit.
constexpr Duration kConflictWait = 100_ms;

}  // namespace

struct Store::Write {
  const Decide& decide;
  const Access& access;
  Instant deadline;
  std::optional<Limits> limits = {};
  std::string audited = {};
  bool is_topic_checked = false;
  bool is_behind = false;
  /// A batch that was sent without a clear response. It can commit only at `end`.
  bool is_unanswered = false;
  Batch batch = {};
  Offset end = {};
  std::string token = {};
  std::optional<Outcome<>> result = {};
};

Store::Store(Runtime& runtime, std::function<client::ClusterOptions()> connect, std::string topic)
    : runtime_(runtime),
      connect_(std::move(connect)),
      topic_(std::move(topic)),
      follower_(runtime, topic_) {}

void Store::start() {
  runtime_.spawn(scope_, "registry/reader", [this](Task& task) { run_reader(task); });
}

void Store::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
  if (cluster_) cluster_->close(task);
}

void Store::run_reader(Task& task) {
  for (bool is_failing = false;;) {
    const Instant deadline = runtime_.now() + 60_s;
    const Result<> done =
        retry(task, deadline, [&] { return read(task, std::nullopt, Duration(), deadline); });
    if (task.cancelled()) return;
    if (!done && !is_failing)
      runtime_.log().warn("registry", "cannot read {}, and serves only the ids that it knows: {}",
                          topic_, done.error().message);
    if (done && is_failing) runtime_.log().info("registry", "can read {} again", topic_);
    is_failing = !done;
    if (!runtime_.sleep_for(task, kPollInterval)) return;
  }
}

Store::ClusterPtr Store::cluster(Task& task) {
  if (cluster_ && !(needs_new_cluster_ && cluster_.use_count() == 1)) return cluster_;
  needs_new_cluster_ = false;
  client::ClusterOptions options = connect_();
  options.metadata_age_max = kMetadataAgeMax;
  const ClusterPtr old =
      std::exchange(cluster_, std::make_shared<client::Cluster>(runtime_, std::move(options)));
  if (old) {
    for (const auto& [id, broker] : old->brokers())
      cluster_->learn_broker(id, broker.at, broker.rack);
    old->close(task);
  }
  return cluster_;
}

std::optional<Endpoint> Store::leader() const {
  const client::TopicView* view = cluster_ ? cluster_->find_topic(topic_) : nullptr;
  if (view == nullptr || view->partitions.empty() || failed_reads_ > 0) return std::nullopt;
  const auto broker = cluster_->brokers().find(view->partitions.front().leader);
  if (broker == cluster_->brokers().end()) return std::nullopt;
  return broker->second.at;
}

// The broker that supplied the metadata may be cut off from the others, so another one is asked.
void Store::recover(Task& task, client::Cluster& cluster, const Error& error, Instant deadline) {
  if (error.code == Errc::kRefused) needs_new_cluster_ = true;
  cluster.forget_leader({topic_, 0}, INT32_MAX);
  if (cluster.brokers().size() < 2 || error.code == Errc::kRefused) return;
  const uint64_t index = runtime_.random().below(cluster.brokers().size());
  const client::BrokerView broker =
      std::next(cluster.brokers().begin(), static_cast<ptrdiff_t>(index))->second;
  if (cluster.connect(task, broker.id, std::min(deadline, runtime_.now() + 500_ms)))
    cluster.prefer(broker.at);
}

Result<> Store::read(Task& task, std::optional<uint64_t> ticket, Duration wait, Instant deadline) {
  // A read that waits for records holds up all others, so it is left out if they have arrived.
  const auto is_served = [&, began_at = follower_.position()] {
    if (ticket) return last_catch_up_done_ > *ticket;
    return wait > Duration() && follower_.position() > began_at;
  };
  while (is_reading_ && !is_served())
    if (const Result<> woken = readers_.wait(task, deadline); !woken)
      return fail(woken.error().code, "it has not been read to its end yet");
  if (is_served()) return {};
  is_reading_ = true;
  const ClusterPtr brokers = cluster(task);
  const uint64_t number = ticket ? ++catch_ups_begun_ : 0;
  const Result<> done = ticket ? follower_.catch_up(task, *brokers, deadline)
                               : follower_.read_on(task, *brokers, wait, deadline);
  if (done && ticket) last_catch_up_done_ = number;
  // The client never goes back to a lower leader epoch, but a cluster that has lost disks may.
  failed_reads_ = done ? 0 : failed_reads_ + 1;
  if (!done && failed_reads_ % kFailuresPerCluster == 0) needs_new_cluster_ = true;
  if (!done) recover(task, *brokers, done.error(), deadline);
  is_reading_ = false;
  readers_.notify_all();
  return done;
}

Result<> Store::retry(Task& task, Instant deadline, const std::function<Result<>()>& attempt) {
  std::optional<Error> last;
  int refusals = 0;
  const auto is_worth_repeating = [&](const Error& error) {
    // After one refusal, the credentials are fetched again.
    const bool is_final = error.code == Errc::kRefused && ++refusals > 2;
    // An attempt that the deadline cuts short says less than the one before it.
    if (is_final || !last || runtime_.now() < deadline) last = error;
    return !is_final;
  };
  if (client::retry_if(task, runtime_, {10_ms, 500_ms}, deadline, attempt, is_worth_repeating))
    return {};
  return std::unexpected(*last);
}

Outcome<> Store::catch_up(Task& task, Instant deadline) {
  const uint64_t ticket = catch_ups_begun_;
  const Result<> done =
      retry(task, deadline, [&] { return read(task, ticket, Duration(), deadline); });
  if (done) return {};
  return refuse(rest::kStoreFailed, fmt::format("The registry cannot read its topic {}: {}", topic_,
                                                done.error().message));
}

std::string Store::obstacle_of(const TopicLeader::Settings& settings) const {
  if (!settings.defect.empty() || settings.checks_offsets) return settings.defect;
  return fmt::format(
      "topic {} lacks {}=true, so a mirror or another registry may be writing it. Promote that "
      "mirror, "
      "or else stop that registry, and run `taffrail schema adopt`",
      topic_, kCheckOffsetsConfig);
}

Outcome<std::string> Store::obstacle(Task& task, Instant deadline) {
  std::string found;
  const Result<> done = retry(task, deadline, [&]() -> Result<> {
    TRY(read(task, catch_ups_begun_, Duration(), deadline));
    if (!follower_.topic_id()) return {};
    const ClusterPtr brokers = cluster(task);
    const TopicLeader leader = TRY(TopicLeader::find(task, *brokers, topic_, deadline));
    found = obstacle_of(TRY(leader.settings(task, deadline)));
    return {};
  });
  if (done) return found;
  return refuse(rest::kStoreFailed, fmt::format("The registry cannot describe its topic {}: {}",
                                                topic_, done.error().message));
}

Outcome<> Store::commit(Task& task, const Access& access, const Decide& decide) {
  const Instant deadline = access.deadline;
  const Result<FairTurns::Held> turn = writing_.take(task, access.user, deadline);
  if (!turn)
    return refuse(rest::kStoreFailed,
                  "Nothing was changed: earlier changes are still being written");
  Write write{decide, access, deadline};
  const Result<> done = retry(task, deadline, [&]() -> Result<> {
    while (!write.result) {
      if (runtime_.now() >= deadline) return fail(Errc::kTimedOut, "other writers came first");
      TRY(try_write(task, write));
    }
    return {};
  });
  if (write.is_unanswered)
    return refuse(rest::kOperationTimedOut,
                  fmt::format("The change may have taken effect, or may still do so. Its "
                              "write to {} was not confirmed: {}",
                              topic_, done ? write.result->error().message : done.error().message));
  if (!done)
    return refuse(rest::kStoreFailed,
                  fmt::format("Nothing was changed, because the registry cannot write its "
                              "topic {}: {}",
                              topic_, done.error().message));
  // Reading the batch back spares the next writer a conflict, and stops a deleted id being served.
  if (write.result->has_value() && !write.batch.empty() && follower_.position() <= write.end)
    (void)read(task, std::nullopt, kConflictWait, std::min(deadline, runtime_.now() + 1_s));
  return *write.result;
}

// Success without a result means that the next attempt can begin at once.
Result<> Store::try_write(Task& task, Write& write) {
  if (write.is_behind || !follower_.is_settled()) {
    const bool is_at_end = follower_.is_settled() && follower_.position() == write.end;
    TRY(read(task, std::nullopt, is_at_end ? kConflictWait : Duration(), write.deadline));
    write.is_behind = false;
  }
  // A request such as "delete the latest version" must not be decided twice.
  if (write.is_unanswered && follower_.fate() == Follower::Fate::kCommitted) {
    runtime_.note(kNoteRecognize, [&](Note& note) {
      note.says("finds its unanswered batch at offset {} of {}", write.end.value, topic_)
          .about(subject::offsets(topic_ + "-0", write.end.value, write.end.value));
    });
    write.is_unanswered = false;
    write.result.emplace();
    return {};
  }
  if (write.is_unanswered && follower_.fate() == Follower::Fate::kUnknown) {
    write.result =
        refuse(rest::kOperationTimedOut, "its record was removed before it could be read back");
    return {};
  }
  if (follower_.fate() == Follower::Fate::kOvertaken) write.is_unanswered = false;
  if (!follower_.is_settled()) return {};
  if (write.is_unanswered && follower_.position() != write.end) {
    write.result = refuse(rest::kOperationTimedOut, "the log was cut meanwhile");
    return {};
  }
  if (!write.is_unanswered) {
    Outcome<Batch> batch = write.decide(table());
    write.batch.clear();
    if (!batch) write.result = std::unexpected(std::move(batch).error());
    if (batch && batch->empty()) write.result.emplace();
    if (write.result) return {};
    write.batch = *std::move(batch);
    write.end = follower_.position();
    write.token = fmt::format("{:016x}", runtime_.random().next());
    follower_.watch(write.token);
  }
  write.is_behind = true;
  const ClusterPtr brokers = cluster(task);
  const Result<> sent = send(task, *brokers, write);
  if (!sent) recover(task, *brokers, sent.error(), write.deadline);
  return sent;
}

// The table may have moved on since the decision, but then the append fails. A batch that may have
// been appended is sent again as it is. The audit line comes first, so no crash can lose it.
Outcome<> Store::admit(Write& write) const {
  if (write.is_unanswered) return {};
  std::vector<StoredRecord> records;
  for (RawRecord& raw : write.batch) {
    const StoredRecord& record = records.emplace_back(read_record(raw.key, raw.value));
    if (!write.limits) continue;
    raw.author = table().usage().author_for(record, write.access.author);
    TRY(table().usage().check(record, raw.author, *write.limits));
  }
  const std::string text = change_text(records);
  if (std::exchange(write.audited, text) != text) write.access.audit_change(text);
  return {};
}

Result<> Store::send(Task& task, client::Cluster& cluster, Write& write) {
  const std::optional<TopicId> decided_on = follower_.watched_topic();
  if (!decided_on) {
    const Result<> created = create_topic(task, cluster, topic_, write.deadline);
    if (!created && created.error().cause == Cause::kUnknownConfig) {
      write.result =
          refuse(rest::kNotPermitted, fmt::format("The registry is read-only: it needs Taffrail's "
                                                  "topic config {}, which these brokers lack",
                                                  kCheckOffsetsConfig));
      return {};
    }
    if (!created && client::kafka_code(created.error()) == protocol::ErrorCode::kPolicyViolation) {
      write.result =
          refuse(rest::kNotPermitted, "The registry is read-only: " + created.error().message);
      return {};
    }
    TRY(created);
    return read(task, catch_ups_begun_, Duration(), write.deadline);
  }
  const TopicLeader leader = TRY(TopicLeader::find(task, cluster, topic_, write.deadline));
  if (leader.topic_id() != *decided_on) return fail(Errc::kUnavailable, "the topic was replaced");
  if (!write.is_topic_checked) {
    const TopicLeader::Settings settings = TRY(leader.settings(task, write.deadline));
    const std::string found = obstacle_of(settings);
    if (!found.empty())
      write.result = refuse(rest::kNotPermitted, "The registry is read-only: " + found);
    if (write.result) return {};
    write.is_topic_checked = true;
    write.limits = settings.limits;
    if (settings.least_id > least_id_) {
      least_id_ = settings.least_id;
      return {};
    }
  }
  if (Outcome<> admitted = admit(write); !admitted) {
    write.result = std::move(admitted);
    return {};
  }
  return append(task, leader, write);
}

Result<> Store::append(Task& task, const TopicLeader& leader, Write& write) {
  // A leader without the config refuses every base offset but 0, which it takes for no condition.
  // So offset 0 gets a record that does no harm wherever it lands.
  const bool opens = write.end == Offset(0);
  const Batch opener{write_record({.kind = StoredRecord::kNoop, .tombstone = true})};
  const Offset end = write.end;
  runtime_.note(kNoteAppend, [&](Note& note) {
    const Batch& batch = opens ? opener : write.batch;
    note.says("appends {} records to {} if it ends at offset {}; the last has the key {}",
              batch.size(), topic_, end.value, batch.back().key)
        .about(subject::offsets(topic_ + "-0", end.value, end.value + std::ssize(batch) - 1));
  });
  const Result<> appended =
      leader.append(task, end, opens ? opener : write.batch, write.token, write.deadline);
  if (appended) {
    write.is_unanswered = false;
    if (!opens) write.result.emplace();
    return {};
  }
  switch (appended.error().code) {
    case Errc::kFenced:
      runtime_.note(kNoteConflict, [&](Note& note) {
        note.says("reads on, because {} does not end at offset {}", topic_, end.value)
            .about(subject::offsets(topic_ + "-0", end.value, end.value));
      });
      return {};
    case Errc::kTooLarge:
      write.result = refuse(
          rest::kSchemaTooLarge,
          "The change is too large for the topic's max.message.bytes: " + appended.error().message);
      return {};
    case Errc::kInvalid:
      write.is_topic_checked = false;
      return appended;
    case Errc::kRefused:
      return appended;
    default:
      write.is_unanswered = !opens;
      return appended;
  }
}

}  // namespace taffrail::registry
