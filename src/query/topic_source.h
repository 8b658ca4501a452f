// A topic as one query sees it. Each partition's first and last offset is asked for once, so all
// scans read the same range. Whatever keeps a scan from reading all of it is an error.
#pragma once

#include <set>

#include "client/metadata.h"
#include "query/guard.h"
#include "query/source.h"

namespace taffrail::query {

class TopicSource final : public Source {
 public:
  /// `cluster` and `guard` outlive it.
  TopicSource(client::Cluster& cluster, Guard& guard, const client::TopicView& topic);

  /// Asks each leader once for its ranges. A partition that gives none is asked again only if a
  /// scan needs it. Errors: kRefused, kCancelled.
  Result<> begin(Task& task);

  const std::string& name() const override { return name_; }
  int64_t record_count() const override;
  std::unique_ptr<Feed> open(const Narrowing& narrowing) override;
  int64_t row_id(int32_t partition, Offset offset) const override;

  client::Cluster& cluster() { return cluster_; }
  Guard& guard() { return guard_; }
  const TopicId& id() const { return id_; }
  int32_t partition_count() const { return static_cast<int32_t>(ranges_.size()); }
  /// The end of a partition that a scan has covered.
  Offset end_of(int32_t partition) const { return ranges_[static_cast<size_t>(partition)].end; }

  /// The offsets from `begin` up to, not including, `end`.
  struct Stretch {
    int32_t partition = 0;
    Offset begin = kNoOffset;
    Offset end = kNoOffset;
  };
  /// The parts of the partitions that a scan has to read, in their order.
  Result<std::vector<Stretch>> stretches(Task& task, const Narrowing& narrowing);

  /// If set, it is told once of each partition that a scan needs beyond an open transaction.
  std::function<void(const std::string&)> on_hidden;

  // For the scans.
  /// When to give up on a broker, counted from now.
  Instant broker_deadline() const;
  /// The partition's leader as it is known now. Errors: kNotLeader; kNotFound if the topic is gone.
  Result<client::LeaderView> leader_of(int32_t partition) const;
  /// Gives up early enough to try another leader before `deadline`.
  Result<std::shared_ptr<client::KafkaConnection>> connect(Task& task, BrokerId broker,
                                                           Instant deadline);
  /// Waits for a response, but not beyond the query's time. Unlike KafkaConnection::receive(), it
  /// leaves the connection open if the broker may still be in time.
  Result<> await(Task& task, client::KafkaConnection& connection, client::PendingAnswer& pending,
                 Instant deadline);
  /// Pauses after `error`, and asks for the leaders again. Errors: `error` if it is final or if
  /// `deadline` has come; kNotFound if the topic was deleted.
  Result<> recover(Task& task, int32_t partition, const Error& error, Instant deadline);
  /// Errors: kOutOfRange if the partition now begins after `needed`.
  Result<> check_not_deleted(Task& task, std::span<const Stretch> needed);

 private:
  using Offsets = std::map<int32_t, Result<Offset>>;
  Offsets ask_once(Task& task, const std::vector<int32_t>& partitions, int64_t what,
                   Instant deadline, bool committed_only = true);
  Result<std::map<int32_t, Offset>> ask(Task& task, std::vector<int32_t> partitions, int64_t what);
  void report_hidden(Task& task, const Narrowing& narrowing);
  Result<> check_identity() const;
  Result<> skip_to_time(Task& task, std::vector<Stretch>& stretches, int64_t since_ms);

  client::Cluster& cluster_;
  Guard& guard_;
  std::string name_;
  TopicId id_;
  std::set<int32_t> checked_for_hidden_;
  std::vector<Stretch> ranges_;  ///< By partition; `end` is kNoOffset while it is not known.
};

/// Reads the partitions one after another, and fetches ahead. Its memory depends on neither the
/// size of the topic nor the number of partitions, but for a few words for each.
std::unique_ptr<Feed> make_topic_scan(TopicSource& source, const Narrowing& narrowing);

}  // namespace taffrail::query
