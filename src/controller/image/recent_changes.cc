#include "controller/image/recent_changes.h"

#include <fmt/core.h>

#include "controller/command_table.h"

namespace taffrail {
namespace {

constexpr size_t kSubjectsMax = 100'000;

struct Affected {
  std::string changed;     ///< Empty if the record does no harm when it is decided again.
  std::string owner = {};  ///< The topic or broker that it belongs to, if that is something else.
};

// Topics go by their names here, because commands do.
class AffectedBy {
 public:
  explicit AffectedBy(const ClusterImage& image) : image_(image) {}

  Affected operator()(const CreateTopic& r) const { return {"topic " + r.topic.name}; }
  Affected operator()(const DeleteTopic& r) const { return {topic(r.topic)}; }
  Affected operator()(const DeletedTopic&) const { return {}; }
  Affected operator()(const Departure&) const { return {}; }
  Affected operator()(const SetFirstTerm&) const { return {}; }
  Affected operator()(const AddPartitions& r) const { return part("size", topic(r.topic)); }
  Affected operator()(const SetConfigs& r) const {
    return r.topic.is_zero() ? Affected{"configs"} : part("configs", topic(r.topic));
  }
  Affected operator()(const MovePartition& r) const {
    return part(std::to_string(r.partition), topic(r.topic));
  }
  Affected operator()(const SetReplicationFactor& r) const {
    return part("factor", topic(r.topic));
  }
  Affected operator()(const SetPlacement& r) const { return part("placement", topic(r.topic)); }
  Affected operator()(const RegisterBroker& r) const { return {broker(r.broker.replica.node)}; }
  Affected operator()(const UnregisterBroker& r) const { return {broker(r.broker)}; }
  Affected operator()(const SetMetadataVote& r) const { return part("vote", broker(r.broker)); }
  Affected operator()(const SetBrokerConfigs& r) const { return part("configs", broker(r.broker)); }
  Affected operator()(const SetFeature& r) const { return {"feature " + r.name}; }
  Affected operator()(const SetGroupConfigs& r) const { return {"group " + r.group}; }
  Affected operator()(const SetQuotas& r) const {
    ByteWriter entity;
    write_quota(entity, r.entity, {});
    return {fmt::format("quotas {}", as_text(entity.view()))};
  }
  Affected operator()(const AddRule& r) const { return {rule(r.rule)}; }
  Affected operator()(const RemoveRule& r) const { return {rule(r.rule)}; }
  Affected operator()(const SetCredential& r) const { return {"user " + r.user}; }
  Affected operator()(const Rewound&) const { return {}; }
  Affected operator()(const SetSaltKey&) const { return {"salt key"}; }
  Affected operator()(const SetToken& r) const { return {"token " + r.token.id}; }
  Affected operator()(const RemoveToken& r) const { return {"token " + r.id}; }
  Affected operator()(const SetLogout& r) const { return {"logout " + r.principal}; }
  Affected operator()(const MirrorRecord& r) const { return {"mirror " + r.spec.name}; }
  Affected operator()(const RemoveMirror& r) const { return {"mirror " + r.name}; }
  Affected operator()(const SetTopicMirror& r) const { return part("role", topic(r.topic)); }
  Affected operator()(const SetArchiveItem&) const { return {}; }
  Affected operator()(const MirrorFindings&) const { return {}; }
  Affected operator()(const MirrorFloors&) const { return {}; }
  // A second block of ids is merely unused, and the end of a move names its revision.
  Affected operator()(const AllocateProducerIds&) const { return {}; }
  Affected operator()(const FinishMove&) const { return {}; }

 private:
  static Affected part(std::string_view what, const std::string& owner) {
    return {fmt::format("{} of {}", what, owner), owner};
  }
  static std::string rule(const security::Rule& rule) {
    ByteWriter bytes;
    FieldWriter walk(bytes);
    kRuleFields(rule, walk);
    return fmt::format("rule {}", as_text(bytes.view()));
  }
  static std::string broker(BrokerId id) { return fmt::format("broker {}", id.value); }
  std::string topic(const TopicId& id) const {
    const TopicRecord* found = image_.find_topic(id);
    return "topic " + (found == nullptr ? std::string() : found->name);
  }

  const ClusterImage& image_;
};

}  // namespace

void RecentChanges::note(const ClusterImage& image, const MetadataRecord& record, LogIndex index) {
  if (changed_.size() >= kSubjectsMax) return forget_up_to(index);
  Affected affected = std::visit(AffectedBy(image), record);
  if (!affected.changed.empty()) changed_[std::move(affected.changed)] = index;
}

void RecentChanges::forget_up_to(LogIndex index) {
  changed_.clear();
  forgotten_ = index;
}

bool RecentChanges::touched(const ClusterImage& image, const MetadataRecord& record,
                            LogIndex since) const {
  const Affected affected = std::visit(AffectedBy(image), record);
  if (affected.changed.empty()) return false;
  const auto changed = [&](const std::string& name) {
    const auto at = changed_.find(name);
    return at != changed_.end() && at->second > since;
  };
  return forgotten_ > since || changed(affected.changed) || changed(affected.owner);
}

}  // namespace taffrail
