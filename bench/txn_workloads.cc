// Transactions as a program that reads, transforms and writes makes them, in version 2 of the
// protocol: records to three partitions and a group's offsets at once, then the commit.
#include <fmt/core.h>

#include <algorithm>
#include <ctime>

#include "crowd.h"
#include "generator.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/produce.h"
#include "protocol/messages/txn_offset_commit.h"
#include "record/builder.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

using protocol::CoordinatorType;
using protocol::ErrorCode;

constexpr size_t kPartitions = 3;
constexpr size_t kRecords = 100;
constexpr size_t kRecordBytes = 100;
// A producer has a connection for each partition, then one for each of these.
constexpr size_t kOffsets = kPartitions;
constexpr size_t kCommit = kOffsets + 1;
constexpr size_t kConnections = kCommit + 1;
constexpr int16_t kProduceVersion = 12;
constexpr int16_t kTxnVersion = 5;
constexpr double kWarmSeconds = 3;
constexpr double kSeconds = 5;

struct Producer {
  std::string name;  ///< Its transactional id, and its group.
  ProducerId id = kNoProducer;
  ProducerEpoch epoch{-1};
  size_t unanswered = 0;
  int64_t commits = 0;
  double began = 0;
};

Producer init_producer(uint16_t broker, const std::string& name) {
  protocol::InitProducerIdRequest request;
  request.transactional_id = name;
  request.transaction_timeout_ms = 60'000;
  for (const double until = now() + 60; now() < until; sleep_until(now() + 0.1)) {
    Wire wire(find_coordinator(broker, name, CoordinatorType::kTransaction));
    const auto answer = wire.ask(request, 4);
    if (answer && answer->error_code == ErrorCode::kNone)
      return {name, answer->producer_id, answer->producer_epoch};
  }
  die("no producer id within a minute");
}

class Transactions {
 public:
  Transactions(const Cluster& cluster, size_t producers)
      : topic_(cluster.topic()), crowd_(prepare(cluster, producers)) {}

  /// Each producer commits one transaction after the other for so long.
  Outcome run(double seconds) {
    Outcome out;
    const double start = now();
    for (size_t i = 0; i < producers_.size(); ++i) begin(i);
    for (size_t busy = producers_.size(); busy > 0;) {
      if (now() > start + seconds + 60) die("a transaction does not end");
      for (const Crowd::Answer& answer : crowd_.wait(now() + 1)) {
        if (!completes(answer)) continue;
        const size_t i = answer.client / kConnections;
        ++out.requests;
        out.latency.all.push_back(static_cast<float>(now() - producers_[i].began));
        if (now() < start + seconds)
          begin(i);
        else
          --busy;
      }
    }
    out.seconds = now() - start;
    return out;
  }

 private:
  /// Makes the topic and the producers. Returns the port of each connection.
  std::vector<uint16_t> prepare(const Cluster& cluster, size_t count) {
    const uint16_t broker = cluster.ports().front();
    // The coordinators' topics come first, so that their leaders settle while ours do.
    find_coordinator(broker, topic_, CoordinatorType::kGroup);
    for (size_t i = 0; i < count; ++i)
      producers_.push_back(init_producer(broker, fmt::format("{}-{}", topic_, i)));
    const Leaders leaders = create_topic(cluster.ports(), topic_, kPartitions, 3);
    std::vector<uint16_t> ports;
    for (const Producer& p : producers_) {
      ports.insert(ports.end(), leaders.port.begin(), leaders.port.end());
      ports.push_back(find_coordinator(broker, p.name, CoordinatorType::kGroup));
      ports.push_back(find_coordinator(broker, p.name, CoordinatorType::kTransaction));
    }
    return ports;
  }

  void begin(size_t producer) {
    producers_[producer].began = now();
    producers_[producer].unanswered = kConnections;
    for (size_t step = 0; step < kCommit; ++step) send(producer * kConnections + step);
  }

  void send(size_t connection) {
    const Producer& p = producers_[connection / kConnections];
    const size_t step = connection % kConnections;
    if (step == kCommit)
      crowd_.ask(connection, protocol::EndTxnRequest{p.name, p.id, p.epoch, true}, kTxnVersion);
    else if (step == kOffsets)
      crowd_.ask(connection, offsets(p), kTxnVersion);
    else
      crowd_.ask(connection, records(p, step), kProduceVersion);
  }

  /// Sends what follows from an answer. True: it was the last one of its transaction.
  bool completes(const Crowd::Answer& answer) {
    Producer& p = producers_[answer.client / kConnections];
    const ErrorCode code = take(answer, p);
    // A client library would pause here. The figure is the brokers', so this does not.
    if (code == ErrorCode::kConcurrentTransactions || code == ErrorCode::kNotEnoughReplicas ||
        code == ErrorCode::kCoordinatorLoadInProgress ||
        code == ErrorCode::kCoordinatorNotAvailable) {
      send(answer.client);
      return false;
    }
    if (code != ErrorCode::kNone)
      die(fmt::format("a transaction was refused: {}", protocol::error_name(code)));
    if (--p.unanswered == 1) send(answer.client / kConnections * kConnections + kCommit);
    return p.unanswered == 0;
  }

  static ErrorCode take(const Crowd::Answer& answer, Producer& p) {
    const size_t step = answer.client % kConnections;
    if (step < kPartitions) {
      const auto produced = answer.as<protocol::ProduceResponse>(kProduceVersion);
      return produced.responses.at(0).partition_responses.at(0).error_code;
    }
    if (step == kOffsets) {
      const auto staged = answer.as<protocol::TxnOffsetCommitResponse>(kTxnVersion);
      return staged.topics.at(0).partitions.at(0).error_code;
    }
    const auto ended = answer.as<protocol::EndTxnResponse>(kTxnVersion);
    if (ended.error_code == ErrorCode::kNone) {
      p.id = ended.producer_id;
      p.epoch = ended.producer_epoch;
      ++p.commits;
    }
    return ended.error_code;
  }

  protocol::ProduceRequest records(const Producer& p, size_t partition) const {
    BatchBuilder builder({.producer_id = p.id,
                          .producer_epoch = p.epoch,
                          .base_sequence = Sequence(0),
                          .transactional = true});
    const int64_t now_ms = std::time(nullptr) * 1000;
    for (size_t i = partition; i < kRecords; i += kPartitions)
      builder.add(now_ms, {}, as_bytes(value_));
    protocol::ProduceRequest request;
    request.transactional_id = p.name;
    request.acks = -1;
    request.timeout_ms = 30'000;
    request.topic_data.push_back({.name = topic_});
    request.topic_data[0].partition_data.push_back(
        {.index = static_cast<int32_t>(partition), .records = builder.finish()});
    return request;
  }

  protocol::TxnOffsetCommitRequest offsets(const Producer& p) const {
    protocol::TxnOffsetCommitRequest request;
    request.transactional_id = request.group_id = p.name;
    request.producer_id = p.id;
    request.producer_epoch = p.epoch;
    request.topics.emplace_back().name = topic_;
    request.topics[0].partitions.emplace_back().committed_offset = Offset(p.commits);
    return request;
  }

  const std::string value_ = std::string(kRecordBytes, 'x');
  std::string topic_;
  std::vector<Producer> producers_;
  Crowd crowd_;
};

Values txn_run(Cluster cluster, double& others) {
  if (cluster.ports().size() < 3) die("txn needs three brokers beside it");
  Values values;
  for (const size_t producers : {size_t{16}, size_t{1}}) {
    Transactions transactions(cluster, producers);
    transactions.run(kWarmSeconds);
    const Stretch stretch(cluster);
    Outcome out = transactions.run(kSeconds);
    const Stretch::Cost cost = stretch.end();
    others = std::max(others, cost.others);
    const auto count = static_cast<double>(out.requests);
    const auto add = [&](const char* figure, const char* unit, double value) {
      values.push_back({fmt::format("{} at a time: {}", producers, figure), unit, value});
    };
    add("transactions", "1/s", count / out.seconds);
    add("p50", "ms", out.latency.quantile(0.5) * 1e3);
    add("p99", "ms", out.latency.quantile(0.99) * 1e3);
    add("CPU of each", "us", cost.cpu / count * 1e6);
  }
  return values;
}

}  // namespace

Workload txn_workload() {
  Workload w;
  w.name = "txn";
  w.what = "three brokers, RF 3; transactions of 100 records over 3 partitions, with offsets";
  w.ours = [](const Setup& s, double& others) { return txn_run(Cluster::taffrail(s, 3), others); };
  w.beside = [](const Setup& s, double& others) { return txn_run(Cluster::beside(s), others); };
  return w;
}

}  // namespace taffrail::bench
