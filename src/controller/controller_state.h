// The insides of controller.h, shared by its two sources: controller.cc (asking and deciding) and
// controller_apply.cc (replaying, applying, snapshots).
//
//     submit --> decide on `speculative` --> propose --> [Raft] --> applier --> `image` --> reply
//
// `image` is what is committed and applied. `speculative` exists on a leader only: the image plus
// what its own log holds beyond. It dies with the term.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "controller/controller.h"
#include "controller/image/recent_changes.h"
#include "runtime/sync.h"

namespace taffrail {

/// A decision's reply, and the place whose commitment makes it true.
struct Decided {
  LogIndex index;
  /// Nothing if the command was not carried out because of a change up to `index`
  /// (controller/image/recent_changes.h).
  std::optional<ControllerReply> reply;
};

/// What the tries of one submit() have in common.
struct Tries {
  LogIndex since;               ///< Committed, and older than any try that may take effect.
  std::optional<Term> term;     ///< If it is set, only this broker decides, as that term's leader.
  bool may_have_acted = false;  ///< One of them had no answer, or was carried out.
};

struct Controller::State final : GroupEvents {
  State(Controller& s, Runtime& r, RaftDriver& d, Log& l, Peers& p, ControllerOptions o)
      : self(s), runtime(r), driver(d), log(l), peers(p), options(o) {}

  // controller.cc
  Result<ControllerReply> submit(Task& task, const ControllerCommand& command, Instant deadline,
                                 bool wait_until_applied = true, std::optional<Term> term = {});
  Result<ControllerReply> keep_trying(Task& task, const ControllerCommand& command, Tries& tries,
                                      Instant deadline, bool wait_until_applied);
  Result<Decided> ask(Task& task, BrokerId leader, const ControllerCommand& command, Tries& tries,
                      Instant deadline);
  Result<Decided> forward(Task& task, BrokerId leader, const ControllerCommand& command,
                          std::optional<LogIndex> since, Instant deadline);
  BrokerId next_to_ask();
  Result<Decided> decide_here(Task& task, const ControllerCommand& command,
                              std::optional<LogIndex> since, Instant deadline,
                              std::optional<Term> only_in = {});
  DecisionContext decision_context();
  Result<> confirm_leads(Task& task, Instant deadline);
  bool is_overtaken(const std::vector<MetadataRecord>& records, LogIndex since) const;
  bool changes_nothing(const std::vector<MetadataRecord>& records) const;
  Result<> prepare(Task& task, Instant deadline);
  QuorumView quorum() const;
  Result<> wait_applied(Task& task, LogIndex index, Instant deadline);
  Result<Chain> serve(Task& task, ByteView body);
  void log_caveats(const std::vector<MetadataRecord>& records);
  bool leads() const;

  // controller_apply.cc
  Result<> load(Task& task, const Configuration& voters);
  void fetch_image(Task& task, const Configuration& voters);
  void take_image(ClusterImage theirs, EntryId last);
  Result<> read_tail_addresses(Task& task);
  void run_applier(Task& task);
  Result<> apply_committed(Task& task);
  bool apply(const Entry& entry);
  void note_applied(EntryId id);
  /// The term in which the entry at `index` was committed; nothing if a snapshot swallowed it.
  std::optional<Term> applied_term(LogIndex index) const;
  void put_in_quarantine(const std::string& why);
  Result<> take_snapshot(Task& task);
  bool is_needed_after_snapshot(LogIndex entry);
  /// Whether the applied entries are committed and durable, so that the image may replace them.
  bool may_replace_applied() const;
  /// Replaces the log up to `last`, which is committed and durable, by the present image.
  Result<> begin_log_after(Task& task, EntryId last);
  void run_scrub(Task& task);

  // GroupEvents
  void on_commit(LogIndex index, Offset next_offset) override;
  void on_durable(LogIndex) override {}
  void on_role(Role role, Term term, BrokerId leader) override;
  void on_truncate(LogIndex) override {}
  void on_appended(LogIndex) override {}
  void on_progress() override {}
  Result<> on_snapshot(Task& task, EntryId last, const Configuration& members,
                       Slice state) override;
  Result<std::pair<EntryId, Slice>> make_snapshot(Task& task) override;
  bool lacks_state() const override { return image_missing; }
  void on_unrepaired(Task& task) override;
  Result<std::string> give_up(Task& task, Salvage& salvage) override;

  Controller& self;
  Runtime& runtime;
  RaftDriver& driver;
  Log& log;
  Peers& peers;
  ControllerOptions options;
  RaftGroup* group = nullptr;  ///< Null before start, after stop, and in quarantine.

  ClusterImage image;
  /// The snapshot is damaged, and the log does not reach back to its beginning: nothing is applied
  /// before the leader has sent its image, and until then this broker does not lead.
  bool image_missing = false;
  /// Addresses from the end of the log as it was at start, and from others.
  std::map<BrokerId, Endpoint> ahead;
  EntryId applied;
  LogIndex committed;
  struct TermRun {
    LogIndex first;
    LogIndex last;
    Term term;
  };
  std::deque<TermRun> applied_runs;

  std::optional<ClusterImage> speculative;
  Term speculative_term;
  int64_t inherited_producer_id = 0;  ///< The next producer id when that term began.
  RecentChanges changes;              ///< Those that are applied.
  RecentChanges speculative_changes;  ///< Those that only `speculative` had when they were noted.

  size_t guesses = 0;
  std::set<ReplicaId> catching_up;  ///< The members that needed a snapshot, and are still behind.

  WaitQueue commit_moved;  ///< The applier waits here.
  WaitQueue changed;       ///< Applied, role or leader moved, or the end is near.
  Mutex preparing;         ///< Held while the tail of the log is read or given up.
  Mutex snapshotting;      ///< The log keeps one snapshot, and writes one at a time.

  /// Fibers of others that are in here: they leave before stop() returns.
  size_t callers = 0;
  bool stopping = false;
  WaitQueue last_left;
  /// What the service registered with Peers, which cannot be taken back, holds instead of `this`.
  std::shared_ptr<State*> anchor;
  Scope scope;
};

/// Counts a fiber in for as long as it is in a State.
class Caller {
 public:
  template <class S>
  explicit Caller(S& state) : count_(state.callers), left_(state.last_left) {
    ++count_;
  }
  ~Caller() {
    if (--count_ == 0) left_.notify_all();
  }
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

 private:
  size_t& count_;
  WaitQueue& left_;
};

}  // namespace taffrail
