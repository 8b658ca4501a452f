// An activity that works before and after a loss, and in the end reads what the audit shall judge.
#pragma once

#include <functional>
#include <string>

#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {

class LossJudge;

class LedgerClient : public ClientActivity {
 protected:
  using Step = std::function<Result<>(Client&)>;

  /// `losses` outlives the activity.
  LedgerClient(SimCluster& cluster, const LossJudge& losses, std::string name,
               uint32_t first_stream, Duration length)
      : ClientActivity(cluster, first_stream, length), losses_(losses), name_(std::move(name)) {}

  static std::string text_of(int64_t number) { return fmt::format("<entry {}>", number); }
  /// Creates the topic, unless it exists. The metadata may lose it at any time.
  static Result<> ensure_topic(Client& c, client::NewTopic topic);
  /// Reads a partition from its start to its end, and asks for its producers.
  static Result<> read_all(Client& c, const client::TopicPartition& at);
  /// Runs `last_work`, and then `check`. After a loss, it restarts all brokers and runs `check`
  /// again. A step that fails is repeated until the cluster must have recovered.
  std::optional<Violation> finish_with(const Step& last_work, const Step& check);

  const LossJudge& losses_;
  const std::string name_;

 private:
  std::optional<Violation> insist(const Step& step);
};

}  // namespace taffrail::sim
