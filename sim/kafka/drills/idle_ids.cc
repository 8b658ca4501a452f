#include "sim/kafka/drills/idle_ids.h"

#include "client/coordinator_link.h"
#include "protocol/messages/init_producer_id.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class IdleIds final : public ClientActivity {
 public:
  IdleIds(SimCluster& cluster, Duration length)
      : ClientActivity(cluster, kFirstIdleIdStream, length) {}

  void start() override {
    spawn("idle-id", [this](Client& c) { run(c); });
  }
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  void run(Client& c);
};

void IdleIds::run(Client& c) {
  protocol::InitProducerIdRequest request;
  request.transactional_id = "idle";
  request.transaction_timeout_ms = 10'000;
  client::CoordinatorLink link(c.view, "idle", protocol::CoordinatorType::kTransaction);
  ProducerId known = kNoProducer;
  while (rest(c, known == kNoProducer ? 100_ms : 700_ms)) {
    const auto answer = link.ask(c.task, request, c.in(1_s), /*version_max=*/4);
    if (!answer || link.moved(answer->error_code) ||
        answer->error_code != protocol::ErrorCode::kNone)
      continue;
    if (known != kNoProducer && answer->producer_id != known)
      blame(violated("early-delete", "a transactional id had producer {}, and is given {} anew",
                     known.value, answer->producer_id.value));
    known = answer->producer_id;
  }
  link.close(c.task);
}

}  // namespace

std::unique_ptr<Activity> make_idle_ids(SimCluster& cluster, Duration length) {
  return std::make_unique<IdleIds>(cluster, length);
}

}  // namespace taffrail::sim
