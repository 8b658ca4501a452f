#include "controller/tier/archive.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "controller/command_table.h"
#include "controller/configs/features.h"
#include "controller/tier/layouts.h"

namespace taffrail {
namespace {

constexpr uint8_t kTierFormat = 1;
constexpr uint8_t kBundledReplyFormat = 2;
constexpr uint8_t kRoutesReplyFormat = 3;

auto tier_layout(const ArchiveRecord&) { return kArchiveRecordFields; }
auto tier_layout(const BackupRecord&) { return kBackupRecordFields; }
auto tier_layout(const RestoreRecord&) { return kRestoreRecordFields; }
auto tier_layout(const TierRequest&) { return kTierRequestFields; }
auto tier_layout(const TierReply&) { return kTierReplyFields; }

// A message has the oldest format that can hold it, so that older versions read what they ask for.
uint8_t tier_format_of(const auto& /*value*/) { return kTierFormat; }
uint8_t tier_format_of(const TierReply& reply) {
  if (reply.link_bytes != 0 || reply.bucket_bytes != 0) return kRoutesReplyFormat;
  const bool has_parts = std::ranges::any_of(reply.partitions, &TierPartition::is_bundled);
  return has_parts ? kBundledReplyFormat : kTierFormat;
}

template <class T>
void walk_tier(T& value, uint8_t format, auto& walk) {
  tier_layout(value)(value, walk);
  if constexpr (std::is_same_v<std::remove_const_t<T>, TierReply>) {
    if (format >= kBundledReplyFormat)
      for (auto& one : value.partitions) kBundlePartFields(one.part, walk);
    if (format < kRoutesReplyFormat) return;
    walk("link_bytes", value.link_bytes);
    walk("bucket_bytes", value.bucket_bytes);
  }
}

std::optional<Refusal> refuse_archive(const ClusterImage& image, const ArchiveCommand& command,
                                      const DecisionContext& context) {
  using protocol::ErrorCode;
  if (feature_level(image, kFormatVersion) < kOperationsFormatLevel)
    return Refusal{ErrorCode::kUnsupportedVersion, "A bucket needs taffrail.version 5."};
  if (command.term != 0 && command.term != context.quorum.epoch)
    return Refusal{ErrorCode::kNotController, "The metadata has another leader."};
  for (const ArchiveCommand::Change& change : command.changes) {
    const auto found = image.archive_items().find(change.key);
    if (change.before != (found == image.archive_items().end() ? "" : found->second))
      return Refusal{ErrorCode::kInvalidUpdateVersion, "The archive has changed meanwhile."};
    if (change.key != "archive" || !change.after.empty()) continue;
    if (auto why = why_archive_is_needed(image))
      return Refusal{ErrorCode::kInvalidRequest, *std::move(why)};
  }
  return std::nullopt;
}

Decision decide_archive(const ClusterImage& image, const ArchiveCommand& command,
                        const DecisionContext& context) {
  Decision out;
  ItemReply& item = out.reply.items.emplace_back();
  if (auto refusal = refuse_archive(image, command, context)) {
    refuse(item, *std::move(refusal));
    return out;
  }
  for (const ArchiveCommand::Change& change : command.changes)
    if (change.after != change.before)
      out.records.emplace_back(SetArchiveItem{change.key, change.after});
  return out;
}

}  // namespace

template <class T>
std::string encode_tier(const T& value) {
  ByteWriter out;
  const uint8_t format = tier_format_of(value);
  out.u8(format);
  FieldWriter walk(out);
  walk_tier(value, format, walk);
  return std::string(as_text(out.view()));
}

template <class T>
Result<T> decode_tier(ByteView bytes) {
  ByteReader in(bytes);
  const uint8_t newest = std::is_same_v<T, TierReply> ? kRoutesReplyFormat : kTierFormat;
  const uint8_t format = TRY(read_format(in, kTierFormat, newest, "message about the bucket"));
  T value;
  FieldReader walk(in);
  walk_tier(value, format, walk);
  if (!in.done()) return fail(Errc::kCorrupt, "the message about the bucket is malformed");
  return value;
}

template std::string encode_tier(const ArchiveRecord&);
template Result<ArchiveRecord> decode_tier<ArchiveRecord>(ByteView);
template std::string encode_tier(const BackupRecord&);
template Result<BackupRecord> decode_tier<BackupRecord>(ByteView);
template std::string encode_tier(const RestoreRecord&);
template Result<RestoreRecord> decode_tier<RestoreRecord>(ByteView);
template std::string encode_tier(const TierRequest&);
template Result<TierRequest> decode_tier<TierRequest>(ByteView);
template std::string encode_tier(const TierReply&);
template Result<TierReply> decode_tier<TierReply>(ByteView);

std::string text_of_gap(const PartitionKey& key, Offset from, Offset end) {
  return fmt::format("/{}/{}/{}-{}", key.topic.text(), key.partition, from.value, end.value);
}

std::vector<SkippedRange> skipped_ranges(const RestoreRecord& restore) {
  const auto offset_in = [](std::string_view text) {
    return Offset(parse_number<int64_t>(text).value_or(0));
  };
  std::vector<SkippedRange> all;
  for (const std::string& text : restore.purged) {
    const auto parts = split_at(text, "/");
    if (!names_gap(text) || parts.size() != 4) continue;
    const auto ends = split_at(parts[3], "-");
    all.push_back({std::string(parts[1]), parse_number<int32_t>(parts[2]).value_or(-1),
                   offset_in(ends.front()), offset_in(ends.back())});
  }
  return all;
}

std::string archive_name(const ClusterImage& image) {
  return archive_of(image).value_or(ArchiveRecord{}).name;
}

std::optional<ArchiveRecord> archive_of(const ClusterImage& image) {
  const auto found = image.archive_items().find("archive");
  if (found == image.archive_items().end()) return std::nullopt;
  Result<ArchiveRecord> record = decode_tier<ArchiveRecord>(as_bytes(found->second));
  if (!record) return std::nullopt;
  return *std::move(record);
}

std::optional<std::string> why_archive_is_needed(const ClusterImage& image) {
  std::vector<std::string> tiered;
  for (const auto& [name, id] : image.names())
    if (is_config_true(image.find_topic(id)->configs, "remote.storage.enable"))
      tiered.push_back(name);
  if (tiered.empty()) return std::nullopt;
  return "tiered topics keep records in the bucket: " + joined_up_to(10, tiered) +
         ". Delete the records that are only there with `taffrail topic alter TOPIC -C "
         "remote.storage.enable=false -C remote.log.delete.on.disable=true`. To keep them, copy "
         "all objects to the new bucket and run `taffrail tier claim` instead";
}

std::ranges::subrange<ConfigMap::const_iterator> restore_items(const ClusterImage& image) {
  const ConfigMap& items = image.archive_items();
  const auto first = items.lower_bound(kRestoreItemPrefix);
  auto end = first;
  while (end != items.end() && end->first.starts_with(kRestoreItemPrefix)) ++end;
  return {first, end};
}

std::vector<RestoreRecord> restores_in(const ClusterImage& image) {
  std::vector<RestoreRecord> all;
  for (const auto& [key, value] : restore_items(image))
    if (auto record = decode_tier<RestoreRecord>(as_bytes(value)))
      all.push_back(*std::move(record));
  return all;
}

bool ClusterImage::apply_one(const SetArchiveItem& record, LogIndex) {
  if (record.value.empty())
    archive_items_.erase(record.key);
  else
    archive_items_[record.key] = record.value;
  return true;
}

void add_archive(CommandTable& table) {
  table.command<ArchiveCommand>(64, decide_archive, [](auto& self, auto& walk) {
    walk("term", self.term);
    walk.each("changes", self.changes, [](auto& one, auto& in_one) {
      in_one("key", one.key);
      in_one("before", one.before);
      in_one("after", one.after);
    });
  });
  table.record<SetArchiveItem>(64, 7, [](auto& self, auto& walk) {
    walk("key", self.key);
    walk("value", self.value);
  });
}

}  // namespace taffrail
