// An activity that works before and after a loss. Each value that it writes is unique, so the
// ledger says exactly which of its acknowledgements were lost. All others must hold.
#pragma once

#include <functional>
#include <string>

#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {

class LossLedger;

class LedgerClient : public ClientActivity {
 protected:
  using Step = std::function<Result<>(Client&)>;

  /// `ledger` outlives the activity.
  LedgerClient(SimCluster& cluster, const LossLedger& ledger, std::string name,
               uint32_t first_stream, Duration length)
      : ClientActivity(cluster, first_stream, length), ledger_(ledger), name_(std::move(name)) {}

  static std::string text_of(int64_t number) { return fmt::format("<entry {}>", number); }
  /// Whether a lost entry of `topic` contains `text`.
  bool is_lost(std::string_view topic, const std::string& text) const;
  /// Creates the topic, unless it exists. The metadata may lose it at any time.
  static Result<> ensure_topic(Client& c, client::NewTopic topic);
  /// Returns the committed records of a partition, from its start to its end.
  static Result<std::vector<client::ConsumedRecord>> read_all(Client& c,
                                                              const client::TopicPartition& at,
                                                              const client::OffsetRange& range);
  /// Runs `last_work`, and then `check`. If the ledger has missed anything, it restarts all brokers
  /// and runs `check` again. A step that fails is repeated until the cluster must have recovered.
  std::optional<Violation> finish_with(const Step& last_work, const Step& check);

  const LossLedger& ledger_;
  const std::string name_;

 private:
  std::optional<Violation> insist(const Step& step);
};

}  // namespace taffrail::sim
