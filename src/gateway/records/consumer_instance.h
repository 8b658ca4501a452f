// A consumer of the v2 API.
//
// A record passes three stages. It is fetched into a buffer; it is delivered when the response that
// holds it has been sent; and it is confirmed when the client asks for more, commits, unsubscribes
// or deletes the instance. Auto-commit stores only confirmed positions, so a client that dies while
// it processes a response loses no record.
//
// Offsets are committed with the id of the topic that they were read in, so that they never count
// for a later topic of the same name.
//
// Requests take turns by a mutex. A fiber of the instance keeps its membership, because a group
// must not wait for a client's next request. While that fiber works, `busy_` keeps requests out.
// It does not hold the mutex, so that a request can end a join that takes long.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/consumer/group_member.h"
#include "gateway/records/committed_offsets.h"
#include "gateway/records/decoder.h"
#include "regex/regex.h"

namespace taffrail::gateway {

inline constexpr size_t kSubscribedTopicsMax = 1000;

struct ConsumerSettings {
  std::string group;
  std::string name;
  Format format = Format::kBinary;
  bool from_start = false;  ///< Where to begin without a committed offset.
  bool auto_commit = true;
  bool committed_only = false;
  int32_t fetch_min_bytes = 1;
  Duration read_timeout = 1_s;
};

/// Every call may fail with 40403 once the instance is closing, and with 50003 at its deadline.
class ConsumerInstance {
 public:
  using Partitions = std::set<client::TopicPartition>;

  /// Records that are on their way to the client. It holds the instance's mutex.
  struct Offer {
    std::string json;                                 ///< An array of records.
    std::map<client::TopicPartition, size_t> counts;  ///< Empty if there is no record.
    Mutex::Lock lock;
    client::MemoryCharge memory = {};  ///< For `json`.
  };

  /// `runtime` and `registry` outlive it.
  ConsumerInstance(Runtime& runtime, registry::Registry& registry, CallerPtr owner,
                   ConsumerSettings settings);
  /// close() first.
  ~ConsumerInstance();
  /// Leaves the group and ends the connections. With `confirms`, all that was delivered is
  /// confirmed. Returns the error of a last auto-commit.
  Outcome<> close(Task& task, bool confirms);

  const CallerPtr& owner() const { return owner_; }
  const ConsumerSettings& settings() const { return settings_; }
  const std::vector<std::string>& topics() const { return topics_; }
  /// Partitions that are known to be deleted are left out.
  Partitions assignment() const;

  /// With `pattern`, `topics` is empty. Errors: 40301; 40903 if partitions are assigned by hand.
  Outcome<> subscribe(Task& task, std::vector<std::string> topics, std::optional<Regex> pattern,
                      Instant deadline);
  /// Also ends an assignment by hand.
  Outcome<> unsubscribe(Task& task, Instant deadline);
  /// Partitions that stay keep their positions. Errors: 40903 if it is subscribed.
  Outcome<> assign(Task& task, const Partitions& partitions, Instant deadline);
  /// Moves all partitions or none. Errors: 40903 if a partition is not assigned.
  Outcome<> seek(Task& task, const std::map<client::TopicPartition, Offset>& to, Instant deadline);

  /// Waits for records until `until`. They stay in the buffer unless delivered() is called.
  /// Errors: 40903 without a subscription or an assignment; 50002 while the next record does not
  /// decode; as refusal_of().
  Outcome<Offer> offer(Task& task, size_t size_max, Instant until);
  void delivered(Offer offer);

  /// Without `offsets`, commits all that was delivered. Errors: as CommittedOffsets::store().
  Outcome<> commit(Task& task, std::optional<CommittedMap> offsets, Instant deadline);
  Outcome<CommittedMap> committed(Task& task, const Partitions& partitions, Instant deadline);

 private:
  /// What ends with a subscription or an assignment by hand, for which the member never joins.
  struct Session {
    Session(client::Cluster& cluster, client::GroupMemberOptions options)
        : member(cluster, std::move(options)) {}
    client::GroupMember member;
    bool subscribed = false;
    Partitions by_hand;
    std::optional<Regex> pattern;
    Instant match_at;
    Instant watch_at;                ///< When the member is due to look for new partitions.
    std::optional<Refusal> failure;  ///< Why the last attempt to join or commit failed.
    std::map<client::TopicPartition, std::deque<client::ConsumedRecord>>
        buffer;  ///< No empty ones.
    /// The topic that each position and each buffered record is in.
    std::map<client::TopicPartition, TopicId> topic_ids;
    /// The topic of the last delivered record, which the client's own offsets refer to.
    std::map<client::TopicPartition, TopicId> delivered_from;
    CommittedMap confirmed;
    CommittedMap stored;                    ///< What auto-commit need not store again.
    std::optional<Instant> unconfirmed_at;  ///< When records were delivered that are not confirmed.
    bool lost_unconfirmed = false;          ///< A rebalance has taken such records away.
    Instant commit_at;
    Scope scope;
  };

  Outcome<Mutex::Lock> lock(Task& task, Instant deadline);
  /// The same, once the instance's fiber is not at work.
  Outcome<Mutex::Lock> enter(Task& task, Instant deadline);
  void begin_session(std::vector<std::string> topics, bool subscribed);
  Outcome<> end_session(Task& task, bool confirms);
  void run_upkeep(Task& task, Session& session);
  Outcome<> keep_up(Task& task, Session& session);
  Outcome<std::vector<std::string>> matching_topics(Task& task, const Regex& pattern,
                                                    Instant deadline);
  void give_back(Task& task, Session& session);
  TopicId known_id(const std::string& topic) const;
  CommittedMap positions() const;
  void confirm();
  Outcome<> auto_commit(Task& task, Session& session);
  /// Returns whether the buffered records may be delivered.
  Outcome<bool> commit_beginnings(Task& task);
  Outcome<> fill_buffer(Task& task, Instant until);
  Outcome<> write_offer(Task& task, size_t size_max, Offer& offer);
  Outcome<Offer> make_offer(Task& task, size_t size_max, Mutex::Lock held);
  /// Frees the buffered records, which are then fetched again.
  void put_back(bool keeps_first);

  Runtime& runtime_;
  CallerPtr owner_;
  ConsumerSettings settings_;
  /// Its own, because its fetches wait for records and would hold up the owner's other requests.
  client::Cluster cluster_;
  CommittedOffsets offsets_;
  Decoder decoder_;
  std::vector<std::string> topics_;
  Mutex turn_;  ///< Held across a request's work, and while its response is sent.
  bool busy_ = false;
  bool closing_ = false;
  uint64_t deliveries_ = 0;
  WaitQueue not_busy_;
  WaitQueue upkeep_;
  std::unique_ptr<Session> session_;
};

}  // namespace taffrail::gateway
