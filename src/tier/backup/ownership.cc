// The operator's two ways on when the bucket is no longer what the metadata says: the cluster takes
// its archive over as it is, or forgets it.
#include <fmt/core.h>

#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"
#include "runtime/entropy.h"
#include "tier/backup/steward.h"
#include "tier/bucket/marker.h"

namespace taffrail::tier::backup {
namespace {

const NoteKind kNoteClaim("tier.claim");
const NoteKind kNoteLeave("tier.leave");

// I-O3: whatever has deleted the marker may have deleted other objects. In a new edition of the
// archive, each leader looks for its objects before a backup or a drop relies on them.
Result<> write_marker_again(Task& task, const Steward& steward, const ArchiveRecord& archive) {
  const ConfigMap& items = steward.image().archive_items();
  const auto before = items.find(kEditionItem);
  TRY(steward.commit(
      task, Changes(1, {std::string(kEditionItem), before == items.end() ? "" : before->second,
                        to_hex(as_bytes(steward.runtime().entropy().bytes(8)))})));
  return write_marker(task, *steward.bucket, archive, steward.soon());
}

}  // namespace

Result<> claim_archive(Task& task, Steward& steward) {
  BrokerContext& broker = steward.shard.broker();
  const std::optional<ArchiveRecord> before = archive_of(steward.image());
  if (!before) return fail(Errc::kNotFound, "this cluster has no backups");
  ArchiveRecord after = *before;
  after.url = broker.config().tier.url;
  after.endpoint = broker.config().tier.endpoint;
  after.claimed_revision = steward.image().rewound().revision_base;
  steward.bucket = TRY(steward.shard.buckets().open(task, ""));
  const std::vector<BackupRecord> known = usable_backups(steward.image());
  const auto listed = TRY(steward.list_ids(task, backups_folder(after.name)));
  const Result<> marked = check_marker(task, *steward.bucket, after, steward.soon());
  if (!marked && (marked.error().code != Errc::kRefused ||
                  feature_level(steward.image(), kFormatVersion) < kDeliveryFormatLevel))
    return marked;
  if (!marked && std::tie(before->url, before->endpoint) != std::tie(after.url, after.endpoint))
    return fail(Errc::kRefused,
                fmt::format("the bucket at the new address lacks the object {}/marker, so it is "
                            "not a complete copy. Copy all objects, or give the backups up with "
                            "`taffrail tier leave`",
                            after.name));
  // The newest backup identifies the bucket as well as the marker did.
  if (!marked && (known.empty() || !listed.contains(known.back().id)))
    return fail(Errc::kRefused,
                fmt::format("the bucket has neither the object {}/marker nor the newest backup, so "
                            "it is not this cluster's bucket, or it has lost them. `taffrail tier "
                            "leave` gives the backups up",
                            after.name));
  if (!marked) TRY(write_marker_again(task, steward, after));
  std::vector<BackupRecord> unknown;
  for (const auto& [id, dated] : listed)
    if (!steward.image().archive_items().contains(item_key(id)))
      unknown.push_back({id, after.name});
  Listing heads;
  TRY(read_heads(task, steward, unknown, heads));
  Changes changes(1, {"archive", encode_tier(*before), encode_tier(after)});
  for (BackupRecord& one : unknown) {
    one.is_claimed = true;
    one.claimed_at = broker.shard_clearances().stamp();
    changes.push_back({item_key(one.id), "", encode_tier(one)});
  }
  // The other history has expired these.
  for (const BackupRecord& one : known)
    if (!listed.contains(one.id) && !one.is_kept && !unknown.empty())
      changes.push_back(setting(one, &BackupRecord::is_expired));
  steward.runtime().note(kNoteClaim, [&](Note& note) {
    note.says("claims archive {} with {} unknown backups", after.name, unknown.size());
  });
  return steward.commit(task, std::move(changes));
}

// I-O1: only a tiered topic drops records from the disks, and the decision refuses the change while
// there is one.
Result<> leave_archive(Task& task, const Steward& steward, const std::string& name) {
  const ClusterImage& image = steward.image();
  if (const auto archive = archive_of(image); !archive || archive->name != name) return {};
  if (const auto why = why_archive_is_needed(image)) return fail(Errc::kRefused, *why);
  std::set<TopicId> topics;
  for (const auto& [id, topic] : image.topics())
    if (!is_internal_topic(topic.name)) topics.insert(id);
  for (const auto& [key, report] : steward.ask_confirmed(task, topics))
    if (report.leader == kNoBroker)
      return fail(
          Errc::kUnavailable,
          steward.place_of(key) + " has no leader, and may need the bucket for its records");
    else if (report.start < report.local_start)
      return fail(Errc::kUnavailable,
                  fmt::format("{} still has records below offset {} that are only in the bucket; "
                              "remote.log.delete.on.disable=true deletes them",
                              steward.place_of(key), report.local_start.value));
  if (const auto archive = archive_of(image); !archive || archive->name != name) return {};
  Changes changes;
  for (const auto& [key, value] : image.archive_items())
    if (!key.starts_with(kRestoreItemPrefix)) changes.push_back({key, value, ""});
  steward.runtime().note(kNoteLeave, [&](Note& note) { note.says("leaves archive {}", name); });
  return steward.commit(task, std::move(changes));
}

}  // namespace taffrail::tier::backup
