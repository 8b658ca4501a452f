// An activity whose clients are fibers on the clients' machines, each with connections and a random
// stream of its own.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "client/admin/admin.h"
#include "protocol/messages/produce.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class ClientActivity : public Activity {
 public:
  void stop() override { stopping_ = true; }
  bool stopped() const override { return running_.empty(); }
  std::optional<Violation> look() override { return wrong_; }
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

 protected:
  struct Client {
    Task& task;
    Runtime& runtime;
    client::Cluster& view;
    Stream& draws;
    Instant in(Duration time) const { return runtime.now() + time; }
  };
  using Connection = std::shared_ptr<client::KafkaConnection>;

  /// The clients work until the world's time is `length`.
  ClientActivity(SimCluster& cluster, uint32_t first_stream, Duration length)
      : cluster_(cluster), world_(cluster.world()), next_stream_(first_stream), length_(length) {}

  void spawn(std::string name, std::function<void(Client&)> body);
  /// Chooses the machine for each client that is spawned.
  virtual NodeId next_machine() { return cluster_.client(0); }
  /// Runs the world until all clients have ended.
  std::optional<Violation> await_clients(Duration usual = 90_s);
  /// Repeats `attempt` until it succeeds or there is a violation, such as a failure of the wait.
  void repeat(Client& c, Wait wait, Duration pause, const std::function<Result<>()>& attempt,
              const std::string& otherwise);
  /// Waits for `mean` on average, or now and then until about the end of one of
  /// SimCluster::client_timers. False if the client has to end.
  bool rest(Client& c, Duration mean) const;
  /// A pause after which a request arrives just before, at or just after the end of a timer that
  /// the client's last request has started.
  Duration near_timer(Client& c, Duration timer) const;
  /// Tries until the topic exists. False if the client has to end.
  bool create(Client& c, const client::NewTopic& topic) const;
  /// The connection to a broker, numbered from 0.
  Result<Connection> connect(Client& c, uint32_t broker) const;
  /// The connection to the partition's leader, which is asked for anew.
  Result<Connection> connect(Client& c, const client::TopicPartition& to) const;
  /// The id that the most recent metadata has for the name; zero if there is none.
  TopicId id_of_topic(std::string_view name) const;
  /// Keeps the first violation.
  void blame(std::optional<Violation> wrong);

  SimCluster& cluster_;
  World& world_;
  std::map<std::string, uint64_t> reached_;
  std::string client_id_ = client::ConnectionOptions().client_id;
  std::optional<client::ClusterOptions> access_;  ///< Replaces SimCluster::bootstrap().

 private:
  uint32_t next_stream_;
  Duration length_;
  std::multiset<std::string> running_;  ///< The names of the clients.
  bool stopping_ = false;
  std::optional<Violation> wrong_;
};

/// A request with acks=all for one batch.
protocol::ProduceRequest produce_request(const client::TopicPartition& to, Slice batch);

}  // namespace taffrail::sim
