#include "controller/describe.h"

#include <fmt/core.h>

#include <iterator>
#include <string>

#include "runtime/log.h"

namespace taffrail {
namespace {

class RecordText {
 public:
  RecordText(Note& note, const ClusterImage& image) : note_(note), image_(image) {}

  std::string operator()(const RegisterBroker& r) const {
    return fmt::format("register n{} with disk {}", r.broker.replica.node.value,
                       r.broker.replica.disk.text());
  }
  std::string operator()(const CreateTopic& r) const {
    note_.about(subject::topic(r.topic.name));
    return fmt::format("create topic {} with {} partitions and {}", r.topic.name,
                       r.topic.partitions.size(), configs(r.topic.configs));
  }
  std::string operator()(const DeleteTopic& r) const { return "delete topic " + topic(r.topic); }
  std::string operator()(const DeletedTopic& r) const {
    return "list the deleted topic " + escaped(r.name);
  }
  std::string operator()(const Departure& r) const {
    return fmt::format("list the departure of {} from n{}", r.key.text(), r.broker.value);
  }
  std::string operator()(const AddPartitions& r) const {
    return fmt::format("add {} partitions to {}", r.partitions.size(), topic(r.topic));
  }
  std::string operator()(const SetFirstTerm& r) const {
    return fmt::format("begin {} and later partitions in term {}", partition(r.topic, r.from),
                       r.term.value);
  }
  std::string operator()(const SetConfigs& r) const {
    return fmt::format("give {} {}", r.topic.is_zero() ? "the cluster" : "topic " + topic(r.topic),
                       configs(r.configs));
  }
  std::string operator()(const AllocateProducerIds& r) const {
    return fmt::format("allocate {} producer ids to n{}", r.count, r.broker.value);
  }
  std::string operator()(const Rewound& r) const {
    if (!r.has_happened()) return fmt::format("renew producer ids below {}", r.first_producer_id);
    return fmt::format("continue after a rewind with revisions above {}", r.revision_base);
  }
  std::string operator()(const MovePartition& r) const {
    std::string text = fmt::format("move {} to", partition(r.topic, r.partition));
    for (const ReplicaId& replica : r.replicas) text += fmt::format(" n{}", replica.node.value);
    return r.by_balancer ? text + " for the balancer" : text;
  }
  std::string operator()(const SetPlacement& r) const {
    return fmt::format("{} topic {} {} balancing",
                       r.placement == TopicPlacement::kAutomatic ? "include" : "exclude",
                       topic(r.topic), r.placement == TopicPlacement::kAutomatic ? "in" : "from");
  }
  std::string operator()(const SetReplicationFactor& r) const {
    return fmt::format("set the replication factor of topic {} to {}", topic(r.topic), r.factor);
  }
  std::string operator()(const FinishMove& r) const {
    return "finish the move of " + partition(r.topic, r.partition);
  }
  std::string operator()(const UnregisterBroker& r) const {
    return fmt::format("unregister n{}", r.broker.value);
  }
  std::string operator()(const SetMetadataVote& r) const {
    note_.about(subject::log(kMetadataPartition.text()));
    return fmt::format("set the metadata vote of n{} to {}", r.broker.value,
                       !r.vote   ? "automatic"
                       : *r.vote ? "on"
                                 : "off");
  }
  std::string operator()(const SetFeature& r) const {
    return fmt::format("set {}={}", escaped(r.name), r.level);
  }
  std::string operator()(const SetBrokerConfigs& r) const {
    return fmt::format("give n{} {}", r.broker.value, configs(r.configs));
  }
  std::string operator()(const SetGroupConfigs& r) const {
    note_.about(subject::group(r.group));
    return fmt::format("give group {} {}", escaped(r.group), configs(r.configs));
  }
  std::string operator()(const SetQuotas& r) const {
    return fmt::format("set {} client quotas", r.values.size());
  }
  std::string operator()(const AddRule& r) const { return "add the rule " + r.rule.text(); }
  std::string operator()(const RemoveRule& r) const { return "remove the rule " + r.rule.text(); }
  // Keys and salts are secret.
  std::string operator()(const SetCredential& r) const {
    return fmt::format("{} the SCRAM-SHA-{} keys of user {}", r.keys ? "set" : "remove",
                       r.hash == security::ScramHash::kSha256 ? 256 : 512, escaped(r.user));
  }
  std::string operator()(const SetSaltKey&) const { return "set the key for salts"; }
  std::string operator()(const SetToken& r) const {
    return fmt::format("let token {} of {} expire at {}", escaped(r.token.id),
                       escaped(r.token.owner), r.token.expires.ms);
  }
  std::string operator()(const RemoveToken& r) const { return "remove token " + escaped(r.id); }
  std::string operator()(const MirrorRecord& r) const {
    return "set mirror " + escaped(r.spec.name);
  }
  std::string operator()(const RemoveMirror& r) const { return "remove mirror " + escaped(r.name); }
  std::string operator()(const SetTopicMirror& r) const {
    static constexpr std::string_view kRoles[] = {"writable", "sealed", "following"};
    return fmt::format("give {} the role {} with serial {}", topic(r.topic),
                       kRoles[static_cast<size_t>(r.mirror.role)], r.mirror.serial);
  }
  std::string operator()(const MirrorFindings& r) const {
    return fmt::format("note {} topics as stranded at the source of mirror {}", r.stranded.size(),
                       escaped(r.mirror));
  }
  std::string operator()(const MirrorFloors& r) const {
    return fmt::format("give out producer ids from {} and schema ids from {}", r.producer_id,
                       r.schema_id);
  }
  std::string operator()(const SetArchiveItem& r) const {
    return (r.value.empty() ? "remove the item " : "set the item ") + escaped(r.key);
  }
  std::string operator()(const SetLogout& r) const {
    return (r.time ? "log out " : "forget the logout of ") + escaped(r.principal);
  }

 private:
  std::string topic(const TopicId& id) const {
    const TopicRecord* record = image_.find_topic(id);
    std::string name = record == nullptr ? id.text() : record->name;
    note_.about(subject::topic(name));
    return name;
  }
  std::string partition(const TopicId& id, int32_t index) const {
    note_.about(subject::log(PartitionKey{id, index}.text()));
    return fmt::format("{}-{}", topic(id), index);
  }
  static std::string configs(const ConfigMap& set) {
    std::string text = set.empty() ? "no configs" : "the configs";
    for (const auto& [name, value] : set)
      text += fmt::format(" {}={}", escaped(name), escaped(value));
    return text;
  }

  Note& note_;
  const ClusterImage& image_;
};

}  // namespace

std::string_view command_name(const ControllerCommand& command) {
  // In the order of the variant.
  static constexpr std::string_view kNames[] = {"CreateTopics",
                                                "DeleteTopics",
                                                "CreatePartitions",
                                                "AlterConfigs",
                                                "RegisterBroker",
                                                "AllocateProducerIds",
                                                "MovePartitions",
                                                "FinishMove",
                                                "DescribeQuorum",
                                                "UnregisterBroker",
                                                "UpdateFeatures",
                                                "ChangeVoter",
                                                "AlterQuotas",
                                                "CreateRules",
                                                "DeleteRules",
                                                "AlterCredentials",
                                                "CreateToken",
                                                "ChangeToken",
                                                "RemoveExpiredTokens",
                                                "Balance",
                                                "Rewind",
                                                "LogOut",
                                                "Mirror",
                                                "Archive",
                                                "RenewProducers"};
  static_assert(std::size(kNames) == std::variant_size_v<ControllerCommand>);
  return kNames[command.index()];
}

void describe_records(Note& note, const ClusterImage& image,
                      const std::vector<MetadataRecord>& records) {
  if (records.empty()) note.text += "no change";
  for (const MetadataRecord& record : records) {
    if (&record != &records.front()) note.text += "; ";
    note.text += std::visit(RecordText(note, image), record);
  }
}

}  // namespace taffrail
