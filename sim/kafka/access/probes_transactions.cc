// Requests about producer ids and transactions. A user goes on after a refusal, with the producer
// id that another user was given.

#include "base/internal_topics.h"
#include "protocol/messages/add_offsets_to_txn.h"
#include "protocol/messages/add_partitions_to_txn.h"
#include "protocol/messages/describe_transactions.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/list_transactions.h"
#include "protocol/messages/produce.h"
#include "protocol/messages/txn_offset_commit.h"
#include "protocol/messages/write_txn_markers.h"
#include "sim/kafka/access/probes.h"

namespace taffrail::sim {
namespace needs {
namespace {

class ProbedTransaction {
 public:
  explicit ProbedTransaction(Prober& p)
      : p_(p),
        id_(p.one_of(kZoneTransactions)),
        producer_(p.zone.producers[id_]),
        is_old_(p.one_in(2)) {}

  void run() {
    begin();
    write(p_.some_of(kZoneTopics));
    if (p_.one_in(2)) commit_offset(p_.one_of(kZoneGroups));
    if (!p_.one_in(4)) end();
  }

 private:
  // A version below `first_new` in the older protocol of transactions, and otherwise from it on.
  template <class Request>
  int16_t version(int16_t first_new) {
    if (!is_old_) return p_.version<Request>(first_new);
    const int16_t least = protocol::api_of(Request::kApi.key).defined.min;
    return static_cast<int16_t>(p_.draws.draw_between(least, first_new - 1, "version"));
  }

  void begin() {
    p_.aim_at(kTransactionsTopic);
    const protocol::InitProducerIdRequest request{id_, 1'000};
    const auto response = p_.ask(request, {transactional_id(kWrite, id_)});
    if (response && response->error_code == ErrorCode::kNone)
      producer_ = {response->producer_id, response->producer_epoch};
  }

  void add_partitions(const std::vector<std::string>& topics, std::vector<AccessItem> items) {
    protocol::AddPartitionsToTxnRequest request;
    request.v3_and_below_transactional_id = id_;
    request.v3_and_below_producer_id = producer_.id;
    request.v3_and_below_producer_epoch = producer_.epoch;
    for (const std::string& name : topics) request.v3_and_below_topics.push_back({name, {0}});
    p_.ask(request, version<protocol::AddPartitionsToTxnRequest>(4), items);
  }

  void write(const std::vector<std::string>& topics) {
    std::vector<AccessItem> items;
    for (const std::string& name : topics)
      items.push_back({name, {transactional_id(kWrite, id_), topic(kWrite, name)}});
    if (is_old_) add_partitions(topics, items);
    protocol::ProduceRequest request{id_, -1, 500};
    for (AccessItem& item : items) {
      item.mark = p_.zone.judge.new_mark();
      const Slice batch = marked_batch(p_, item.mark, &producer_, item.name, true);
      request.topic_data.push_back({item.name, p_.zone.log.topic_id(item.name), {{0, batch}}});
    }
    p_.aim_at(topics[0]);
    const auto response = p_.ask(request, version<protocol::ProduceRequest>(12), items);
    if (!response) return;
    for (const auto& written : response->responses)
      if (written.partition_responses.at(0).error_code == ErrorCode::kNone) {
        ++producer_.sequences[written.name.empty() ? p_.zone.log.topic_name(written.topic_id)
                                                   : written.name];
        ++p_.zone.reached["transactions under rules"];
      }
  }

  void commit_offset(const std::string& group_id) {
    std::vector<Need> all{transactional_id(kWrite, id_), group(kRead, group_id)};
    p_.aim_at(kTransactionsTopic);
    if (is_old_)
      p_.ask(protocol::AddOffsetsToTxnRequest{id_, producer_.id, producer_.epoch, group_id}, all);
    protocol::TxnOffsetCommitRequest request{id_, group_id, producer_.id, producer_.epoch};
    std::vector<AccessItem> items;
    for (const std::string& name : p_.some_of(kZoneTopics)) {
      AccessItem& item = items.emplace_back(name, all, p_.zone.judge.new_mark());
      item.needs.push_back(topic(kRead, name));
      request.topics.push_back(
          {name, p_.zone.log.topic_id(name), {{.committed_metadata = item.mark}}});
    }
    p_.aim_at(kOffsetsTopic);
    p_.ask(request, version<protocol::TxnOffsetCommitRequest>(5), items);
  }

  void end() {
    p_.aim_at(kTransactionsTopic);
    const protocol::EndTxnRequest request{id_, producer_.id, producer_.epoch, p_.one_in(2)};
    const auto response = p_.ask(request, version<protocol::EndTxnRequest>(5),
                                 {{"", {transactional_id(kWrite, id_)}}});
    if (response && response->error_code == ErrorCode::kNone && !is_old_)
      producer_ = {response->producer_id, response->producer_epoch};
  }

  Prober& p_;
  const std::string id_;
  Zone::Producer& producer_;
  const bool is_old_;
};

void probe_idempotent_id(Prober& p) {
  p.ask(protocol::InitProducerIdRequest{std::nullopt, 1'000},
        {{{cluster_right(kIdempotentWrite), topic_right(kWrite, "")},
          ErrorCode::kClusterAuthorizationFailed}});
}

// Kafka's brokers send these two requests to each other.
void probe_verification(Prober& p) {
  protocol::AddPartitionsToTxnRequest request;
  request.transactions.push_back(
      {kZoneTransactions[0], ProducerId(0), ProducerEpoch(0), true, {{kZoneTopics[0], {0}}}});
  p.ask(request, {cluster(kClusterAction)}, 4);
}

void probe_markers(Prober& p) {
  protocol::WriteTxnMarkersRequest request;
  request.markers.push_back({ProducerId(0), ProducerEpoch(0), false, {{"absent", {0}}}});
  p.ask(request, {{{cluster_right(kAlter), cluster_right(kClusterAction)},
                   ErrorCode::kClusterAuthorizationFailed}});
}

void probe_describe_transactions(Prober& p) {
  const protocol::DescribeTransactionsRequest request{p.some_of(kZoneTransactions)};
  std::vector<AccessItem> items;
  for (const std::string& id : request.transactional_ids)
    items.push_back({id, {transactional_id(kDescribe, id)}});
  p.aim_at(kTransactionsTopic);
  const auto response = p.ask(request, 0, items);
  if (!response) return;
  for (const auto& state : response->transaction_states)
    for (const auto& joined : state.topics)
      p.zone.judge.shown(p.call, {topic_right(kDescribe, joined.topic)}, joined.topic);
}

void probe_list_transactions(Prober& p) {
  p.aim_at(kTransactionsTopic);
  const auto response = p.ask(protocol::ListTransactionsRequest(), {});
  if (!response) return;
  for (const auto& state : response->transaction_states)
    p.zone.judge.shown(p.call, transactional_id(kDescribe, state.transactional_id).any_of,
                       state.transactional_id);
}

}  // namespace
}  // namespace needs

std::vector<AccessProbe> transaction_probes() {
  using namespace needs;
  return {{{ApiKey::kInitProducerId, ApiKey::kAddPartitionsToTxn, ApiKey::kProduce,
            ApiKey::kAddOffsetsToTxn, ApiKey::kTxnOffsetCommit, ApiKey::kEndTxn},
           [](Prober& p) { ProbedTransaction(p).run(); },
           6},
          {{ApiKey::kInitProducerId}, probe_idempotent_id},
          {{ApiKey::kAddPartitionsToTxn}, probe_verification},
          {{ApiKey::kWriteTxnMarkers}, probe_markers},
          {{ApiKey::kDescribeTransactions}, probe_describe_transactions},
          {{ApiKey::kListTransactions}, probe_list_transactions}};
}

}  // namespace taffrail::sim
