#include "registry/known_ids.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "client/gateway_options.h"
#include "registry/records.h"
#include "registry/topic.h"
#include "security/identity.h"

namespace taffrail::registry {
namespace {

const NoteKind kNoteKnownIds("registry.known_ids");
const NoteKind kNoteRereadIds("registry.reread_ids");

constexpr size_t kKnownIdsBytesMax = 8 << 20;  ///< The records that are held at a time.

uint64_t hash_of_offset(Offset offset) { return mix64(0, static_cast<uint64_t>(offset.value)); }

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
  /// The records before `end` were applied earlier than a fetch that skipped offsets.
  struct Doubt {
    Offset end;
    uint64_t digest;  ///< The digest of their offsets from `checked` on.
    Offset checked;
  };

  Result<> read_to_end(Task& task, Instant deadline);
  Result<> read_from(Task& task, const TopicLeader& leader, Instant deadline);
  Result<> read_more(Task& task, const TopicLeader& leader, Instant deadline);
  Result<> resolve_doubt(Task& task, const TopicLeader& leader, Instant deadline);
  void apply(Task& task, const std::vector<client::ConsumedRecord>& records);
  void start_again(Offset from, std::string_view why);

  Runtime& runtime_;
  const std::function<security::GatewayAccess()> access_;
  const client::TopicPartition partition_{std::string(security::kSchemasTopic), 0};
  std::optional<client::Cluster> cluster_;
  TopicId topic_id_;
  Offset start_{0};
  Offset position_{0};
  int32_t record_epoch_ = -1;  ///< The leader epoch of the last batch that was read.
  int32_t leader_epoch_ = -1;  ///< The last leader that was seen to have that batch.
  uint64_t digest_ = 0;        ///< The sum of the hashes of all applied offsets.
  std::optional<Doubt> doubt_;
  VersionIds versions_;
  /// Not updated during a catch-up: a part of the log may hold a version without its deletion.
  std::shared_ptr<const SubjectIds> complete_;
};

void KnownIds::start_again(Offset from, std::string_view why) {
  if (position_ > Offset(0))
    runtime_.note(kNoteRereadIds, [&](Note& note) {
      note.says("reads the schema ids again from offset {}, because {}", from.value, why);
    });
  start_ = position_ = from;
  digest_ = 0;
  doubt_.reset();
  record_epoch_ = -1;
  versions_ = {};
}

Result<> KnownIds::catch_up(Task& task, Instant deadline) {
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
    const auto leader = TopicLeader::find(task, *cluster_, partition_.topic, deadline);
    const bool is_gone = !leader && leader.error().code == Errc::kNotFound;
    if (is_gone || (leader && leader->topic_id() != topic_id_)) {
      start_again(Offset(0), "the topic was deleted");
      complete_ = nullptr;
    }
    const Result<> read =
        leader ? read_from(task, *leader, deadline) : std::unexpected(leader.error());
    if (read) return {};
    cluster_->forget_leader(partition_, INT32_MAX);
    const Instant next = runtime_.now() + pause.next();
    if (is_gone || read.error().code == Errc::kRefused || next >= deadline) return read;
    TRY(runtime_.sleep_until(task, next));
  }
}

Result<> KnownIds::read_from(Task& task, const TopicLeader& leader, Instant deadline) {
  topic_id_ = leader.topic_id();
  const Offset end = TRY(leader.confirmed_end(task, deadline));
  bool is_cut = end < position_;
  if (!is_cut && leader.epoch() != leader_epoch_ && record_epoch_ >= 0)
    is_cut = !TRY(leader.has_epoch_until(task, record_epoch_, position_, deadline));
  if (is_cut) start_again(Offset(0), "the log has lost records that it had read");
  if (doubt_ && leader.epoch() != leader_epoch_) start_again(Offset(0), "the leader has changed");
  leader_epoch_ = leader.epoch();
  // ListOffsets names the topic, so even without new records one fetch has to confirm its id.
  do {
    const Offset before = position_;
    TRY(read_more(task, leader, deadline));
    if (position_ == before && position_ < end)
      return fail(Errc::kUnavailable, fmt::format("{} has no committed batch at offset {} yet",
                                                  partition_.text(), before.value));
    if (position_ >= end) TRY(resolve_doubt(task, leader, deadline));
  } while (position_ < end);
  return {};
}

Result<> KnownIds::read_more(Task& task, const TopicLeader& leader, Instant deadline) {
  const TopicLeader::Page page = TRY(leader.fetch(task, position_, Duration(), deadline));
  if (page.start > position_) {
    start_again(page.start, "the log now starts there");
    return {};
  }
  const client::Fetched fetched =
      TRY(client::read_fetched(page.batches, position_, page.aborted, nullptr, kKnownIdsBytesMax));
  // A gap means that compaction may have removed a deletion that this reader has not seen.
  if (fetched.next - position_ != std::ssize(fetched.records) && position_ > start_)
    doubt_ = {position_, digest_, start_};
  apply(task, fetched.records);
  position_ = fetched.next;
  if (fetched.leader_epoch >= 0) record_epoch_ = fetched.leader_epoch;
  return {};
}

// A fetch that skips offsets may have missed the tombstone of a version that an earlier fetch
// brought. Compaction removes a tombstone only after that version's record, so the ids are right if
// the same replica still has all the earlier records. The progress is kept after an error.
Result<> KnownIds::resolve_doubt(Task& task, const TopicLeader& leader, Instant deadline) {
  if (!doubt_) return {};
  while (doubt_->checked < doubt_->end) {
    const Offset from = doubt_->checked;
    const TopicLeader::Page page = TRY(leader.fetch(task, from, Duration(), deadline));
    const client::Fetched fetched =
        TRY(client::read_fetched(page.batches, from, page.aborted, nullptr, kKnownIdsBytesMax));
    if (fetched.next <= from) break;
    for (const client::ConsumedRecord& record : fetched.records)
      if (record.offset < doubt_->end) doubt_->digest -= hash_of_offset(record.offset);
    doubt_->checked = fetched.next;
  }
  if (doubt_->digest != 0) start_again(Offset(0), "compaction has removed records meanwhile");
  doubt_.reset();
  return {};
}

void KnownIds::apply(Task& task, const std::vector<client::ConsumedRecord>& records) {
  constexpr size_t kWorkPerTurn = 64 << 10;  // In bytes of JSON, or in versions.
  const LowPriority low_priority(task);
  size_t work = 0;
  for (const client::ConsumedRecord& record : records) {
    digest_ += hash_of_offset(record.offset);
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
