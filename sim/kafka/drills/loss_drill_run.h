// One run of a loss drill. Its steps are in loss_drill_run.cc, and its cases in loss_drills.cc
// and lost_epoch.cc.
#pragma once

#include "client/consumer/consumer.h"
#include "client/producer/transactional_producer.h"
#include "sim/kafka/drills/loss_drills.h"
#include "sim/kafka/workloads/client_activity.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim {

class LossDrillRun final : public ClientActivity {
 public:
  LossDrillRun(SimCluster& cluster, LossDrill drill, std::map<std::string, uint64_t>& reached)
      : ClientActivity(cluster, 1, 86'400_s),
        drill_(drill),
        reached_(reached),
        draws_(world_.stream(StreamKind::kWorkload)) {}
  void start() override;

 private:
  enum class Harm : uint8_t { kPayload, kOneBitOfHeader, kHeader };
  struct Written {
    std::string value;
    LogIndex entry;
    bool may_be_lost = false;
  };
  using Transactions = std::function<Result<>(Client&, client::TransactionalProducer&)>;

  static constexpr const char* kName = "drill";
  static constexpr const char* kUncommitted = "uncommitted";
  static constexpr const char* kRotting = "rotting";
  static constexpr const char* kRetention = "log.retention.ms";

  uint32_t any_broker() {
    return static_cast<uint32_t>(draws_.draw(cluster_.broker_count(), "broker"));
  }
  /// The last entry that any running replica has.
  LogIndex last_entry(const PartitionKey& key) const;
  void restart_all();
  void checkpoint(std::optional<uint32_t> only = {});
  void damage(uint32_t broker, const PartitionKey& key, LogIndex entry, Harm harm);
  /// Stops all brokers, damages the entry on each, and starts them again.
  void damage_everywhere(const PartitionKey& key, LogIndex entry, Harm harm);
  /// Stops the broker, and hides the terms of the chunk with this entry.
  void hide_chunk(uint32_t broker, LogIndex entry);
  void leave_uncommitted_changes(uint32_t leader);
  bool scrub_finds_damage();
  /// Orders unclean elections while they are needed. Returns false if 30 were not enough.
  bool elect_while(const client::TopicPartition& at, const std::function<bool()>& is_needed);
  Result<> send(Client& c, auto& producer, const std::string& value);
  std::vector<client::ConsumedRecord> read_records();
  void judge_records();
  /// The key kRotting may also be absent if `may_be_lost`.
  void judge_table(bool may_be_lost);
  /// That of an empty file, if the replica has none.
  CompactionState compaction(uint32_t broker) const;
  /// Stops the broker, and damages the record of kRotting or removes its file.
  void damage_compacted(uint32_t broker, bool removes, std::string_view needle = kRotting);

  // These return false once the drill has failed.
  bool expect(bool holds, std::string_view oracle, std::string_view otherwise);
  bool await_start();
  bool settle(std::optional<uint32_t> without = {});
  bool as_client(const std::function<Result<>(Client&)>& body);
  bool transact(uint8_t version, const Transactions& body, const std::string& id = kName);
  /// Without `only`, every broker gets a replica.
  bool create_topic(std::optional<uint32_t> only = {}, const std::string& retention_ms = "-1",
                    std::map<std::string, std::string> configs = {});
  bool create_compacted_topic();
  /// Waits until that point of the compacted files of `brokers` has reached `end`.
  bool await_compaction(std::array<uint32_t, 2> brokers, Offset CompactionState::* point,
                        Offset end);
  bool write(size_t value_bytes = 0);
  bool put(const std::string& key, const std::optional<std::string>& value);
  bool move_to(uint32_t broker);
  bool give_up_damage();
  bool trash_topic();
  /// Raises the cluster's retention a few times, and appends the entry of each change to `changes`.
  bool change_metadata(std::vector<LogIndex>& changes);
  bool leave_uncommitted_batch(uint32_t leader);

  void only_replica();
  void lost_last_chunk();
  void lost_marker();
  void lost_chunk();
  void lost_begin();
  void lost_start();
  void lagging_copy();
  void surviving_queue();
  void unflushed_damage();
  void lost_assignment();
  void undecided_loss();
  void left_out_replica();
  void late_copy();
  void merged_file();
  void holes_and_files();
  void mixed_trash(std::array<uint32_t, 2> compacted, bool is_third_enough);
  void undelete(bool partial);
  void undelete_before_repair();
  void lost_commit();
  void older_metadata();
  void lost_epoch();
  /// Damages the entries of `__transaction_state` from `first` on. Returns whether it took an
  /// unclean election to give them up.
  bool lose_entries(const PartitionKey& key, LogIndex first, std::optional<uint32_t> absent);
  bool appends_second_batch(Client& c, const client::TransactionalProducer& producer,
                            uint8_t version);
  void judge_offset(const std::string& group, std::optional<Offset> expected);

  const LossDrill drill_;
  std::map<std::string, uint64_t>& reached_;
  Stream& draws_;
  client::TopicPartition at_{kName, 0};
  PartitionKey key_;
  std::vector<Written> written_;
  std::map<std::string, std::optional<std::string>> table_;
};

Result<> LossDrillRun::send(Client& c, auto& producer, const std::string& value) {
  const auto sent =
      TRY(producer.send(c.task, at_.topic, at_.partition, {"key", value}, 0, c.in(30_s)));
  TRY(sent.wait(c.task, c.in(30_s)));
  if (value != kUncommitted) written_.push_back({value, last_entry(key_)});
  return {};
}

}  // namespace taffrail::sim
