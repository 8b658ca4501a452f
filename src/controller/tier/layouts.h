// The layouts of archive.h and messages.h, as controller/fields.h describes layouts.
#pragma once

#include "controller/fields.h"
#include "controller/tier/messages.h"

namespace taffrail {

inline constexpr auto kArchiveRecordFields = [](auto& self, auto& walk) {
  walk("name", self.name);
  walk("url", self.url);
  walk("endpoint", self.endpoint);
  walk("is_marked", self.is_marked);
  walk("claimed_revision", self.claimed_revision);
};

inline constexpr auto kBackupRecordFields = [](auto& self, auto& walk) {
  walk("id", self.id);
  walk("archive", self.archive);
  walk("time", self.time);
  walk("is_written", self.is_written);
  walk("is_whole", self.is_whole);
  walk("is_kept", self.is_kept);
  walk("is_claimed", self.is_claimed);
  walk("is_expired", self.is_expired);
  walk("restores", self.restores);
  walk("claimed_at", self.claimed_at);
  walk("trouble", self.trouble);
};

inline constexpr auto kRestoreRecordFields = [](auto& self, auto& walk) {
  walk("id", self.id);
  walk("source", self.source);
  walk("archive", self.archive);
  walk("backup", self.backup);
  walk("topics", self.topics);
  walk("prefix", self.prefix);
  walk("has_access", self.has_access);
  walk("has_topics", self.has_topics);
  walk("has_offsets", self.has_offsets);
  walk("is_promoted", self.is_promoted);
  walk("failure", self.failure);
  walk("changed_at", self.changed_at);
  walk("remarks", self.remarks);
  walk("purged", self.purged);
};

inline constexpr auto kTierPartitionFields = [](auto& self, auto& walk) {
  walk("topic", self.key.topic);
  walk("partition", self.key.partition);
  walk("leader", self.leader);
  walk("term", self.term.value);
  walk("start", self.start.value);
  walk("local_start", self.local_start.value);
  walk("last_stable", self.last_stable.value);
  walk("end", self.end.value);
  walk("line", self.line);
  walk("generation", self.generation);
  walk("uploaded_start", self.uploaded_start.value);
  walk("compacted_end", self.compacted_end.value);
  walk("object_generation", self.newest.generation);
  walk("object_end", self.newest.end.value);
  walk("object_random", self.newest.random);
  walk("uploaded_bytes", self.uploaded_bytes);
  walk("waiting_bytes", self.waiting_bytes);
  walk("is_borrowing", self.is_borrowing);
  if (self.is_borrowing) {
    walk("source", self.source);
    walk("source_folder", self.source_folder);
  }
  walk("is_repeated", self.is_repeated);
  walk("trouble", self.trouble);
};

/// In the later formats of replies and manifests, it follows the last field once for each
/// partition.
inline constexpr auto kBundlePartFields = [](auto& self, auto& walk) {
  walk("bundle", self.bundle);
  walk("position", self.position);
  walk("size_bytes", self.size_bytes);
  walk("base", self.base.value);
};

inline constexpr auto kTierQueueStartFields = [](auto& self, auto& walk) {
  walk("group", self.group);
  walk("topic", self.key.topic);
  walk("partition", self.key.partition);
  walk("start", self.start.value);
};

inline constexpr auto kTierTopicFields = [](auto& self, auto& walk) {
  walk("name", self.name);
  walk("id", self.id);
  walk("partitions", self.partitions);
  walk("replicas", self.replicas);
  walk("is_uploaded", self.is_uploaded);
  walk("configs", self.configs);
};

inline constexpr auto kTierFindingFields = [](auto& self, auto& walk) {
  walk("name", self.name);
  walk("subject", self.subject);
  walk("text", self.text);
  walk("is_problem", self.is_problem);
};

inline constexpr auto kTierRequestFields = [](auto& self, auto& walk) {
  walk.one_of("action", self.action, TierRequest::Action::kLines, TierRequest::Action::kRoutes);
  walk("timeout_ms", self.timeout_ms);
  walk("name", self.name);
  walk("keeps", self.keeps);
  walk("is_dry_run", self.is_dry_run);
  walk("cut", self.cut);
  kRestoreRecordFields(self.restore, walk);
  walk("topics", self.topics);
  walk.each("partitions", self.partitions, kTierPartitionFields);
};

inline constexpr auto kTierReplyFields = [](auto& self, auto& walk) {
  walk("error", self.error);
  walk("message", self.message);
  kArchiveRecordFields(self.archive, walk);
  walk.each("backups", self.backups, kBackupRecordFields);
  walk.each("restores", self.restores, kRestoreRecordFields);
  walk.each("topics", self.topics, kTierTopicFields);
  walk.each("partitions", self.partitions, kTierPartitionFields);
  walk.each("queues", self.queues, kTierQueueStartFields);
  walk.each("findings", self.findings, kTierFindingFields);
  walk("first_schema_id", self.first_schema_id);
  walk("hold_ms", self.hold_ms);
};

}  // namespace taffrail
