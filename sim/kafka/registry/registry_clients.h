// The activity of registry_workload.h. Only the files of this folder include it.
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "base/internal_topics.h"
#include "sim/kafka/audit/ledger.h"
#include "sim/kafka/registry/gateways.h"
#include "sim/kafka/registry/registry_judge.h"
#include "sim/kafka/registry/registry_workload.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim::schemas {

inline constexpr const char* kTypedTopic = "typed";
inline constexpr const char* kTypedSubject = "typed-value";
inline constexpr const char* kPostedTopic = "posted";
inline constexpr const char* kFeedTopic = "feed";
inline constexpr int32_t kFeedPartitions = 2;
inline constexpr Duration kUntilStopped = 3600_s;
/// A broker whose clock has jumped back by over an hour would refuse every record for good.
inline constexpr const char* kTimestampLimit = "message.timestamp.after.max.ms";

class RegistryClients final : public ClientActivity {
 public:
  RegistryClients(SimCluster& cluster, const AppliedLogs& applied, RegistryOptions options);

  void start() override;
  std::optional<Violation> finish() override;
  void stop() override;
  bool stopped() const override { return ClientActivity::stopped() && gateways_.stopped(); }
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

 private:
  using FeedPositions = std::array<size_t, kFeedPartitions>;
  /// A client with a connection to each gateway.
  struct User {
    Client& c;
    std::vector<std::unique_ptr<http::Client>> connections = {};
    uint32_t gateway = 0;  ///< It gets the next request.
    Duration timeout = 10_s;
  };
  /// A record that was sent over HTTP.
  struct Post {
    std::string server;
    Instant at;
    Offset offset = kNoOffset;  ///< If it was acknowledged.
    bool is_denied = false;     ///< The response said that it was not written.
  };

  // registry_workload.cc
  void spawn_user(std::string name, void (RegistryClients::*body)(User&));
  /// Waits until the operator has prepared the topics. False if the client has to end.
  bool await_topics(Client& c) const;
  /// Repeats `attempt` until it succeeds. False if the run stops or `limit` passes first.
  bool persist(Client& c, Duration limit, const std::function<bool()>& attempt) const;
  void operate(Client& c);
  bool create_topic(Client& c, const char* name, std::map<std::string, std::string> configs);
  bool adopt(Client& c);
  const AppliedLog& log_of(std::string_view topic, int32_t index = 0) const;
  Attempt::Moment moment() const;
  /// The offset below which the leader has removed the tombstones of the registry's topic.
  Offset forgotten_below() const;
  size_t begin_attempt(const Query& query, std::string server);
  /// Without an answer, the request is known to have no effect.
  void end_attempt(Client& c, size_t index, std::optional<Answer> answer);

  // registry_users.cc
  std::optional<Answer> ask(User& u, const Query& query, bool is_caught_up = false);
  /// Tries another gateway after a failure.
  std::optional<Answer> ask_any(User& u, const Query& query);
  /// Asks one gateway until it answers, which it has to do in a healed cluster.
  std::optional<Answer> insist(User& u, const Query& query, bool is_caught_up = false);
  bool await_tick(Client& c) const;
  void use_registry(User& u);
  void change_something(User& u, const std::string& subject);
  void read_something(User& u, const std::string& subject);
  Shape some_shape(Stream& draws, bool is_json);
  std::optional<Answer> register_new(User& u, const std::string& subject);
  void erase_subject(User& u, const std::string& subject);
  void read_everything(User& u);
  void compare_gateways(User& u);

  // record_clients.cc
  /// One attempt. Errors: kCorrupt if the record is refused as invalid, and others.
  Result<Offset> produce(Client& c, const Slice& batch, std::string* broker = nullptr);
  void produce_with(Client& c, int32_t id);
  void produce_typed(User& u);
  void outlive_schema(User& u);
  void await_refusal(Client& c, int32_t id);
  void post_records(User& u);
  std::optional<Violation> check_typed(const RegistryLog& log) const;
  std::optional<Violation> check_posted() const;

  // feed.cc
  const Ledger& ledger_of(std::string_view topic, int32_t partition);
  std::vector<LedgerRecord> readable(std::string_view topic, int32_t partition,
                                     bool committed_only);
  bool prepare_feed(Client& c);
  void write_feed(Client& c);
  void run_pipe(Task& task, Runtime& runtime, uint32_t gateway);
  /// Blames an output that is not the next committed input. True if no output is missing.
  bool check_piped();
  void finish_feed();

  // http_readers.cc
  /// Errors: kClosed without a whole response; kNotFound for the status 404; kRefused for others.
  Result<json::Value> call(User& u, http::Request request, const json::Value& body = {});
  /// Pauses between two requests. False if the client has to end.
  bool await_feed(Client& c);
  void await_ledger(Client& c, const json::Value& record);
  void read_pages(User& u);
  /// Returns 0 and then each position that the group has stored, in the order of the log. Blames a
  /// position beyond the delivered records.
  std::vector<size_t> check_commits(int32_t partition);
  bool is_consumed();
  /// `oldest_commit` is `acknowledged_` from before the consumer was created.
  Result<> use_consumer(User& u, const std::string& path, bool auto_commits,
                        FeedPositions oldest_commit);
  void consume(User& u);

  const AppliedLogs& applied_;
  const RegistryOptions options_;
  const std::vector<std::string> subjects_{kTypedSubject, "a-value", "b-value"};
  Gateways gateways_;
  mutable std::map<std::string, TopicId, std::less<>> topic_ids_;
  bool is_ready_ = false;
  bool is_over_ = false;
  uint32_t users_ = 0;
  Offset adopted_end_{0};
  std::vector<Attempt> attempts_;
  uint64_t unapplied_confirmations_ = 0;
  std::vector<Post> posts_;
  std::vector<Shape> shapes_;       ///< Those that clients have sent.
  std::vector<int32_t> typed_ids_;  ///< Those that were acknowledged for kTypedSubject.
  std::string last_failure_;
  int32_t highest_id_ = 0;
  int32_t last_serial_ = 1'000;  ///< Above those of foreign_batch().
  /// forgotten_below() at each start of a gateway.
  std::vector<Offset> forgotten_at_starts_;

  std::map<client::TopicPartition, Ledger> ledgers_;
  bool has_feed_ = false;  ///< The topics of pipes and consumers exist.
  bool is_fed_ = false;    ///< The feed's last transaction has ended.
  Event pipes_stop_;       ///< No fiber waits for it, so all machines can share it.
  uint32_t readers_ = 0;
  int32_t consumers_ = 0;
  bool subscribes_ = false;
  FeedPositions delivered_{};
  size_t maybe_delivered_ = 0;    ///< The most records that lost responses have held.
  FeedPositions acknowledged_{};  ///< The last acknowledged commit's index in check_commits().
};

}  // namespace taffrail::sim::schemas
