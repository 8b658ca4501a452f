// The metadata's items "damage/PARTITION", by which damage outlives the broker that found it.
// The partition's leader marks one as mended, and the next whole backup erases it.
#pragma once

#include <algorithm>

#include "tier/parts.h"

namespace taffrail::tier {

/// Whether the object is at fault, and not the way to it.
inline bool means_damage(const Error& error) {
  return error.code == Errc::kCorrupt || error.code == Errc::kNotFound ||
         error.code == Errc::kOutOfRange;
}

/// The objects with the offsets [start, end) are in doubt. An empty range is mended.
struct DamageItem {
  PartitionKey key = {};
  Offset start = {};
  Offset end = {};

  bool is_mended() const { return start >= end; }
  bool operator==(const DamageItem&) const = default;
  std::string name() const { return "damage/" + key.text(); }
  std::string encode() const {
    return encode_tier(TierReply{.partitions = {{.key = key, .start = start, .end = end}}});
  }
  static DamageItem decode(const std::string& value) {
    const auto reply = decode_tier<TierReply>(as_bytes(value));
    if (!reply || reply->partitions.empty()) return {};
    return {reply->partitions[0].key, reply->partitions[0].start, reply->partitions[0].end};
  }
  DamageItem joined(const DamageItem& other) const {
    return other.is_mended()
               ? *this
               : DamageItem{key, std::min(start, other.start), std::max(end, other.end)};
  }
};

inline std::vector<DamageItem> damage_items(const ClusterImage& image) {
  std::vector<DamageItem> all;
  const ConfigMap& items = image.archive_items();
  for (auto at = items.lower_bound("damage/"); at != items.lower_bound("damage0"); ++at)
    all.push_back(DamageItem::decode(at->second));
  return all;
}

/// All zero if there is none.
inline DamageItem damage_item(const ClusterImage& image, const PartitionKey& key) {
  // Every tiered partition asks once a second, and damage is rare.
  if (image.archive_items().lower_bound("damage/") == image.archive_items().lower_bound("damage0"))
    return {};
  const auto found = image.archive_items().find(DamageItem{key}.name());
  return found == image.archive_items().end() ? DamageItem{} : DamageItem::decode(found->second);
}

inline Result<> change_damage(Task& task, BrokerContext& broker, const DamageItem& before,
                              const DamageItem& after) {
  if (before == after) return {};
  // No item outlives the archive.
  const ConfigMap& items = broker.controller().image().archive_items();
  const auto archive = items.find("archive");
  if (archive == items.end()) return fail(Errc::kUnavailable, "the metadata names no archive");
  ArchiveCommand command{};
  command.changes.push_back({archive->first, archive->second, archive->second});
  command.changes.push_back(
      {after.name(), before == DamageItem{} ? "" : before.encode(), after.encode()});
  const ControllerReply reply =
      TRY(broker.controller().submit(task, command, broker.runtime().now() + 2_s));
  for (const ItemReply& item : reply.items)
    if (item.error != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable, item.message);
  return {};
}

inline Result<> record_damage(Task& task, BrokerContext& broker, const DamageItem& found) {
  const DamageItem known = damage_item(broker.controller().image(), found.key);
  return change_damage(task, broker, known, found.joined(known));
}

}  // namespace taffrail::tier
