#include "sim/kafka/drills/upgrade.h"

#include <algorithm>
#include <set>

#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "partition/partition.h"
#include "protocol/messages/update_features.h"
#include "record/batch.h"
#include "sim/kafka/audit/ledger.h"
#include "sim/kafka/queues/queue_watch.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

// Kafka numbers the records of share groups from 10 to 15, and those of streams groups from 17.
bool is_of_newer_group(const LedgerRecord& record) {
  const std::string key = record.key.value_or("");
  const int16_t type = ByteReader(as_bytes(key)).i16();
  return type >= 10 && type != 16;
}

class RollingUpgrade final : public ClientActivity {
 public:
  RollingUpgrade(SimCluster& cluster, Nemesis& nemesis, const AppliedLogs& applied,
                 int16_t old_level, Duration length)
      : ClientActivity(cluster, kFirstUpgradeStream, length),
        nemesis_(nemesis),
        applied_(applied),
        old_level_(old_level) {}

  void start() override {
    spawn("upgrade/operator", [this](Client& c) { ask_for_newest_level(c); });
  }
  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override;

 private:
  void ask_for_newest_level(Client& c);
  std::optional<uint32_t> outdated_member() const;
  std::optional<std::string> newer_state(uint32_t broker) const;
  std::optional<std::string> newer_entry();

  Nemesis& nemesis_;
  const AppliedLogs& applied_;
  const int16_t old_level_;
  std::set<uint32_t> upgraded_;
  std::map<PartitionKey, LogIndex> checked_;  ///< The last entry of each log that was checked.
};

bool RollingUpgrade::request(const Fault& fault) {
  if (fault.kind != KafkaFault::kUpgrade || !upgraded_.insert(fault.nodes[0]).second) return false;
  cluster_.set_format_limit(fault.nodes[0], NodeConfig().format_limit);
  nemesis_.begin(
      {fault.id, FaultKind::kKill, world_.now(), std::max(fault.duration, 1_ms), {fault.nodes[0]}});
  return true;
}

void RollingUpgrade::ask_for_newest_level(Client& c) {
  protocol::UpdateFeaturesRequest request;
  request.timeout_ms = 1'000;
  request.feature_updates.push_back({std::string(kFormatVersion), kFormatLevelMax});
  while (rest(c, 1_s))
    if (const auto connection = c.view.connect_any(c.task, c.in(1_s)))
      (void)(*connection)->call(c.task, request, c.in(2_s));
}

// A broker that is to leave is passed over: the image at hand may be older than its departure.
std::optional<uint32_t> RollingUpgrade::outdated_member() const {
  const Controller* controller = cluster_.newest_controller();
  for (uint32_t i = 0; controller != nullptr && i < cluster_.broker_count(); ++i) {
    const auto retires = [i](const Fault& fault) {
      return fault.kind == KafkaFault::kRetire && std::ranges::count(fault.nodes, i) > 0;
    };
    if (!upgraded_.contains(i) && std::ranges::none_of(nemesis_.faults(), retires) &&
        controller->image().find_broker(id_of_broker(i)) != nullptr)
      return i;
  }
  return std::nullopt;
}

std::optional<std::string> RollingUpgrade::newer_state(uint32_t broker) const {
  if (!cluster_.serving(broker)) return std::nullopt;
  taffrail::Node& node = *cluster_.node(broker);
  const ClusterImage& image = node.context().controller().image();
  if (const int16_t level = feature_level(image, kFormatVersion); level > old_level_)
    return fmt::format("uses level {}", level);
  if (old_level_ < 3 && (image.rules().size() > 0 || image.accounts() != security::Accounts()))
    return "stores rules, users or tokens";
  for (BrokerShard* shard : node.shards()) {
    const std::string files = fmt::format("shard-{}/data", shard->runtime().shard().value);
    SimDisk& disk = world_.disk(cluster_.broker(broker), shard->runtime().directory());
    if (old_level_ < 2 && disk.image().find(files).has_value()) return "has data files";
  }
  if (old_level_ >= 1) return std::nullopt;
  if (image.find_topic(kTransactionsTopic) != nullptr) return "has a topic for transactions";
  for (const Partition* partition : node.partitions())
    if (partition->log().compacted())
      return fmt::format("has compacted {}", partition->key().text());
  return std::nullopt;
}

// An entry that was applied has been written and sent to the other replicas.
std::optional<std::string> RollingUpgrade::newer_entry() {
  if (old_level_ >= kQueueFormatLevel) return std::nullopt;
  const TopicId offsets = id_of_topic(kOffsetsTopic);
  for (const auto& [key, log] : applied_)
    for (auto entry = log.upper_bound(checked_[key]); entry != log.end(); ++entry) {
      checked_[key] = entry->first;
      const auto is = [&](const char* what) {
        return fmt::format("entry {} of {} {}", entry->first.value, key.text(), what);
      };
      if (queue_change_in(entry->second)) return is("changes a queue");
      const auto batch = BatchView::parse(entry->second.payload);
      if (entry->second.meta.kind != EntryKind::kBatch || !batch) continue;
      if (old_level_ < 1 && batch->is_transactional()) return is("is transactional");
      if (key.topic == offsets && !batch->is_control() &&
          std::ranges::any_of(records_of(*batch), is_of_newer_group))
        return is("has a record of a share group or a streams group");
    }
  return std::nullopt;
}

std::optional<Violation> RollingUpgrade::look() {
  const std::optional<uint32_t> outdated = outdated_member();
  if (!outdated) return std::nullopt;
  std::optional<std::string> newer = newer_entry();
  for (uint32_t i = 0; !newer && i < cluster_.broker_count(); ++i)
    if (const auto state = newer_state(i)) newer = fmt::format("broker {} {}", i + 1, *state);
  if (!newer) return std::nullopt;
  return violated("I-M7 formats known", "{}, although broker {} supports only level {}", *newer,
                  *outdated + 1, old_level_);
}

std::optional<Violation> RollingUpgrade::finish() {
  const auto has_risen = [this] {
    const Controller* controller = cluster_.newest_controller();
    return controller != nullptr &&
           feature_level(controller->image(), kFormatVersion) == kFormatLevelMax;
  };
  if (auto stuck =
          Wait(world_, "upgrade", 30_s)
              .until(has_risen, "all brokers are upgraded, and the level of formats does not rise"))
    return stuck;
  return await_clients();
}

}  // namespace

std::unique_ptr<Activity> make_upgrade(SimCluster& cluster, Nemesis& nemesis,
                                       const AppliedLogs& applied, int16_t old_level,
                                       Duration length) {
  return std::make_unique<RollingUpgrade>(cluster, nemesis, applied, old_level, length);
}

}  // namespace taffrail::sim
