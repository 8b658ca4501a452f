#include "tier/backup/manifest.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/crc32c.h"
#include "base/internal_topics.h"
#include "base/printable.h"
#include "base/random.h"
#include "base/text/times.h"
#include "controller/command_table.h"
#include "controller/mirror/layouts.h"
#include "controller/tier/layouts.h"
#include "regex/regex.h"
#include "tier/bucket/garbled.h"

namespace taffrail::tier {
namespace {

constexpr uint32_t kManifestMagic = 0x5446424B;  // "TFBK".
constexpr uint8_t kManifestFormat = 1;
// These are added to it.
constexpr uint8_t kWholeElsewhereBit = 1;
constexpr uint8_t kBundledBit = 2;
constexpr int64_t kBundlePartBytesMax = 64 << 20;
constexpr ByteCount kManifestHeadMax = 4_KiB;
constexpr ByteCount kManifestPiece = 4_MiB;
constexpr ByteCount kManifestMax = 128_MiB;
constexpr int64_t kManifestTimeMaxMs = 253'402'300'799'999;  // The end of the year 9999.

constexpr auto kManifestFields = [](auto& self, auto& walk) {
  walk("cluster", self.cluster);
  walk.each("topics", self.topics, kTierTopicFields);
  walk.each("partitions", self.partitions, kTierPartitionFields);
  walk.each("queues", self.queues, kTierQueueStartFields);
  walk("deleted", self.deleted);
  walk.each("groups", self.groups, [](auto& one, auto& in_one) {
    in_one("group", one.group);
    in_one("configs", one.configs);
  });
  kCopiedAccessFields(self.access, walk);
  walk("producer_id", self.floors.producer_id);
  walk("schema_id", self.floors.schema_id);
};

/// The next section of `all`, whose checksum also covers everything before it.
Result<ByteView> take_manifest_section(ByteView all, ByteReader& in) {
  const ByteView section = in.sized();
  const uint32_t crc = crc32c(all.first(all.size() - in.left()));
  if (in.u32() != crc || !in.ok()) return fail(Errc::kCorrupt, "the backup has a wrong checksum");
  return section;
}

Result<Manifest> take_manifest_head(ByteView all, ByteReader& in, bool* has_parts = nullptr) {
  if (in.u32() != kManifestMagic) return fail(Errc::kCorrupt, "the object is not a backup");
  ByteReader head(TRY(take_manifest_section(all, in)));
  constexpr uint8_t kNewest = kManifestFormat + kWholeElsewhereBit + kBundledBit;
  const int bits = TRY(read_format(head, kManifestFormat, kNewest, "backup")) - kManifestFormat;
  if (has_parts != nullptr) *has_parts = (bits & kBundledBit) != 0;
  BackupRecord record;
  FieldReader walk(head);
  kBackupRecordFields(record, walk);
  if (!head.done() || record.time.ms < 0 || record.time.ms > kManifestTimeMaxMs)
    return fail(Errc::kCorrupt, "the head of the backup is malformed");
  return Manifest{.backup = record, .is_whole_elsewhere = (bits & kWholeElsewhereBit) != 0};
}

bool is_consistent_manifest(const Manifest& manifest) {
  std::map<TopicId, int32_t> sizes;
  for (const TierTopic& topic : manifest.topics)
    if (topic.partitions < 1 || !sizes.emplace(topic.id, topic.partitions).second) return false;
  const TierPartition* last = nullptr;
  for (const TierPartition& p : manifest.partitions) {
    if (p.key.partition < 0 || p.key.partition >= sizes[p.key.topic]) return false;
    if (p.start < Offset(0) || p.last_stable < p.start || p.end < p.last_stable) return false;
    if (p.is_bundled() && (p.part.base < p.start || p.part.base >= p.end || p.part.position < 0 ||
                           p.part.size_bytes <= 0 || p.part.size_bytes > kBundlePartBytesMax))
      return false;
    if (last != nullptr && p.key <= last->key) return false;
    last = &p;
  }
  return true;
}

Result<Manifest> fetch_manifest(Task& task, s3::Bucket& bucket, const std::string& archive,
                                const std::string& id, bool only_head, Instant deadline) {
  const auto fetch = [&]() -> Result<Manifest> {
    std::string bytes;
    for (bool has_more = true; has_more;) {
      const s3::Part part =
          TRY(bucket.get(task, backups_folder(archive) + id, bytes.size(),
                         only_head ? kManifestHeadMax : kManifestPiece, deadline));
      if (part.object_bytes > kManifestMax || part.bytes.empty())
        return fail(Errc::kCorrupt, "the backup is empty, or larger than 128 MiB");
      bytes += as_text(part.bytes);
      has_more = !only_head && bytes.size() < part.object_bytes;
    }
    if (!only_head) return decode_manifest(as_bytes(bytes));
    ByteReader in(as_bytes(bytes));
    return take_manifest_head(as_bytes(bytes), in);
  };
  Result<Manifest> read = unless_garbled(fetch);
  if (read && (read->backup.id != id || read->backup.archive != archive))
    read = fail(Errc::kCorrupt, "the object holds another backup");
  if (!read) return fail(read.error(), fmt::format("backup {}", printable(id)));
  return read;
}

uint8_t format_bits(const Manifest& manifest) {
  const bool has_parts = std::ranges::any_of(manifest.partitions, &TierPartition::is_bundled);
  return (manifest.is_whole_elsewhere ? kWholeElsewhereBit : 0) | (has_parts ? kBundledBit : 0);
}

}  // namespace

Result<std::vector<const TierTopic*>> choose_topics(const Manifest& manifest,
                                                    const std::string& pattern) {
  const std::optional<Regex> regex = Regex::compile(pattern.empty() ? ".*" : pattern);
  if (!regex) return fail(Errc::kInvalid, "the regular expression is invalid or too large");
  const bool is_name = std::ranges::count(manifest.topics, pattern, &TierTopic::name) > 0;
  std::vector<const TierTopic*> chosen;
  for (const TierTopic& topic : manifest.topics)
    if (!is_internal_topic(topic.name) &&
        (is_name ? topic.name == pattern : regex->matches(topic.name)))
      chosen.push_back(&topic);
  return chosen;
}

// I-O3: the cut has kept each transaction together in all partitions that it has.
bool is_whole_for(const Manifest& manifest, const std::string& pattern) {
  if (manifest.backup.is_whole || pattern.empty()) return manifest.backup.is_whole;
  const auto chosen = choose_topics(manifest, pattern);
  if (!manifest.is_whole_elsewhere || !chosen || chosen->empty()) return false;
  std::set<TopicId> needed;
  for (const TierTopic* topic : *chosen) needed.insert(topic->id);
  for (const TierTopic& topic : manifest.topics)
    if (topic.name == kOffsetsTopic) needed.insert(topic.id);
  return std::ranges::all_of(manifest.partitions, [&](const TierPartition& entry) {
    return !needed.contains(entry.key.topic) || manifest.is_whole_in(entry);
  });
}

std::string id_of_time(WallTime time) {
  time.ms = std::clamp<int64_t>(time.ms, 0, kManifestTimeMaxMs);
  std::string second = utc_text(time.ms / 1000, 0);
  std::erase_if(second, [](char c) { return c == '-' || c == ':' || c == 'Z'; });
  return fmt::format("{}{:03}Z-", second, time.ms % 1000);
}

std::string backups_folder(const std::string& archive) { return archive + "/backups/"; }

uint64_t line_id(const PartitionKey& key, uint64_t line) {
  return mix64(line, crc32c(as_bytes(key.topic.text())));
}

std::string text_of_line_id(uint64_t id) { return fmt::format("{:016x}", id); }

std::string purged_folder(const std::string& archive) { return archive + "/purged/"; }

std::string purge_mark(const std::string& backup, uint64_t line_id) {
  return backup + "/" + text_of_line_id(line_id);
}

Result<std::vector<std::string>> read_purged(Task& task, s3::Bucket& bucket,
                                             const std::string& archive, const std::string& backup,
                                             Instant deadline) {
  const std::string folder = purged_folder(archive) + backup + "/";
  std::vector<std::string> purged = TRY(bucket.keys(task, folder, [&] { return deadline; }));
  for (std::string& key : purged) key.erase(0, folder.size());
  return purged;
}

void leave_out_purged(Manifest& manifest, const std::vector<std::string>& purged) {
  const std::set<std::string> ids(purged.begin(), purged.end());
  for (TierPartition& p : manifest.partitions) {
    if (!ids.contains(text_of_line_id(line_id(p.key, p.line)))) continue;
    p = {.key = p.key, .is_repeated = true};
    std::erase_if(manifest.queues, [&](const TierQueueStart& one) { return one.key == p.key; });
    manifest.is_whole_elsewhere |= std::exchange(manifest.backup.is_whole, false);
  }
}

bool has_first_format(const Manifest& manifest) { return format_bits(manifest) == 0; }

Slice encode_manifest(const Manifest& manifest) {
  ByteWriter out;
  ByteWriter section;
  FieldWriter walk(section);
  const auto end_section = [&] {
    out.sized(section.view());
    out.u32(crc32c(out.view()));
    section.clear();
  };
  out.u32(kManifestMagic);
  const uint8_t bits = format_bits(manifest);
  section.u8(kManifestFormat + bits);
  kBackupRecordFields(manifest.backup, walk);
  end_section();
  kManifestFields(manifest, walk);
  if ((bits & kBundledBit) != 0)
    for (const TierPartition& one : manifest.partitions) kBundlePartFields(one.part, walk);
  end_section();
  return Slice(out.view());
}

Result<Manifest> decode_manifest(ByteView bytes) {
  ByteReader in(bytes);
  bool has_parts = false;
  Manifest manifest = TRY(take_manifest_head(bytes, in, &has_parts));
  ByteReader body(TRY(take_manifest_section(bytes, in)));
  FieldReader walk(body);
  kManifestFields(manifest, walk);
  if (has_parts)
    for (TierPartition& one : manifest.partitions) kBundlePartFields(one.part, walk);
  if (!body.done() || !in.done() || !is_consistent_manifest(manifest))
    return fail(Errc::kCorrupt, "the backup is malformed");
  return manifest;
}

Result<Manifest> read_manifest(Task& task, s3::Bucket& bucket, const std::string& archive,
                               const std::string& id, Instant deadline) {
  return fetch_manifest(task, bucket, archive, id, /*only_head=*/false, deadline);
}

Result<BackupRecord> read_manifest_head(Task& task, s3::Bucket& bucket, const std::string& archive,
                                        const std::string& id, Instant deadline) {
  return TRY(fetch_manifest(task, bucket, archive, id, /*only_head=*/true, deadline)).backup;
}

}  // namespace taffrail::tier
