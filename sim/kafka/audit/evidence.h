// What the audit judges: the requests of all clients with their responses, the committed logs, the
// settings and the clocks. It is plain data, so a test can falsify a part and expect a violation.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <tuple>
#include <vector>

#include "base/violation.h"
#include "protocol/errors.h"
#include "protocol/messages/add_offsets_to_txn.h"
#include "protocol/messages/add_partitions_to_txn.h"
#include "protocol/messages/consumer_group_heartbeat.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/delete_records.h"
#include "protocol/messages/describe_producers.h"
#include "protocol/messages/describe_transactions.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/heartbeat.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/leave_group.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/offset_delete.h"
#include "protocol/messages/offset_fetch.h"
#include "protocol/messages/produce.h"
#include "protocol/messages/sync_group.h"
#include "protocol/messages/txn_offset_commit.h"
#include "settings/node_config.h"
#include "sim/kafka/audit/ledger.h"

namespace taffrail::sim {

/// The client id of the clients in sim/kafka/drawn. Only the audit judges their requests.
inline constexpr std::string_view kDrawnClient = "drawn";

/// The state of one replica at one moment.
struct Standing {
  PartitionKey key;
  Term term;
  LogIndex applied;
  bool leads = false;  ///< It leads, and has applied an entry of its own term.
  bool idle = false;   ///< It has applied its whole log.
};

/// The entries of a log that a response may reflect.
struct Window {
  /// A leader that has applied the entries of earlier terms reflects at least this entry.
  LogIndex first;
  LogIndex last;  ///< No later entry was applied anywhere when the response arrived.
  /// The broker led in one term from the request to the response.
  bool steady = false;
  bool idle = false;  ///< It was steady, and had applied its whole log in the end.
  Term first_term;    ///< The replica's term at the request, and at the response.
  Term last_term{INT64_MAX};
};

/// The circumstances of one request.
struct Exchange {
  int16_t version = 0;
  uint32_t broker = 0;  ///< Numbered from 0.
  uint32_t shards = 1;
  bool drawn = false;  ///< Its client id is kDrawnClient.
  /// It was sent since a history last branched. An earlier request is only a cause of entries.
  bool is_current = true;
  Instant sent;
  Instant answered = Instant::never();
  Instant turn;  ///< When it was sent, or when the response before it arrived if that was later.
  std::vector<Standing> before;  ///< The broker's replicas when the request was sent.
  std::vector<Standing> after;   ///< The same when the response arrived.

  Window window(const Ledger& log) const;
  /// False if the request cannot have caused the entry. After an error it still can, later.
  bool may_cause(const Applied& entry, bool succeeded) const {
    return sent <= entry.by && (!succeeded || answered >= entry.after);
  }
};

template <class Request>
struct Call : Exchange {
  Request request;
  std::optional<typename Request::Response> response;
};

struct Period {
  Instant from;
  Instant to;
};

struct Evidence {
  template <class... Requests>
  using CallsOf = std::tuple<std::deque<Call<Requests>>...>;
  /// How far the brokers' wall clocks have been ahead of the world until `at`.
  struct Clocks {
    Instant at;
    int64_t least_ms = 0;
    int64_t most_ms = 0;
    int64_t agreed_ms = 0;  ///< No majority of the clocks has been further ahead.
  };

  CallsOf<protocol::ProduceRequest, protocol::FetchRequest, protocol::ListOffsetsRequest,
          protocol::DeleteRecordsRequest, protocol::DescribeProducersRequest,
          protocol::InitProducerIdRequest, protocol::AddPartitionsToTxnRequest,
          protocol::AddOffsetsToTxnRequest, protocol::EndTxnRequest,
          protocol::DescribeTransactionsRequest, protocol::TxnOffsetCommitRequest,
          protocol::OffsetCommitRequest, protocol::OffsetFetchRequest,
          protocol::OffsetDeleteRequest, protocol::DeleteGroupsRequest, protocol::JoinGroupRequest,
          protocol::SyncGroupRequest, protocol::HeartbeatRequest, protocol::LeaveGroupRequest,
          protocol::ConsumerGroupHeartbeatRequest>
      all_calls;
  std::map<PartitionKey, Ledger> logs;
  std::multimap<PartitionKey, Slice> excused;    ///< See Audit::excuse_loss().
  std::multimap<PartitionKey, Slice> delivered;  ///< Those of them that consumers could read.
  NodeConfig config;
  std::vector<Clocks> clocks;
  std::vector<Period> troubled;   ///< A fault may have delayed a response.
  std::vector<Period> stalled;    ///< A fault may have delayed a leader's timer or append.
  Duration round_trip;            ///< The longest in this world, without faults.
  Duration sync;                  ///< Likewise.
  Duration read;                  ///< Likewise, for a read from a disk.
  Duration removal;               ///< Likewise, for the removal of a file.
  uint32_t window_bytes = 1;      ///< What a connection carries in one round trip.
  uint64_t bytes_per_second = 1;  ///< The rate of a link or of a disk, whichever is slower.

  template <class Request>
  auto& calls() {
    return std::get<std::deque<Call<Request>>>(all_calls);
  }
  template <class Request>
  const auto& calls() const {
    return std::get<std::deque<Call<Request>>>(all_calls);
  }
  /// The calls whose responses are to be judged.
  template <class Request>
  auto answered() const {
    return calls<Request>() | std::views::filter([](const Call<Request>& call) {
             return call.response && call.is_current;
           });
  }
  /// By id unless that is zero. Null if no such partition is known, or several topics had the name.
  const Ledger* find(std::string_view topic, const TopicId& id, int32_t partition) const;

  bool is_calm(Instant from, Instant to) const;
  bool is_prompt(Instant from, Instant to) const;
  /// No broker's wall clock showed more than this at that time.
  int64_t latest_wall_ms(Instant time) const;
  /// The same for the time by which brokers may delete. One wrong clock must not move it.
  int64_t agreed_wall_ms(Instant time) const;
  /// The most that this time was ahead of any wall clock.
  Duration agreed_spread(Instant time) const;
  /// The most that two wall clocks differed until that time.
  Duration clock_spread(Instant time) const;
};

/// The bounds of a timer in the world's time. Clocks drift by up to 5 %, and fibers take turns.
inline Duration at_least(Duration timer) { return timer * 94 / 100 - 2_ms; }
inline Duration at_most(Duration timer) { return timer * 106 / 100 + 100_ms; }

/// The oracles of the audit, as the manual lists them.
enum class Rule : uint8_t {
  kFalseFetch,
  kFalseOffset,
  kFalseAck,
  kFalseDescription,
  kFalseAssignment,
  kMisplacedAnswer,
  kNotRefused,
  kWronglyRefused,
  kUnasked,
  kBadMarker,
  kTooEarly,
  kTooLate,
};

/// A response contradicts a log. `answer` has the broker as its subject, and `truth` the log.
Violation refuted(Rule rule, const Exchange& call, std::string answer, const Ledger& log,
                  std::string truth);
/// An entry breaks a rule. `holds` has the log as its subject, and `why` is a whole clause.
Violation refuted(Rule rule, const Ledger& log, const Applied& entry, std::string holds,
                  std::string why);

bool is_asked_to_commit(const Evidence& evidence, ProducerId producer, ProducerEpoch epoch);

using Verdict = std::optional<Violation>;

/// What data partitions hold and delete: sequences, limits of topics, retention and compaction.
Verdict check_logs(const Evidence& evidence);
/// Responses to Produce, DeleteRecords and DescribeProducers.
Verdict check_writes(const Evidence& evidence);
/// Responses to Fetch and ListOffsets.
Verdict check_reads(const Evidence& evidence);
/// The transaction coordinators' logs and responses, and the markers in all partitions.
Verdict check_transactions(const Evidence& evidence);
/// The group coordinators' logs and responses.
Verdict check_groups(const Evidence& evidence);
/// Counts the timers that have acted while a request about the same subject was under way.
void count_races(const Evidence& evidence, std::map<std::string, uint64_t>& reached);
/// All of the above; at most one violation of each.
std::vector<Violation> audit(const Evidence& evidence);

}  // namespace taffrail::sim
