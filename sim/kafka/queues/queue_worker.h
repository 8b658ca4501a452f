// One member of a share group, on raw requests. As franz-go does, it fetches and acknowledges on
// different connections. Everything that it asks and is told goes into the group's history.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/violation.h"
#include "client/metadata.h"
#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"
#include "sim/kafka/queues/queue_logs.h"
#include "sim/kafka/queues/queue_watch.h"

namespace taffrail::sim {

/// What the workers of one group share with its administrator.
struct QueueCrew {
  SimCluster& cluster;
  QueueLogs& logs;
  QueueWatch& watch;
  std::map<std::string, uint64_t>& reached;
  QueueHistory history;
  bool chooses_delays = false;
  bool is_away = false;  ///< The workers are to leave, and to return when it is false again.
  Instant last_delivery = {};
  Instant last_refused_session = {};
  uint32_t workers_named = 0;
  std::optional<Violation> wrong = {};  ///< The first wrong response that a worker has noticed.
};

class QueueWorker {
 public:
  /// A calm worker accepts whatever can succeed, and neither pauses nor dies. All references
  /// outlive the worker.
  QueueWorker(QueueCrew& crew, client::Cluster& view, Stream& draws, bool is_calm);

  /// Works until `goes_on` returns false or the worker dies, and closes its connections.
  void run(Task& task, const std::function<bool()>& goes_on);

 private:
  using Link = std::shared_ptr<client::KafkaConnection>;
  using Acks = std::map<QueuePlace, protocol::AcknowledgeType>;

  struct Session {
    Link fetches;
    Link acknowledgements;
    uint32_t number = 0;
    int32_t epoch = protocol::kOpenShareSession;  ///< That of the next request.
    std::set<int32_t> partitions;
    std::map<QueuePlace, std::optional<std::string>> held;  ///< With their values.
    Acks decided;                                           ///< These wait for a request.
  };

  void send_heartbeats(Task& task, const std::function<bool()>& goes_on);
  void check_assignment();
  void take_turn(Task& task);
  std::set<int32_t> partitions_at(uint32_t broker) const;
  bool dial(Task& task, uint32_t broker, Link& link);
  protocol::ShareFetchRequest draw_fetch(Session& session, const std::set<int32_t>& wanted);
  void fetch(Task& task, uint32_t broker, const std::set<int32_t>& wanted);
  void take(size_t call, int64_t term_before, const protocol::ShareFetchResponse::Partition& part);
  void decide(Session& session);
  void work_long(Task& task, uint32_t broker);
  void renew(Task& task, uint32_t broker, Duration pause);
  /// Returns whether the broker accepted the request as a whole.
  bool acknowledge(Task& task, uint32_t broker, const Acks& acks, int32_t epoch);
  void send_bad_request(Task& task, uint32_t broker);
  void end_session(Task& task, uint32_t broker, bool keeps_connection);
  void leave(Task& task);

  size_t begin_call(uint32_t broker, int32_t epoch, const Acks& acks);
  void end_call(size_t call, protocol::ErrorCode code);
  void settle(size_t call, const Acks& acks, int32_t partition, protocol::ErrorCode code);
  std::vector<protocol::ShareTopic> topics_with(const Acks& acks, const std::set<int32_t>& more);
  int64_t term_at(uint32_t broker, int32_t partition) const;
  bool one_in(uint64_t cases, const char* what) { return !is_calm_ && draws_.hits(1, cases, what); }
  Instant deadline() const { return runtime_.now() + (is_calm_ ? 10_s : 2_s); }

  QueueCrew& crew_;
  QueueHistory& history_;
  client::Cluster& view_;
  Runtime& runtime_;
  Stream& draws_;
  const bool is_calm_;
  const std::string name_;
  const int16_t version_;
  int64_t release_delay_ms_ = -1;
  bool has_ended_ = false;
  bool is_dead_ = false;  ///< It ends without a word to any broker.
  std::set<int32_t> assigned_;
  std::map<int32_t, uint32_t> leaders_;   ///< By partition. They change only after an error.
  std::map<uint32_t, Session> sessions_;  ///< By broker.
};

}  // namespace taffrail::sim
