#include "sim/kafka/drills/orphan.h"

#include "base/internal_topics.h"
#include "client/coordinator_link.h"
#include "protocol/messages/init_producer_id.h"
#include "record/builder.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class Orphan final : public ClientActivity {
 public:
  Orphan(SimCluster& cluster, int16_t replicas)
      : ClientActivity(cluster, kFirstOrphanStream, 86'400_s), replicas_(replicas) {}

  bool request(const Fault& fault) override;
  std::optional<Violation> finish() override;

 private:
  static constexpr const char* kId = "orphan";
  static constexpr int kTries = 10;
  /// The manual promises the abort within about two minutes.
  static constexpr Duration kAbortedWithin = 150_s;

  void abandon(Client& c);
  Result<> open_transaction(Client& c, client::CoordinatorLink& link);
  void await_abort(Client& c);

  const int16_t replicas_;
  const client::TopicPartition place_{"orphan", 0};
  bool begun_ = false;
  std::optional<Offset> orphaned_;  ///< The transaction's record, once its coordinator is deleted.
};

bool Orphan::request(const Fault& fault) {
  if (fault.kind != KafkaFault::kOrphan || std::exchange(begun_, true)) return false;
  spawn("orphan/producer", [this](Client& c) { abandon(c); });
  return true;
}

void Orphan::abandon(Client& c) {
  if (!create(c, {place_.topic, 1, replicas_})) return;
  client::CoordinatorLink link(c.view, kId, protocol::CoordinatorType::kTransaction);
  for (int tries = 0; tries < kTries && rest(c, 100_ms) && !open_transaction(c, link);) ++tries;
  link.close(c.task);
}

Result<> Orphan::open_transaction(Client& c, client::CoordinatorLink& link) {
  protocol::InitProducerIdRequest init;
  init.transactional_id = kId;
  init.transaction_timeout_ms = 60'000;
  const auto producer = TRY(link.ask(c.task, init, c.in(1_s), /*version_max=*/5));
  if (link.moved(producer.error_code) || producer.error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable);
  BatchBuilder builder({.producer_id = producer.producer_id,
                        .producer_epoch = producer.producer_epoch,
                        .base_sequence = Sequence(0),
                        .transactional = true});
  builder.add(c.runtime.wall_now().ms, "key", "value");
  protocol::ProduceRequest request = produce_request(place_, builder.finish());
  request.transactional_id = kId;
  const Connection connection = TRY(connect(c, place_));
  // From version 12 on, a batch adds its partition to the transaction.
  const auto answer = TRY(connection->call(c.task, request, c.in(2_s), 12));
  const auto& told = answer.responses.at(0).partition_responses.at(0);
  if (told.error_code != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable);
  // The transaction has to end whether or not this takes effect, at the latest by its timeout.
  orphaned_ = told.base_offset;
  if (!client::Admin(c.view).delete_topic(c.task, std::string(kTransactionsTopic), c.in(5_s))) {
    world_.after({}, [this] { cluster_.force_deletion_of_transactions(); });
    return {};
  }
  client::Admin committed(c.view, protocol::IsolationLevel::kReadCommitted);
  if (const auto read = committed.offsets(c.task, place_, c.in(2_s));
      read && read->end <= *orphaned_)
    blame(violated("I-T14 no deletion under a transaction",
                   "{} was deleted while a transaction was open in {}", kTransactionsTopic,
                   place_.text()));
  return {};
}

void Orphan::await_abort(Client& c) {
  client::Admin committed(c.view, protocol::IsolationLevel::kReadCommitted);
  const auto passes = [&]() -> Result<> {
    const client::OffsetRange readable = TRY(committed.offsets(c.task, place_, c.in(5_s)));
    if (readable.end > *orphaned_) return {};
    return fail(Errc::kTimedOut, fmt::format("readers stop at {}", readable.end.value));
  };
  repeat(c, {world_, "orphan", kAbortedWithin}, 2_s, passes,
         fmt::format("a transaction without a coordinator stays open at {} of {}", orphaned_->value,
                     place_.text()));
}

std::optional<Violation> Orphan::finish() {
  if (auto stuck = await_clients(); stuck || !orphaned_) return stuck;
  spawn("orphan/reader", [this](Client& c) { await_abort(c); });
  return await_clients(kAbortedWithin * 2);
}

}  // namespace

std::unique_ptr<Activity> make_orphan(SimCluster& cluster, int16_t replicas) {
  return std::make_unique<Orphan>(cluster, replicas);
}

}  // namespace taffrail::sim
