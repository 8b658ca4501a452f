// Takes a backup: a cut, the uploads up to it, and its manifest.
//
// While the ends are read, no commit is decided and every earlier one has all its markers. So a
// transaction has all its commit markers in the cut, or none (I-O3). Offsets are read before the
// records that they count, and schemas after the records that use them.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "api/mirrors.h"
#include "base/internal_topics.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/features.h"
#include "controller/mirror/filters.h"
#include "runtime/limit.h"
#include "security/identity.h"
#include "tier/backup/steward.h"
#include "tier/object/object.h"

namespace taffrail::tier::backup {
namespace {

const NoteKind kNoteCutStep("tier.cut_step");
const NoteKind kNoteCut("tier.cut");
const NoteKind kNoteBackup("tier.backup");

/// The longest hold of each attempt. Distant brokers would never finish within the first.
constexpr std::array<int32_t, 4> kHoldsMs{250, 250, 500, 1000};
constexpr int32_t kStepMs = 3000;

/// The topics that take part in a cut, with their numbers of partitions.
std::map<TopicId, size_t> members_of(const ClusterImage& image) {
  std::map<TopicId, size_t> members;
  for (const auto& [id, topic] : image.topics())
    if (topic.name == kTransactionsTopic || is_uploaded(image, topic))
      members[id] = topic.partitions.size();
  return members;
}

Manifest describe_metadata(BrokerContext& broker) {
  const ClusterImage& image = broker.controller().image();
  Manifest manifest{.cluster = broker.cluster_for_clients()};
  // The defaults of the cluster that restores it might delete more.
  ConfigMap defaults = keeping_configs(image, broker.id(), broker.config().static_configs);
  for (const std::string_view name : kDeletionConfigs)
    defaults.emplace(name, find_topic_config_by_synonym(name)->default_value);
  for (const auto& [id, topic] : image.topics()) {
    if (topic.name == kTransactionsTopic) continue;
    // A restore makes the copy of a registry writable, as a promotion would.
    const bool is_copied_registry =
        topic.name == security::kSchemasTopic && topic.mirror.follows(CopyOrigin::kMirror);
    manifest.topics.emplace_back(outline_of(image, topic)).configs = with_cluster_defaults(
        is_copied_registry ? configs_of_schemas(topic, true) : topic.configs, defaults);
  }
  for (const auto& [number, topic] : image.removals().topics())
    manifest.deleted.push_back(topic.id);
  for (const auto& [group, configs] : image.settings().groups)
    manifest.groups.push_back({group, configs});
  return manifest;
}

/// One attempt. It is made when the metadata is current.
class Cut {
 public:
  Cut(const Steward& steward, uint32_t number)
      : steward_(steward),
        number_((steward.term.value << 32) | number),
        members_(members_of(steward.image())),
        manifest_(describe_metadata(steward.shard.broker())) {
    manifest_.backup.time = steward.shard.broker().shard_clearances().agreed_time();
    // The cut may name an object that is replaced before the cut ends.
    lacks_objects(steward.recorded_damage());
  }

  /// Whether another attempt might do better.
  bool has_failed() const { return has_failed_; }

  Result<> read_offsets(Task& task, int32_t hold_ms, bool is_last, CutFigures& figures) {
    std::vector<TopicId> all, coordinators, offsets, records, schemas;
    for (const auto& [id, size] : members_) {
      const TopicRecord& topic = *steward_.image().find_topic(id);
      const std::string& name = topic.name;
      if (topic.mirror.is_being_recovered()) unrestored_.insert(id);
      all.push_back(id);
      (name == kTransactionsTopic        ? coordinators
       : name == kOffsetsTopic           ? offsets
       : name == security::kSchemasTopic ? schemas
                                         : records)
          .push_back(id);
    }
    TierReply starts;
    entries_ = steward_.ask(task, {.action = Action::kStarts, .timeout_ms = kStepMs, .topics = all},
                            &starts);
    // A deposed leader may answer too. The lower start skips no record.
    std::ranges::stable_sort(starts.queues, {}, &TierQueueStart::start);
    std::set<std::pair<PartitionKey, std::string>> seen;
    for (const TierQueueStart& queue : starts.queues)
      if (seen.emplace(queue.key, queue.group).second) manifest_.queues.push_back(queue);
    for (auto& [key, entry] : entries_)
      if (entry.leader == kNoBroker) fail_on(entry, "it has no leader");
    const Instant held = steward_.runtime().now();
    // Commits are not delayed for a cut that has failed already, unless it serves other topics.
    if (!has_failed_ || (is_last && is_whole_elsewhere_))
      step(task, Action::kHold, coordinators, hold_ms, "its commits did not complete in time");
    for (const std::vector<TopicId>* topics : {&offsets, &records, &schemas})
      step(task, Action::kEnds, *topics, kStepMs, "its leader did not report its end");
    figures.hold_ms = (steward_.runtime().now() - held).ms();
    step(task, Action::kRelease, all, kStepMs, "its leader did not confirm the cut in time");
    std::erase_if(entries_, [&](const auto& one) {
      return std::ranges::count(coordinators, one.first.topic);
    });
    TRY(steward_.commit(task, {}));
    if (members_of(steward_.image()) != members_) {
      has_failed_ = true;
      lacks("topics or partitions were created or deleted during the cut");
    }
    steward_.runtime().note(kNoteCut, [&](Note& note) {
      note.says("ends cut {} after a hold of {} ms: {}", number_, figures.hold_ms,
                has_failed_ ? flaw_ : "it is consistent");
    });
    return read_access(task);
  }

  Result<> await_uploads(Task& task, Instant give_up, bool is_last) {
    Runtime& runtime = steward_.runtime();
    std::set<PartitionKey> awaited;
    for (const auto& [key, entry] : entries_)
      if (!entry.is_repeated) awaited.insert(key);
    for (Duration pause = 10_ms; !awaited.empty() && (is_last || !has_failed_);
         pause = std::min(pause * 2, 1_s)) {
      TierRequest request{Action::kUpload, kStepMs, edition_of(steward_.image())};
      request.cut = number_;
      for (const PartitionKey& key : awaited) {
        if (request.topics.empty() || request.topics.back() != key.topic)
          request.topics.push_back(key.topic);
        request.partitions.push_back(entries_.at(key));
      }
      TierReply doubts;
      Reports reports = steward_.ask(task, request, &doubts);
      for (const TierFinding& one : doubts.findings)
        if (one.name == "objects in doubt") lacks_at(one.subject, one.text);
      const bool is_late = runtime.now() >= give_up;
      std::erase_if(awaited, [&](const PartitionKey& key) {
        return settle(entries_.at(key), reports[key], is_late);
      });
      TRY(steward_.check_current());
      if (!awaited.empty()) TRY(runtime.sleep_for(task, pause));
    }
    return {};
  }

  Result<Manifest> finish(Task& task, const PurgedLines& purged) {
    for (auto& [key, entry] : entries_)
      if (purged.contains({folder_of(steward_.archive.name, key), entry.line}) ||
          (entry.is_borrowing && purged.contains({entry.source_folder, entry.line})))
        omit(entry, "its line was purged during the cut");
    if (!flaw_.empty() || !frozen_.empty()) TRY(repeat_previous(task));
    lacks_objects(steward_.find_damage(task));
    for (const auto& [key, why] : flaws_)
      if (const auto entry = entries_.find(key); entry == entries_.end())
        is_whole_elsewhere_ = false;
      else if (entry->second.trouble.empty())
        entry->second.trouble = why;
    // A topic that is no longer uploaded may still have objects, and gain orphans.
    std::set<TopicId> others;
    for (const TierTopic& topic : manifest_.topics)
      if (!topic.is_uploaded) others.insert(topic.id);
    for (auto& [key, report] : steward_.ask_confirmed(task, others))
      if (report.line != 0 && key.partition < outline(key.topic).partitions)
        (entries_[key] = report).end = report.start;
    for (auto& [key, entry] : entries_) {
      entry.last_stable = std::clamp(entry.last_stable, entry.start, entry.end);
      manifest_.partitions.push_back(std::move(entry));
    }
    manifest_.backup.is_whole = flaw_.empty();
    // An earlier release could not read that.
    manifest_.is_whole_elsewhere =
        !flaw_.empty() && is_whole_elsewhere_ &&
        feature_level(steward_.image(), kFormatVersion) >= kDeliveryFormatLevel;
    manifest_.backup.trouble = flaw_.substr(0, 1000);
    if (flaw_.empty() && !frozen_.empty())
      manifest_.backup.trouble =
          fmt::format("{}: {}", steward_.place_of(*frozen_.begin()), kFrozenText);
    return std::move(manifest_);
  }

 private:
  const TierTopic& outline(const TopicId& id) const {
    return *std::ranges::lower_bound(manifest_.topics, id, {}, &TierTopic::id);
  }
  /// For a flaw that concerns every topic.
  void lacks(const std::string& why) {
    if (flaw_.empty()) flaw_ = why;
    is_whole_elsewhere_ = false;
  }
  void lacks_in(const PartitionKey& key, const std::string& why) {
    const TopicRecord* topic = steward_.image().find_topic(key.topic);
    if (flaw_.empty()) flaw_ = fmt::format("{}: {}", steward_.place_of(key), why);
    if (topic != nullptr && topic->name == kTransactionsTopic) is_whole_elsewhere_ = false;
    flaws_.emplace(key, why);
  }
  /// `place` is the subject of a finding.
  void lacks_at(const std::string& place, const std::string& why) {
    if (places_.empty())
      for (const auto& [id, size] : members_)
        for (PartitionKey key{id, 0}; std::cmp_less(key.partition, size); ++key.partition)
          places_[steward_.place_of(key)] = key;
    if (const auto found = places_.find(place); found != places_.end())
      return lacks_in(found->second, why);
    lacks(fmt::format("{}: {}", place, why));
  }
  void lacks_objects(const std::vector<TierFinding>& damage) {
    for (const TierFinding& one : damage)
      lacks_at(one.subject, "one of its objects is damaged or missing");
    // A shard may know more than it lists.
    if (damage.size() >= kFindingsOfShardMax) is_whole_elsewhere_ = false;
  }
  void omit(TierPartition& entry, const std::string& why) {
    if (entry.is_repeated) return;
    entry = {.key = entry.key, .is_repeated = true, .trouble = why};
    lacks_in(entry.key, why);
  }
  void fail_on(TierPartition& entry, const std::string& why) {
    has_failed_ = true;
    omit(entry, why);
  }

  void step(Task& task, Action action, const std::vector<TopicId>& topics, int32_t timeout_ms,
            const char* failure) {
    steward_.runtime().note(kNoteCutStep, [&](Note& note) {
      note.says("{} {} topics for cut {}",
                action == Action::kHold   ? "holds the commits in"
                : action == Action::kEnds ? "reads the ends of"
                                          : "confirms the leaders of",
                topics.size(), number_);
    });
    Reports answers = steward_.ask(
        task, {.action = action, .timeout_ms = timeout_ms, .cut = number_, .topics = topics});
    for (auto& [key, entry] : entries_) {
      if (entry.is_repeated || !std::ranges::binary_search(topics, key.topic)) continue;
      const TierPartition& answer = answers[key];
      if (answer.leader == kNoBroker || answer.term != entry.term) {
        fail_on(entry, failure);
      } else if (action == Action::kEnds) {
        entry.end = std::max(answer.end, entry.start);
        entry.last_stable = answer.last_stable;
      }
    }
  }

  // The floors are read after the ends, so that they lie above every id in the records.
  Result<> read_access(Task& task) {
    MirrorReply reply =
        steward_.shard.broker().mirrors().serve(task, {MirrorRequest::Action::kAccess});
    if (reply.error != protocol::ErrorCode::kNone &&
        reply.error != protocol::ErrorCode::kPolicyViolation)
      return fail(Errc::kUnavailable, reply.message);
    manifest_.access = std::move(reply.access);
    if (!manifest_.access.is_known)
      lacks("it has no users and rules, because the metadata may have lost some");
    const ClusterImage& image = steward_.image();
    manifest_.floors = {std::max(image.next_producer_id(), image.mirror_floors().producer_id),
                        std::max(image.rewound().first_schema_id, image.mirror_floors().schema_id)};
    return {};
  }

  /// Returns false while the entry must wait for uploads.
  bool settle(TierPartition& entry, const TierPartition& now, bool is_late) {
    const TopicRecord* topic = steward_.image().find_topic(entry.key.topic);
    // A leader names no object while it doubts that the bucket still has them.
    const bool has_objects = now.newest.random != 0;
    const bool reaches = has_objects && (now.newest.end >= entry.end || now.is_bundled());
    // A compaction may have removed a value for a later one that a restore would lack or abort.
    const bool fits = now.uploaded_start <= entry.start && now.compacted_end <= entry.last_stable;
    if (topic == nullptr || !is_uploaded(steward_.image(), *topic)) {
      fail_on(entry, "its topic was deleted, or is no longer uploaded");
    } else if (now.term > entry.term) {
      // After an unclean election, the same offsets may hold other records.
      fail_on(entry, "its leader changed before the upload");
    } else if (topic->mirror.is_being_recovered()) {
      omit(entry, "it is being restored");
    } else if (unrestored_.contains(topic->id)) {
      // Its start and its end may have been read before the restore had set them.
      fail_on(entry, "its restore ended during the cut");
    } else if (now.term != entry.term) {
      if (is_late) omit(entry, "its leader does not answer");
    } else if (entry.start == entry.end || (reaches && fits)) {
      return accept(entry, now, entry.end);
    } else if (is_config_true(topic->configs, "remote.storage.enable") &&
               is_config_true(topic->configs, "remote.log.copy.disable") &&
               (has_objects || now.uploaded_bytes == 0)) {
      // Its owner has taken it out of the backups, so the rest stays whole, and older ones expire.
      accept(entry, now, has_objects && fits ? std::max(now.newest.end, entry.start) : entry.start);
      entry.trouble = kFrozenText;
      frozen_.insert(entry.key);
      return true;
    } else if (reaches ||
               (now.start > std::max(entry.start, now.newest.end) && now.start >= entry.end)) {
      // No upload is to come that would serve this cut.
      fail_on(entry, "records were deleted or compacted before their upload");
    } else if (is_late) {
      omit(entry, now.trouble.empty() ? "its upload did not reach the cut in time" : now.trouble);
    }
    return entry.is_repeated;
  }

  bool accept(TierPartition& entry, TierPartition now, Offset end) {
    // A borrower does not copy the objects that it has deleted since the cut.
    if (entry.is_borrowing && now.start > entry.start) {
      now.is_borrowing = true;
      now.source = entry.source;
      now.source_folder = entry.source_folder;
    }
    now.start = entry.start;
    // An end below the cut may part any transaction from its marker. A restore borrows only what is
    // stable, and so gets to see such a transaction and aborts it.
    now.last_stable = end < entry.end ? entry.start : entry.last_stable;
    now.end = end;
    if (end < entry.end || entry.start == end) now.part = {};
    now.trouble.clear();
    entry = std::move(now);
    if (entry.is_borrowing) lacks_in(entry.key, "a restore is still copying its objects");
    return true;
  }

  // A later leader knows nothing of a bundle, and uploads its records no more once that is
  // disabled.
  void keep_bundled(const TierPartition& old) {
    if (!frozen_.contains(old.key)) return;
    TierPartition& entry = entries_.at(old.key);
    if (entry.is_repeated || !old.is_bundled() || old.line != entry.line ||
        old.newest != entry.newest || old.end <= entry.end || entry.end < entry.newest.end)
      return;
    entry.part = old.part;
    entry.end = old.end;
  }

  Result<> repeat_previous(Task& task) {
    const auto is_repeated = [&](const auto& one) {
      const auto found = entries_.find(one.key);
      return found != entries_.end() && found->second.is_repeated;
    };
    std::erase_if(manifest_.queues, is_repeated);
    const std::vector<BackupRecord> usable = usable_backups(steward_.image());
    if (usable.empty()) return {};
    Result<Manifest> previous = read_manifest(task, *steward_.bucket, steward_.archive.name,
                                              usable.back().id, steward_.soon());
    if (!previous && is_lost(previous.error())) return {};
    if (!previous) return std::unexpected(previous.error());
    const auto purged = TRY(read_purged(task, *steward_.bucket, steward_.archive.name,
                                        usable.back().id, steward_.soon()));
    leave_out_purged(*previous, purged);
    for (TierPartition old : previous->partitions) {
      keep_bundled(old);
      if (!is_repeated(old)) continue;
      old.is_repeated = true;
      old.trouble = entries_[old.key].trouble;
      entries_[old.key] = old;
    }
    std::ranges::copy_if(previous->queues, std::back_inserter(manifest_.queues), is_repeated);
    return {};
  }

  const Steward& steward_;
  const int64_t number_;
  const std::map<TopicId, size_t> members_;
  Manifest manifest_;
  std::set<TopicId> unrestored_;  ///< These were being restored when the cut began.
  Reports entries_;
  std::string flaw_;               ///< The first reason why the backup is partial.
  std::set<PartitionKey> frozen_;  ///< Their uploads are disabled.
  std::map<PartitionKey, std::string> flaws_;
  std::map<std::string, PartitionKey> places_;  ///< The members, once a finding has named one.
  bool is_whole_elsewhere_ = true;
  bool has_failed_ = false;
};

Result<Cut> cut_and_upload(Task& task, const Steward& steward, CutFigures& figures) {
  Runtime& runtime = steward.runtime();
  const Duration interval = backup_interval(steward.image());
  const Instant give_up = runtime.now() + std::min(interval * 4, 60_min);
  const Duration least = drawn_limit(runtime, "tier.short_wait_for_uploads", 10_s, 500_ms);
  for (size_t attempt = 0;; ++attempt) {
    const bool is_last = attempt + 1 == kHoldsMs.size();
    TRY(steward.commit(task, {}));
    Cut cut(steward, ++figures.begun);
    TRY(cut.read_offsets(task, kHoldsMs[attempt], is_last, figures));
    TRY(cut.await_uploads(task, std::max(give_up, runtime.now() + least), is_last));
    if (is_last || !cut.has_failed()) return cut;
    TRY(runtime.sleep_for(task,
                          std::clamp(interval / 2, 100_ms, 500_ms) * (int64_t{1} << attempt)));
  }
}

}  // namespace

Result<Manifest> take_backup(Task& task, const Steward& steward, const std::string& name,
                             bool keeps, Decisions& decisions, CutFigures& figures) {
  Changes outlived;
  for (const DamageItem& one : damage_items(steward.image()))
    outlived.push_back({one.name(), one.encode(), ""});
  decisions.purged.clear();
  Cut cut = TRY(cut_and_upload(task, steward, figures));
  const Mutex::Lock turn = TRY(decisions.turn.lock(task));
  Manifest manifest = TRY(cut.finish(task, decisions.purged));
  BackupRecord& head = manifest.backup;
  // The newest backup is the last one in time, even if the clocks have been set back.
  for (const BackupRecord& earlier : backups_of(steward.image()))
    if (!earlier.is_expired) head.time.ms = std::max(head.time.ms, earlier.time.ms + 1);
  head.id = id_of_time(head.time) + name;
  head.archive = steward.archive.name;
  head.is_kept = keeps;
  const BackupRecord item = head;
  head.is_written = true;
  // The name is committed first, so an unknown name in the bucket is another cluster's.
  TRY(steward.commit(task, Changes(1, {item_key(item.id), "", encode_tier(item)})));
  steward.runtime().note(kNoteBackup, [&](Note& note) {
    note.says("writes backup {}, which is {}{}", item.id, item.is_whole ? "whole" : "partial",
              item.trouble.empty() ? "" : ": " + item.trouble);
  });
  TRY(steward.bucket->put(task, backups_folder(item.archive) + item.id, encode_manifest(manifest),
                          steward.soon()));
  TRY(read_manifest(task, *steward.bucket, item.archive, item.id, steward.soon()));
  TRY(steward.commit(task, {setting(item, &BackupRecord::is_written)}));
  // If one has changed meanwhile, the next backup erases them.
  if (item.is_whole && !outlived.empty()) (void)steward.commit(task, std::move(outlived));
  return manifest;
}

}  // namespace taffrail::tier::backup
