// A simulated broker of three shards that checks rights. Its clients are User:ANONYMOUS, and a test
// sets the rules without a request.
#pragma once

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "api/request_meter.h"
#include "client/connection.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {

/// A rule for User:ANONYMOUS.
security::Rule allow(security::Operation operation, security::ResourceType type, std::string name);
security::Rule allow_on_cluster(security::Operation operation);
/// A batch of one record. With a producer, it is transactional.
Slice one_record(ProducerId producer = kNoProducer, ProducerEpoch epoch = ProducerEpoch(-1));

/// The error codes anywhere in a response.
std::set<int> codes_in(const auto& response) {
  RequestMeter::Errors errors;
  CountErrors{errors}.add(response);
  std::set<int> codes;
  for (const auto& [code, count] : errors) codes.insert(static_cast<int>(code));
  return codes;
}

class RuledBroker {
 public:
  /// The broker has the topics "t" and "u", with four partitions each.
  explicit RuledBroker(security::AclMode mode = security::AclMode::kEnforce);

  /// Replaces all rules, and lets every shard apply them.
  void set_rules(std::vector<security::Rule> rules);
  /// Every item must succeed.
  void submit(const ControllerCommand& command);
  const ClusterImage& image() { return broker().controller().image(); }
  BrokerContext& broker() { return cluster.node(0)->context(); }
  TopicId id_of(std::string_view topic) { return image().find_topic(topic)->id; }
  /// The number of log lines that contain `text`.
  size_t lines_with(std::string_view text);

  /// Runs `body` with a new connection.
  void connected(const std::function<void(Task&, client::KafkaConnection&)>& body);
  /// The response on a new connection. It is a failure if there is none.
  template <class Request>
  typename Request::Response ask(const Request& request, int16_t version) {
    typename Request::Response response;
    connected([&](Task& task, client::KafkaConnection& connection) {
      auto answer = connection.call(task, request, Instant::never(), version);
      ASSERT_TRUE(answer.has_value()) << answer.error().text();
      response = *std::move(answer);
    });
    return response;
  }

  sim::World world;
  sim::SimCluster cluster;
};

}  // namespace taffrail::test
