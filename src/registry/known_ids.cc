#include "registry/known_ids.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "client/gateway_options.h"
#include "client/retry.h"
#include "registry/guid.h"
#include "registry/reading.h"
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
    SchemaGuid guid;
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
    subjects_[subject][record.version] = {record.id, record.deleted, guid_of(record.definition)};
    changed_.insert(subject);
    return 1;
  }
  const auto found = subjects_.find(subject);
  if (found == subjects_.end()) return 0;
  Versions& versions = found->second;
  if (record.kind == StoredRecord::kSchema) {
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
      SubjectSchemas all;
      for (const auto& [number, version] : subjects_[subject]) {
        all.ids.push_back(version.id);
        all.guids.push_back(version.guid);
      }
      std::ranges::sort(all.ids);
      std::ranges::sort(all.guids);
      if (all.ids.empty()) subjects_.erase(subject);
      changes[std::move(subject)] =
          all.ids.empty() ? nullptr : std::make_shared<SubjectSchemas>(std::move(all));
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
  Result<> read_to_end(Task& task, Instant deadline);
  Result<> read_from(Task& task, const TopicLeader& leader, Instant deadline);
  void apply(Task& task, const std::vector<client::ConsumedRecord>& records);
  void start_again(Offset from, std::string_view why);

  Runtime& runtime_;
  const std::function<security::GatewayAccess()> access_;
  const client::TopicPartition partition_{std::string(security::kSchemasTopic), 0};
  std::optional<client::Cluster> cluster_;
  TopicId topic_id_;
  Reading reading_;
  VersionIds versions_;
  /// Not updated during a catch-up: a part of the log may hold a version without its deletion.
  std::shared_ptr<const SubjectIds> complete_;
};

void KnownIds::start_again(Offset from, std::string_view why) {
  if (reading_.position() > Offset(0))
    runtime_.note(kNoteRereadIds, [&](Note& note) {
      note.says("reads the schema ids again from offset {}, because {}", from.value, why);
    });
  reading_ = Reading(from);
  versions_ = {};
}

Result<> KnownIds::catch_up(Task& task, Instant deadline) {
  if (!cluster_) {
    client::ClusterOptions options = TRY(client::options_for_schemas(runtime_.entropy(), access_));
    options.connection.client_id = "taffrail-validation";
    options.backoff_max = 250_ms;
    cluster_.emplace(runtime_, std::move(options));
  }
  const Offset began_at = reading_.position();
  if (Result<> read = read_to_end(task, deadline); !read) {
    if (read.error().code == Errc::kTimedOut && reading_.position() > began_at)
      return fail(Errc::kTimedOut, fmt::format("the node is still reading it, at offset {}",
                                               reading_.position().value));
    // The authority of the brokers' certificates may have changed.
    if (read.error().code == Errc::kRefused) close(task);
    return read;
  }
  if (auto ids = versions_.ids(task); ids != complete_) {
    complete_ = std::move(ids);
    runtime_.note(kNoteKnownIds, [&](Note& note) {
      note.says("validates records with the schema ids below offset {}", reading_.position().value);
    });
  }
  return {};
}

Result<> KnownIds::read_to_end(Task& task, Instant deadline) {
  bool is_gone = false;
  const auto attempt = [&]() -> Result<> {
    const auto leader = TopicLeader::find(task, *cluster_, partition_.topic, deadline);
    is_gone = !leader && leader.error().code == Errc::kNotFound;
    if (is_gone || (leader && leader->topic_id() != topic_id_)) {
      start_again(Offset(0), "the topic was deleted");
      complete_ = nullptr;
    }
    return leader ? read_from(task, *leader, deadline) : std::unexpected(leader.error());
  };
  return client::retry_if(task, *cluster_, deadline, attempt, [&](const Error& error) {
    cluster_->forget_leader(partition_, INT32_MAX);
    return !is_gone && error.code != Errc::kRefused;
  });
}

Result<> KnownIds::read_from(Task& task, const TopicLeader& leader, Instant deadline) {
  topic_id_ = leader.topic_id();
  const Offset end = TRY(leader.confirmed_end(task, deadline));
  if (TRY(reading_.check(task, leader, end, deadline)) != Reading::Continuity::kWhole)
    start_again(Offset(0), "the log may have lost records that it had read");
  // ListOffsets names the topic, so even without new records one fetch has to confirm its id.
  do {
    const Offset before = reading_.position();
    const client::Page page = TRY(leader.fetch(task, before, Duration(), deadline));
    if (page.start > before) start_again(page.start, "the log now starts there");
    TRY(reading_.take(leader, page, [&](const auto& records) { apply(task, records); }));
    if (reading_.position() == before && reading_.position() < end)
      return fail(Errc::kUnavailable, fmt::format("{} has no committed batch at offset {} yet",
                                                  partition_.text(), before.value));
    if (reading_.position() >= end && !TRY(reading_.resolve_doubt(task, leader, deadline)))
      start_again(Offset(0), "compaction has removed records meanwhile");
  } while (reading_.position() < end);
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
