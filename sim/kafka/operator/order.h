// An administrative request, with a model that says what any state of the metadata makes of it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/connection.h"
#include "controller/image/cluster_image.h"
#include "sim/kafka/kafka_faults.h"
#include "sim/world/tape.h"

namespace taffrail::sim {

/// What requests can change in the metadata, as text: "topic orders/config retention.ms" is "-1",
/// and "topic orders/partition 0" is "231". A model writes "?" for a broker that it cannot predict.
using MetadataFacts = std::map<std::string, std::string>;
MetadataFacts facts_of(const ClusterImage& image);
std::string digits_of(const std::vector<BrokerId>& brokers);
std::vector<BrokerId> brokers_of(const std::vector<ReplicaId>& replicas);
/// Removes the facts whose names begin with `prefix`.
void erase_facts(MetadataFacts& facts, const std::string& prefix);

/// Only the operator uses topics, groups and client ids with this word, and these two configs.
inline constexpr std::string_view kDesk = "desk";
inline constexpr const char* kDeskTopicConfig = "segment.jitter.ms";
inline constexpr const char* kDeskBrokerConfig = "num.io.threads";

/// The model's result for one state. If several refusals apply, the broker may give any of them.
struct Ruling {
  const ClusterImage& image;
  MetadataFacts facts;  ///< Those of `image`, which the model changes as a success would.
  std::set<protocol::ErrorCode> refusals = {};
  /// The metadata alone does not decide on these, for example because they depend on who is alive.
  std::set<protocol::ErrorCode> tolerated = {};

  /// Returns `condition`.
  bool refuse_if(bool condition, protocol::ErrorCode code) {
    if (condition) refusals.insert(code);
    return condition;
  }
};

struct Order {
  using Answer = Result<protocol::ErrorCode>;

  protocol::ApiKey api{};
  std::string text;  ///< "delete the topic desk.0".
  /// The refusal that the request deserves in every state.
  protocol::ErrorCode flaw = protocol::ErrorCode::kNone;
  bool validates_only = false;
  std::function<void(Ruling&)> model;
  std::function<Answer(Task&, client::KafkaConnection&, Instant deadline)> send;

  /// `code_of` finds the error code in the response.
  template <class Request>
  void carry(Request request, protocol::ErrorCode (*code_of)(const typename Request::Response&)) {
    api = Request::kApi.key;
    if constexpr (requires { request.validate_only; }) request.validate_only = validates_only;
    if constexpr (requires { request.timeout_ms; }) request.timeout_ms = 1'500;
    send = [request, code_of](Task& task, client::KafkaConnection& to, Instant deadline) -> Answer {
      return code_of(TRY(to.call(task, request, deadline)));
    };
  }
};

/// Draws orders for a cluster whose metadata was recently `image`. No order weakens what the other
/// clients of a run rely on.
struct OrderDraws {
  /// A mistake in a request, and the refusal that it deserves.
  struct Flaw {
    protocol::ErrorCode code;
    std::function<void()> make;
  };

  Stream& draws;
  const ClusterImage& image;
  int16_t replicas = 3;  ///< New topics get so many.
  /// All brokers will return, and no other operator retires one.
  bool may_reshape = true;
  bool enforces_rules = false;
  std::vector<BrokerId> voters = {};  ///< They vote on the metadata.

  // topic_orders.cc
  Order create_topic();
  Order delete_topic();
  Order add_partitions();
  Order move_partition();
  Order elect_leader();
  // config_orders.cc
  Order alter_configs();
  Order alter_factor();
  Order alter_quotas();
  Order alter_limits();
  // cluster_orders.cc
  Order change_voter();
  Order update_feature();
  Order unregister_broker();

  // access_orders.cc
  Order alter_rule();
  Order alter_user();
  // order.cc
  Order draw(Errand errand);
  bool one_in(uint64_t cases) { return draws.hits(1, cases, "a turn of the order"); }
  std::string desk();
  /// Any topic that exists; a desk if there is none.
  std::string any_topic();
  /// Different brokers that may hold replicas; fewer if there are not so many.
  std::vector<BrokerId> any_brokers(size_t count);
  /// Makes one of the mistakes in one order of three.
  void spoil(Order& order, const std::vector<Flaw>& flaws);
};

/// Sets a config of a broker, or removes it.
Order broker_config_order(BrokerId broker, const std::string& name,
                          const std::optional<std::string>& value);

}  // namespace taffrail::sim
