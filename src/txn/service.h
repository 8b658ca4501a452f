// One replica of one partition of __transaction_state and, where it leads, the coordinator of its
// transactional ids (coordinator/replica.h). txn/decide.h makes the decisions. This class appends
// them, keeps the timeouts, and has the markers written.
//
// An answer, a permission for a partition or an order to write a marker is sent only after the
// record that justifies it is committed (I-T1, I-T4, I-T7).
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "coordinator/callback.h"
#include "coordinator/replica.h"
#include "txn/decide.h"
#include "txn/options.h"
#include "txn/table.h"

namespace taffrail::txn {

/// What a coordinator needs from the rest of the cluster.
class Links {
 public:
  virtual ~Links() = default;
  /// Repeats the order until the marker is committed or its topic is deleted. Then it calls `done`,
  /// which may append. It does not wait, and fills in `mark.leader`. Returns a ticket for cancel().
  virtual uint64_t write_marker(const PartitionKey& partition, const TransactionMark& mark,
                                std::function<void()> done) = 0;
  virtual void cancel(uint64_t ticket) = 0;
  /// A producer id that nobody else has. Errors: the controller did not answer.
  virtual Result<ProducerId> new_producer_id(Task& task, Instant deadline) = 0;
  /// See Moment::first_after_restore.
  virtual ProducerId first_producer_after_restore() = 0;
};

struct Answer {
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  Identity producer = {};  ///< The producer's next id and epoch; none after an error.
  int64_t start_ms = 0;    ///< Transaction::start_ms.
  Term coordinator = {};
};
using Callback = coordinator::Callback<Answer>;
/// The producer may have abandoned the request's connection, which has to be closed.
inline constexpr protocol::ErrorCode kAbandoned = protocol::ErrorCode::kNetworkException;

class Service final : public coordinator::Replica {
 public:
  using Answer = txn::Answer;

  /// All references outlive it.
  Service(Runtime& runtime, Partition& partition, const Options& options, Links& links);

  // None of these waits. A request that comes before the markers of its id's last transaction are
  // written is kept for up to a second, and then answered with CONCURRENT_TRANSACTIONS.

  void init_producer(const std::string& id, InitRequest request, Callback reply);
  void end_transaction(const std::string& id, const EndRequest& request, Callback reply);
  /// A client adds partitions.
  void add_partitions(const std::string& id, AddRequest request, Callback reply);
  /// Partitions ask to be added.
  void join(const TransactionRef& transaction, Partitions partitions,
            coordinator::Callback<Joined> reply);

  /// Delays new decisions to commit until end_hold() or `until`, for the cut of a backup (I-O3).
  void begin_hold(int64_t cut, Instant until);
  /// Whether every decision to commit, even one that is only appended, has all its markers.
  bool has_marked_commits() const;
  /// False unless this leadership has held without a break since begin_hold(cut).
  bool end_hold(int64_t cut);

  /// Begins no transaction, for the deletion of the topic, until that token's seal is lifted.
  /// Returns the id of a transaction that is unfinished, if any.
  std::optional<std::string> seal(uint64_t token);
  void lift_seal(uint64_t token) { seals_.erase(token); }
  void lift_seals_before(Instant time);
  bool is_sealed() const { return !seals_.empty(); }

  /// kNone if this replica coordinates; otherwise the error for clients.
  protocol::ErrorCode refusal() const;
  /// The committed state.
  const Table& table() const { return table_; }
  /// The committed state of an id, without the partitions that have their markers already.
  std::optional<Transaction> describe(const std::string& id) const;

  Slice save() const override { return table_.save(); }

 private:
  using Token = coordinator::Token;
  struct Request {
    const char* name;  ///< "EndTxn", for notes.
    std::string id;
    Identity producer;  ///< As the request names it.
    std::function<Decision(const Transaction*, const Moment&)> decide;
    Callback reply;
    bool from_partition = false;
    Decision::Wait waits = Decision::Wait::kNo;
    Instant until = {};  ///< When it stops waiting.
  };
  /// The newest record of an id, while it is appended and not applied.
  struct Pending {
    std::optional<Transaction> transaction;
    LogIndex index;
  };
  /// Everything that ends with a leadership.
  struct Leading {
    std::map<Token, Request> requests;  ///< Not answered yet.
    std::set<Token> parked;             ///< Waiting for markers or an id; the oldest first.
    std::set<std::pair<std::string, Token>> parked_by_id;
    std::map<std::string, Pending> pending;
    std::deque<std::pair<LogIndex, std::string>> written;
    /// The ids in a committed Prepare state, with the tickets of the markers that are missing.
    std::map<std::string, std::map<PartitionKey, uint64_t>> marking;
    std::map<std::string, Instant> timer_of;
    std::set<std::pair<Instant, std::string>> timers;
    Instant began = {};
    /// For producers of version 1: when the newest connection that they have used was accepted.
    std::map<std::string, Instant> connection_of;
    int64_t held_for = 0;  ///< The cut; 0: none.
    Instant held_until = {};
  };

  Result<> apply_records(const BatchView& batch, EntryId) override { return table_.apply(batch); }
  Result<> load_table(ByteView bytes) override;
  void begin() override;
  void advance() override;
  void end() override;
  Instant next_deadline() const override;
  void on_time(Instant now) override;
  void check_expiry() override;
  void describe_table(Note& note) const override;

  // Requests (service.cc).
  void ask(Request request);
  void decide(Token token);
  void note_connection(const std::string& id, const Identity& producer, Instant connected_at);
  void set_waiting(Token token, Request& request, Decision::Wait wait);
  void answer(Token token, const Answer& answer);
  void fetch_spare();

  // Records, markers and timeouts (service_progress.cc).
  /// The state that the log will hold once all that is appended is committed; null if none.
  const Transaction* newest(const std::string& id) const;
  Moment moment() const {
    return {partition().clearances().stamp(), spare_, links_.first_producer_after_restore()};
  }
  /// Appends the next state of an id. After an error the leadership may be over.
  protocol::ErrorCode write(const std::string& id, std::optional<Transaction> next);
  void set_timer(const std::string& id, Instant at);
  void order_markers(const std::string& id);
  void finish(const std::string& id);
  void time_out(const std::string& id);
  Duration id_expiration();
  void forget_unused(WallTime wall);

  const Options& options_;
  Links& links_;
  Table table_;
  std::map<uint64_t, Instant> seals_;  ///< Followers keep them too, in case they begin to lead.
  Leading leading_;
  Token next_token_ = 1;
  ProducerId spare_ = kNoProducer;
  bool fetches_spare_ = false;
  bool expires_ = false;
};

}  // namespace taffrail::txn
