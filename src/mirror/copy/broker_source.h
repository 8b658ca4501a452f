// One broker of a source, behind one connection and one fetch session (KIP-227). Unlike
// client::FetchSession it is told what changes, so an idle partition costs nothing per fetch.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "client/connection.h"
#include "client/fetch_query.h"
#include "controller/mirror/records.h"
#include "mirror/copy/record_source.h"
#include "protocol/messages/metadata.h"

namespace taffrail::mirror {

class BrokerSource final : public RecordSource {
 public:
  /// Errors: kFenced if the broker belongs to another cluster than `pinned`; otherwise as
  /// KafkaConnection::dial().
  static Result<std::unique_ptr<BrokerSource>> open(Task& task, Runtime& runtime,
                                                    const Endpoint& at,
                                                    const client::ConnectionOptions& options,
                                                    const SourceIdentity& pinned);
  BrokerSource(Runtime& runtime, std::shared_ptr<client::KafkaConnection> connection)
      : runtime_(runtime), connection_(std::move(connection)) {}

  /// This broker's own view. It creates no topic.
  Result<protocol::MetadataResponse> describe(Task& task, const std::set<std::string>& topics);

  Result<std::vector<TailVerdict>> verify(Task& task, const std::vector<CopiedTail>& tails,
                                          ByteCount max) override;
  bool seek(const ReadPosition& at) override;
  void forget(const ReadPosition& at) override;
  Result<std::vector<FetchedRecords>> fetch(Task& task, ByteCount max, Duration wait) override;
  Result<LogExcerpt> read_stable(Task& task, const ReadPosition& at, ByteCount max) override;
  ByteCount efficient_size() const override;
  bool is_open() const override { return connection_->is_open(); }
  void close(Task& task) override { connection_->close(task); }

 private:
  class Verifier;
  using Place = std::pair<std::string, int32_t>;  ///< A topic's name, and a partition.
  static Place place_of(const ReadPosition& at) { return {at.topic, at.key.partition}; }
  static client::FetchPosition position_of(const ReadPosition& at, ByteCount max) {
    return {{at.topic, at.key.partition}, at.id, at.leader_epoch, at.offset, max};
  }

  /// The response names its topics, whatever the version.
  Result<protocol::FetchResponse> send(Task& task, client::FetchQuery query);
  /// The present ids of those of the topics that this broker knows.
  Result<std::map<std::string, TopicId>> read_ids(Task& task, const std::set<std::string>& topics);
  /// Fails unless `ids` has the pinned id.
  static Result<> check_id(const std::map<std::string, TopicId>& ids, const ReadPosition& at);
  client::FetchQuery next_query(const client::FetchOptions& options);

  // In gaps.cc.
  /// A fetch of one partition, whose first batch no limit or quota has held back.
  Result<client::Page> fetch_alone(Task& task, const ReadPosition& at, ByteCount max,
                                   bool is_stable = false);
  /// A last batch that follows a gap is left for the next fetch, or else confirmed.
  Result<> check_last_gap(Task& task, ReadPosition at, FetchedRecords& fetched);
  /// Whether Kafka's compaction has left no batch between `at` and the log's end, which is `end`.
  bool has_empty_tail(Task& task, const ReadPosition& at, Offset end);
  /// Adds an empty batch for a partition that has long had such a tail, and returns its topic.
  std::optional<std::string> fill_empty_tail(Task& task, std::vector<FetchedRecords>& all);

  Runtime& runtime_;
  std::shared_ptr<client::KafkaConnection> connection_;
  Duration round_trip_ = 1_s;  ///< The shortest that was seen.
  Instant throttled_until_;
  bool by_id_ = false;
  bool is_kafka_ = false;
  std::map<TopicId, std::string> names_;

  std::map<Place, ReadPosition> members_;
  struct Unread {
    Offset start;
    Offset end;
    Instant since;  ///< Neither records nor another end have come since.
  };
  std::map<Place, Unread> unread_;  ///< The members that are below a Kafka source's end.
  std::set<Place> changed_;
  std::map<Place, TopicId> forgotten_;
  Place served_;  ///< A full request begins behind it, so that no partition starves.
  int32_t session_id_ = 0;
  int32_t session_epoch_ = 0;  ///< 0: the next request names all members.
};

}  // namespace taffrail::mirror
