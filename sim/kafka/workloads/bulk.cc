#include "sim/kafka/workloads/bulk.h"

#include "protocol/messages/alter_client_quotas.h"
#include "record/builder.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class Bulk final : public ClientActivity {
 public:
  Bulk(SimCluster& cluster, int16_t replicas)
      : ClientActivity(cluster, kFirstBulkStream, 86'400_s), replicas_(replicas) {}

  void start() override {
    spawn("bulk/admin", [this](Client& c) { create(c, {kTopic, kPartitions, replicas_}); });
  }
  bool request(const Fault& fault) override;
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  static constexpr const char* kTopic = "bulk";
  static constexpr int32_t kPartitions = 3;
  /// The size of one entry. Any link has to take a few of these at a time.
  static constexpr int64_t kStepKiB = 8;

  Result<> write_batch(Client& c, int32_t partition);
  Result<> grow_metadata(Client& c);

  const int16_t replicas_;
  uint64_t quotas_ = 0;
};

bool Bulk::request(const Fault& fault) {
  if (fault.kind != KafkaFault::kSwell && fault.kind != KafkaFault::kBloat) return false;
  const int32_t partitions = fault.kind == KafkaFault::kSwell ? kPartitions : 0;
  for (int32_t p = -1; p < partitions; ++p)
    spawn("bulk/writer", [this, p, steps = fault.amount / kStepKiB](Client& c) {
      for (int64_t done = 0, failed = 0; done < steps && failed < 10 && rest(c, 1_ms);)
        ++((p < 0 ? grow_metadata(c) : write_batch(c, p)) ? done : failed);
    });
  return true;
}

Result<> Bulk::write_batch(Client& c, int32_t partition) {
  const client::TopicPartition to{kTopic, partition};
  const Connection connection = TRY(connect(c, to));
  BatchBuilder builder;
  builder.add(c.runtime.wall_now().ms, "key", std::string(kStepKiB * 1024, 'x'));
  TRY(connection->call(c.task, produce_request(to, builder.finish()), c.in(2_s), 12));
  return {};
}

Result<> Bulk::grow_metadata(Client& c) {
  protocol::AlterClientQuotasRequest request;
  for (int64_t i = 0; i < kStepKiB; ++i)
    request.entries.push_back({{{"client-id", fmt::format("{:b<1024}", quotas_++), {}}},
                               {{"producer_byte_rate", 1e9, false, {}}},
                               {}});
  const Connection connection = TRY(c.view.connect_any(c.task, c.in(1_s)));
  TRY(connection->call(c.task, request, c.in(2_s)));
  return {};
}

}  // namespace

std::unique_ptr<Activity> make_bulk(SimCluster& cluster, int16_t replicas) {
  return std::make_unique<Bulk>(cluster, replicas);
}

}  // namespace taffrail::sim
