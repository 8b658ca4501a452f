// Clients that speak to brokers by hand: one that fetches as no library would, one that reads none
// of its answers, and a broker of another cluster. What they are told has to be right, too.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/metadata.h"
#include "protocol/messages/fetch.h"
#include "sim/kafka/checkers/history.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

struct RawClientsOptions {
  std::string topic = "orders";
  int32_t partitions = 3;
};

/// One per scenario; they live on the first client's machine.
class RawClients final : public Activity {
 public:
  /// What the client is given to read goes into `history`.
  RawClients(SimCluster& cluster, History& history, RawClientsOptions options);
  ~RawClients() override;

  void start() override;
  /// The clients stop after their pending responses arrive.
  void stop() override;
  bool stopped() const override;
  /// The first answer that was wrong.
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

 private:
  struct Progress;
  struct Session;
  void fetch(Task& task, Runtime& runtime, std::shared_ptr<Progress> progress);
  void converse(Task& task, client::Cluster& view, Session& session, Progress& progress);
  void hear(const protocol::FetchResponse& answer, Session& session, Progress& progress);
  void greet(Task& task, Runtime& runtime, std::shared_ptr<Progress> progress);
  void ask_and_not_read(Task& task, Runtime& runtime, std::shared_ptr<Progress> progress);

  SimCluster& cluster_;
  History& history_;
  RawClientsOptions options_;
  std::map<int32_t, Offset> next_;  ///< The next offset to read, by partition.
  std::shared_ptr<Progress> progress_;
};

}  // namespace taffrail::sim
