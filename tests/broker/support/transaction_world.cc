#include "broker/support/transaction_world.h"

#include "client/consumer/fetched.h"

namespace taffrail::test {

using namespace protocol;

namespace {
constexpr Duration kMarkersArrive = 50_ms;
}

NodeConfig transaction_config() {
  NodeConfig config = small_config();
  config.shards = 2;
  config.groups.offsets_partitions = 1;
  config.transactions.partitions = 1;
  return config;
}

TransactionCluster::TransactionCluster(int txn_version, const NodeConfig& config,
                                       const sim::Knobs& knobs, uint32_t brokers)
    : BrokerWorld(1, brokers, config, knobs, brokers == 2 ? 1 : 0), version(txn_version) {
  for (const CoordinatorType type : {CoordinatorType::kTransaction, CoordinatorType::kGroup}) {
    FindCoordinatorRequest find;
    find.key = id;
    find.key_type = type;
    EXPECT_EQ(ask(0, find, 3).error_code, ErrorCode::kNone);
  }
  create_topic("t", 3, static_cast<int16_t>(brokers));
  EXPECT_EQ(init(), ErrorCode::kNone);
}

void TransactionCluster::cut_off(uint32_t broker) {
  for (uint32_t other = 0; other < cluster.broker_count(); ++other) {
    if (other == broker) continue;
    world.block(cluster.broker(broker), cluster.broker(other));
    world.block(cluster.broker(other), cluster.broker(broker));
  }
}

ErrorCode TransactionCluster::init(int32_t timeout_ms) {
  const auto answer = ask(coordinator(), InitProducerIdRequest{id, timeout_ms}, 5);
  if (answer.error_code == ErrorCode::kNone) producer = {answer.producer_id, answer.producer_epoch};
  return answer.error_code;
}

ErrorCode TransactionCluster::add(int32_t partition, const std::string& topic) {
  const AddPartitionsToTxnRequest request{
      {}, id, producer.producer, producer.epoch, {{topic, {partition}}}};
  const auto topics = ask(coordinator(), request, 3).results_by_topic_v3_and_below;
  return topics.at(0).results_by_partition.at(0).partition_error_code;
}

Slice TransactionCluster::batch(const std::string& value, int32_t sequence) const {
  return batch_of({value}, {.producer_id = producer.producer,
                            .producer_epoch = producer.epoch,
                            .base_sequence = Sequence(sequence),
                            .transactional = true});
}

ErrorCode TransactionCluster::produce(int32_t partition, const std::string& value,
                                      const std::string& topic) {
  int32_t& sequence = sequences_[{producer, topic, partition}];
  ProduceRequest request = produce_request(topic, partition, batch(value, sequence));
  request.transactional_id = id;
  const auto answer = ask(leader_of(topic, partition), request, version == 2 ? 12 : 9);
  const ErrorCode code = answer.responses.at(0).partition_responses.at(0).error_code;
  if (code == ErrorCode::kNone) ++sequence;
  return code;
}

ErrorCode TransactionCluster::send(int32_t partition, const std::string& value,
                                   const std::string& topic) {
  const ErrorCode added = version == 1 ? add(partition, topic) : ErrorCode::kNone;
  return added == ErrorCode::kNone ? produce(partition, value, topic) : added;
}

ErrorCode TransactionCluster::stage(int64_t offset, int32_t generation, const std::string& member) {
  if (version == 1) {
    const AddOffsetsToTxnRequest request{id, producer.producer, producer.epoch, "g"};
    const ErrorCode added = ask(coordinator(), request, 3).error_code;
    if (added != ErrorCode::kNone) return added;
  }
  TxnOffsetCommitRequest request{id, "g", producer.producer, producer.epoch, generation, member};
  request.topics.push_back({"t", {}, {{0, Offset(offset)}}});
  const auto answer = ask(group_coordinator(), request, version == 2 ? 5 : 3);
  return answer.topics.at(0).partitions.at(0).error_code;
}

ErrorCode TransactionCluster::end(bool committed, uint32_t broker) {
  const EndTxnRequest request{id, producer.producer, producer.epoch, committed};
  const auto answer = ask(broker, request, version == 2 ? 5 : 3);
  if (answer.producer_id != kNoProducer) producer = {answer.producer_id, answer.producer_epoch};
  return answer.error_code;
}

std::string TransactionCluster::read(int32_t partition) {
  world.run_for(kMarkersArrive);
  const Offset start = replica(leader_of("t", partition), "t", partition)->view().log_start;
  FetchRequest request = fetch_request("t", partition, start.value);
  request.isolation_level = IsolationLevel::kReadCommitted;
  request.max_wait_ms = 0;
  const auto answer = ask(leader_of("t", partition), request, 12).responses.at(0).partitions.at(0);
  EXPECT_EQ(answer.error_code, ErrorCode::kNone);
  std::vector<client::AbortedRange> aborted;
  for (const auto& range : answer.aborted_transactions.value())
    aborted.push_back({range.producer_id, range.first_offset});
  const auto fetched = client::read_fetched(answer.records.flat(), start, aborted);
  std::string values;
  for (const auto& record : fetched.value().records) values += *record.value;
  return values;
}

int64_t TransactionCluster::offset(bool require_stable) {
  world.run_for(kMarkersArrive);
  OffsetFetchRequest request;
  request.group_id = "g";
  request.topics.emplace().push_back({"t", {0}, {}});
  request.require_stable = require_stable;
  const auto answer = ask(group_coordinator(), request, 7).topics.at(0).partitions.at(0);
  return answer.error_code == ErrorCode::kNone ? answer.committed_offset.value
                                               : -static_cast<int64_t>(answer.error_code);
}

DescribeTransactionsResponse::State TransactionCluster::describe() {
  world.run_for(kMarkersArrive);
  return ask(coordinator(), DescribeTransactionsRequest{{id}}, 0).transaction_states.at(0);
}

}  // namespace taffrail::test
