#include "registry/known_ids.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/plant.h"
#include "client/fetched.h"
#include "client/gateway_options.h"
#include "protocol/fetch.h"
#include "protocol/list_offsets.h"
#include "registry/records.h"
#include "security/identity.h"

namespace taffrail::registry {
namespace {

const NoteKind kNoteKnownIds("registry.known_ids");
const NoteKind kNoteRereadIds("registry.reread_ids");

/// The versions of the subjects that can belong to a topic.
class VersionIds {
 public:
  /// Returns the number of versions that it looked at.
  size_t apply(const StoredRecord& record);
  /// The ids after all records so far. Other fibers run meanwhile.
  std::shared_ptr<const SubjectIds> ids(Task& task);

 private:
  struct Version {
    int32_t id = 0;
    bool deleted = false;
  };
  using Versions = std::map<int32_t, Version>;

  static bool is_of_topic(std::string_view subject) {
    constexpr size_t kSubjectBytesMax = 255;  // A topic's name has at most 249.
    return subject.size() <= kSubjectBytesMax &&
           (subject.ends_with("-key") || subject.ends_with("-value"));
  }
  size_t clear_deleted(const std::string& subject, Versions& versions);

  std::map<std::string, Versions> subjects_;
  std::set<std::string> changed_;  ///< The subjects in which `ids_` is out of date.
  std::shared_ptr<const SubjectIds> ids_ = std::make_shared<SubjectIds>();
};

size_t VersionIds::clear_deleted(const std::string& subject, Versions& versions) {
  const size_t before = versions.size();
  if (std::erase_if(versions, [](const auto& each) { return each.second.deleted; }) > 0)
    changed_.insert(subject);
  return before;
}

size_t VersionIds::apply(const StoredRecord& record) {
  size_t seen = 0;
  if (record.kind == StoredRecord::kClearSubject && !record.tombstone && !record.subject)
    for (auto& [subject, versions] : subjects_) seen += clear_deleted(subject, versions);
  if (!record.subject || !is_of_topic(*record.subject)) return seen;
  const std::string& subject = *record.subject;
  if (record.kind == StoredRecord::kSchema && !record.tombstone) {
    subjects_[subject][record.version] = {record.id, record.deleted};
    changed_.insert(subject);
    return 1;
  }
  const auto found = subjects_.find(subject);
  if (found == subjects_.end()) return 0;
  Versions& versions = found->second;
  if (record.kind == StoredRecord::kSchema) {
    if (PLANT("H16 validation still accepts the id of a permanently deleted version")) return 0;
    if (versions.erase(record.version) > 0) changed_.insert(subject);
    return 1;
  }
  if (record.tombstone) return 0;
  if (record.kind == StoredRecord::kClearSubject) return clear_deleted(subject, versions);
  if (record.kind != StoredRecord::kDeleteSubject) return 0;
  for (auto& [number, version] : versions) version.deleted |= number <= record.version;
  return versions.size();
}

std::shared_ptr<const SubjectIds> VersionIds::ids(Task& task) {
  constexpr size_t kSubjectsPerTurn = 8192;
  while (!changed_.empty()) {
    SubjectIds::BySubject changes;
    while (!changed_.empty() && changes.size() < kSubjectsPerTurn) {
      std::string subject = std::move(changed_.extract(changed_.begin()).value());
      std::vector<int32_t> sorted;
      for (const auto& [number, version] : subjects_[subject]) sorted.push_back(version.id);
      std::ranges::sort(sorted);
      if (sorted.empty()) subjects_.erase(subject);
      changes[std::move(subject)] =
          sorted.empty() ? nullptr : std::make_shared<std::vector<int32_t>>(std::move(sorted));
    }
    ids_ = std::make_shared<SubjectIds>(ids_->with(changes));
    task.scheduler().yield(task);
  }
  return ids_;
}

class KnownIds final : public SubjectIdsReader {
 public:
  KnownIds(Runtime& runtime, std::function<security::GatewayAccess()> access)
      : runtime_(runtime), access_(std::move(access)) {}

  Result<> catch_up(Task& task, Instant deadline) override;
  std::shared_ptr<const SubjectIds> ids() const override { return complete_; }
  void close(Task& task) override {
    if (cluster_) cluster_->close(task);
    cluster_.reset();
  }

 private:
  /// The leader of the topic, for one attempt.
  struct Source {
    client::KafkaConnection& connection;
    client::LeaderView leader;
    Instant deadline;
  };
  Result<> read_to_end(Task& task, Instant deadline);
  Result<> read_from(Task& task, const Source& source);
  Result<Offset> ask_for_end(Task& task, const Source& source);
  Result<> read_more(Task& task, const Source& source);
  void apply(Task& task, const std::vector<client::ConsumedRecord>& records);
  void start_again(Offset from, std::string_view why);

  Runtime& runtime_;
  const std::function<security::GatewayAccess()> access_;
  const client::TopicPartition partition_{std::string(security::kSchemasTopic), 0};
  std::optional<client::Cluster> cluster_;
  TopicId topic_id_;
  Offset position_{0};
  Instant last_fetch_;
  VersionIds versions_;
  /// Not updated during a catch-up: a part of the log may hold a version without its deletion.
  std::shared_ptr<const SubjectIds> complete_;
};

void KnownIds::start_again(Offset from, std::string_view why) {
  if (position_ > Offset(0))
    runtime_.note(kNoteRereadIds, [&](Note& note) {
      note.says("reads the schema ids again from offset {}, because {}", from.value, why);
    });
  position_ = from;
  versions_ = {};
}

Result<> KnownIds::catch_up(Task& task, Instant deadline) {
  // Compaction removes tombstones after a day by default, and a reader that was away misses them.
  constexpr Duration kAbsenceMax = 600_s;
  if (runtime_.now() - last_fetch_ > kAbsenceMax) start_again(Offset(0), "it was away for long");
  if (!cluster_) {
    client::ClusterOptions options = TRY(client::options_for_schemas(runtime_.entropy(), access_));
    options.connection.client_id = "taffrail-validation";
    options.backoff_max = 250_ms;
    cluster_.emplace(runtime_, std::move(options));
  }
  const Offset began_at = position_;
  if (Result<> read = read_to_end(task, deadline); !read) {
    if (read.error().code == Errc::kTimedOut && position_ > began_at)
      return fail(Errc::kTimedOut,
                  fmt::format("the node is still reading it, at offset {}", position_.value));
    // The authority of the brokers' certificates may have changed.
    if (read.error().code == Errc::kRefused) close(task);
    return read;
  }
  if (auto ids = versions_.ids(task); ids != complete_) {
    complete_ = std::move(ids);
    runtime_.note(kNoteKnownIds, [&](Note& note) {
      note.says("validates records with the schema ids below offset {}", position_.value);
    });
  }
  return {};
}

Result<> KnownIds::read_to_end(Task& task, Instant deadline) {
  for (client::Backoff pause = cluster_->backoff();;) {
    const Result<client::LeaderView> leader = cluster_->leader(task, partition_, deadline);
    if (leader ? leader->topic_id != topic_id_ : leader.error().code == Errc::kNotFound) {
      start_again(Offset(0), "the topic was deleted");
      complete_ = nullptr;
    }
    if (!leader) return std::unexpected(leader.error());
    topic_id_ = leader->topic_id;
    const auto connection = cluster_->connect(task, leader->broker, deadline);
    const Result<> read = connection ? read_from(task, {**connection, *leader, deadline})
                                     : std::unexpected(connection.error());
    if (read) return {};
    cluster_->forget_leader(partition_, leader->epoch);
    const Instant next = runtime_.now() + pause.next();
    if (read.error().code == Errc::kRefused || next >= deadline) return read;
    TRY(runtime_.sleep_until(task, next));
  }
}

// ListOffsets names the topic, so even without new records one fetch has to confirm its id.
Result<> KnownIds::read_from(Task& task, const Source& source) {
  const Offset end = TRY(ask_for_end(task, source));
  if (end < position_) start_again(Offset(0), "the log has lost its end");
  do {
    const Offset before = position_;
    TRY(read_more(task, source));
    if (position_ == before && position_ < end)
      return fail(Errc::kUnavailable,
                  fmt::format("{} has no batch at offset {}", partition_.text(), before.value));
  } while (position_ < end);
  return {};
}

Result<Offset> KnownIds::ask_for_end(Task& task, const Source& source) {
  protocol::ListOffsetsRequest request;
  request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  request.topics.emplace_back().name = partition_.topic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.current_leader_epoch = source.leader.epoch;
  asked.timestamp = protocol::ListOffsetsTimestamp::kLatest;
  const auto response = TRY(source.connection.call(task, request, source.deadline));
  if (response.topics.size() != 1 || response.topics[0].partitions.size() != 1)
    return client::mismatched_response("ListOffsets");
  const auto& found = response.topics[0].partitions[0];
  if (found.error_code != protocol::ErrorCode::kNone)
    return std::unexpected(client::kafka_error(found.error_code, partition_.text()));
  return found.offset;
}

Result<> KnownIds::read_more(Task& task, const Source& source) {
  constexpr int32_t kFetchBytes = 256 << 10;
  constexpr size_t kHeldBytesMax = 4 << 20;
  protocol::FetchRequest request;
  request.max_bytes = kFetchBytes;
  request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  request.topics.push_back({partition_.topic,
                            topic_id_,
                            {{.current_leader_epoch = source.leader.epoch,
                              .fetch_offset = position_,
                              .partition_max_bytes = kFetchBytes}}});
  const auto response = TRY(source.connection.call(task, request, source.deadline));
  if (response.responses.size() != 1 || response.responses[0].partitions.size() != 1)
    return client::mismatched_response("Fetch");
  const auto& part = response.responses[0].partitions[0];
  if (part.error_code == protocol::ErrorCode::kOffsetOutOfRange) {
    start_again(std::max(part.log_start_offset, Offset(0)), "its position is outside the log");
    last_fetch_ = runtime_.now();
    return {};
  }
  if (part.error_code != protocol::ErrorCode::kNone)
    return std::unexpected(client::kafka_error(part.error_code, partition_.text()));
  std::vector<client::AbortedRange> aborted;
  if (part.aborted_transactions)
    for (const auto& each : *part.aborted_transactions)
      aborted.push_back({each.producer_id, each.first_offset});
  const client::Fetched fetched =
      TRY(client::read_fetched(part.records.flat(), position_, aborted, nullptr, kHeldBytesMax));
  apply(task, fetched.records);
  position_ = fetched.next;
  last_fetch_ = runtime_.now();
  return {};
}

void KnownIds::apply(Task& task, const std::vector<client::ConsumedRecord>& records) {
  constexpr size_t kWorkPerTurn = 64 << 10;  // In bytes of JSON, or in versions.
  const LowPriority low_priority(task);
  size_t work = 0;
  for (const client::ConsumedRecord& record : records) {
    work += client::held_bytes(record) + versions_.apply(read_record(record.key, record.value));
    if (work < kWorkPerTurn) continue;
    work = 0;
    task.scheduler().yield(task);
  }
}

}  // namespace

std::unique_ptr<SubjectIdsReader> open_known_ids(Runtime& runtime,
                                                 std::function<security::GatewayAccess()> access) {
  return std::make_unique<KnownIds>(runtime, std::move(access));
}

}  // namespace taffrail::registry
