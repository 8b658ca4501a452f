#include "controller/mirror/decide.h"
#include "controller/mirror/layouts.h"

namespace taffrail {

const MirrorRecord* ClusterImage::find_mirror(std::string_view name) const {
  const auto found = mirrors_.find(name);
  return found == mirrors_.end() ? nullptr : &found->second;
}

bool ClusterImage::apply_one(const MirrorRecord& record, LogIndex) {
  if (record.spec.name.empty()) return false;
  mirrors_[record.spec.name] = record;
  return true;
}

bool ClusterImage::apply_one(const RemoveMirror& record, LogIndex) {
  mirror_findings_.erase(record.name);
  return mirrors_.erase(record.name) == 1;
}

const MirrorFindings& ClusterImage::mirror_findings(std::string_view name) const {
  static const MirrorFindings kNone;
  const auto found = mirror_findings_.find(name);
  return found == mirror_findings_.end() ? kNone : found->second;
}

bool ClusterImage::apply_one(const MirrorFindings& record, LogIndex) {
  if (!mirrors_.contains(record.mirror)) return false;
  mirror_findings_.erase(record.mirror);
  if (!record.stranded.empty()) mirror_findings_.emplace(record.mirror, record);
  return true;
}

bool ClusterImage::apply_one(const SetTopicMirror& record, LogIndex) {
  const TopicRecord* topic = find_topic(record.topic);
  if (topic == nullptr || record.mirror.serial <= topic->mirror.serial) return false;
  topics_.edit(record.topic)->mirror = record.mirror;
  return true;
}

bool ClusterImage::apply_one(const MirrorFloors& record, LogIndex) {
  if (record.producer_id < mirror_floors_.producer_id ||
      record.schema_id < mirror_floors_.schema_id)
    return false;
  mirror_floors_ = record;
  next_producer_id_ = std::max(next_producer_id_, record.producer_id);
  return true;
}

void add_mirrors(CommandTable& table) {
  table.command<MirrorCommand>(60, decide_mirror, [](auto& self, auto& walk) {
    walk("change", self.change);
    walk("has_access", self.has_access);
  });
  table.record<MirrorRecord>(60, 7, kMirrorRecordFields);
  table.record<RemoveMirror>(61, 7, [](auto& self, auto& walk) { walk("name", self.name); });
  table.record<SetTopicMirror>(62, 7, [](auto& self, auto& walk) {
    walk("topic", self.topic);
    kTopicMirrorFields(self.mirror, walk);
  });
  table.record<MirrorFloors>(63, 7, [](auto& self, auto& walk) {
    walk("producer_id", self.producer_id);
    walk("schema_id", self.schema_id);
  });
  table.record<MirrorFindings>(65, 8, [](auto& self, auto& walk) {
    walk("mirror", self.mirror);
    walk("stranded", self.stranded);
  });
}

}  // namespace taffrail
