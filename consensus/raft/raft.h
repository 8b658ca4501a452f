// Raft: a pure step function. Inputs in, effects out; no clock, no socket, no disk.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/random.h"
#include "base/units.h"
#include "consensus/raft/doubt.h"
#include "consensus/raft/effects.h"
#include "consensus/raft/log_view.h"
#include "consensus/raft/progress.h"

namespace taffrail {

/// One replica of one group: elections, replication, commitment and membership (Raft, Ongaro's
/// thesis), with pre-vote (9.6), check-quorum and leader protection (4.2.3), leadership transfer
/// (3.10), learners (4.2.1) and joint consensus (4.3); the leader replicates before its own disk is
/// done (10.2.1).
///
///                       deadline, quorum of             quorum of
///                     .--pre-votes------>. .---------.--votes-----.
///     kFollower ----> kPreCandidate ---> kCandidate ---> kLeader
///         ^ ^--------------'-------------------'            |
///         '-- a higher term, a leader of this term, no quorum heard of, voted out --'
///
/// Every input takes `now`, which never falls, and `out`, to which it adds. The driver carries
/// effects out in order before the next input, AppendOwn included: it appends the entry and calls
/// append() with effects of its own. Raft trusts its driver and itself (CHECK), and nobody else: a
/// message that contradicts what is known is reported by Effects::quarantine and ignored.
///
/// Log bytes are pulled, not pushed: WantAppend says that next_append() has work; the driver reads
/// those entries, perhaps waiting for the disk, and make_append() turns them into a request, or
/// into nothing if the world moved on meanwhile.
///
/// Cost: the memory of a follower is its runs of terms and its memberships. No input looks at more
/// than the members, a few runs, and the entries of its own message.
class Raft {
 public:
  struct Options {
    ReplicaId self;
    /// A replica campaigns after a timeout without leader contact, drawn from this range for each
    /// role and term. It refuses votes within the minimum after leader contact. A leader steps down
    /// after the maximum without quorum contact.
    Duration election_timeout_min = Duration::from_ms(1000);
    Duration election_timeout_max = Duration::from_ms(2000);
    /// A request unanswered for this long counts as lost, and the replica is probed.
    Duration append_timeout = Duration::from_ms(2000);
    size_t max_in_flight = 16;  ///< Unanswered requests to one replica.
    bool pre_vote = true;
    bool check_quorum = true;
    /// The revision of the assignment that brought this replica to a group that was there before;
    /// 0: it was founded with the group. It neither votes nor campaigns before its log has a
    /// membership of that revision, or later.
    int64_t joined = 0;
  };

  /// A replica that starts, as a follower: `hard` and `log` are durable, and `commit` is known to
  /// be committed (the log start, or an applied snapshot). `seed` is for election jitter, and
  /// differs between replicas and between starts.
  Raft(const Options& options, HardState hard, LogView log, LogIndex commit, uint64_t seed,
       Instant now);

  // Inputs: the network.

  /// A message for this replica. `from` is the connection's identified peer. Messages may come
  /// late, twice, or in any order.
  void step(ReplicaId from, const Message& message, Instant now, Effects& out);
  /// Call when the connection to `node` breaks or is re-established. Messages in flight are lost,
  /// so Raft probes again. A driver without a connection ignores the resulting WantAppend.
  void link_reset(BrokerId node, Instant now, Effects& out);
  /// The last connection from `node` ended, so its process has probably died. Its followers start a
  /// pre-vote without waiting out their timeout. A live leader is safe: it refuses, as does every
  /// replica that still hears it. For one election timeout, a campaign that the other voters'
  /// refusals have made hopeless is also repeated early.
  /// `lot` chooses the voter that begins. It should be equal among the replicas of a group, and
  /// differ between groups.
  void sender_gone(BrokerId node, Instant now, uint64_t lot = 0);
  /// `node`'s heartbeat, heard at `heard`, lists this group as led by its replica `from` in `term`.
  /// `heard` may lie before now: a driver of many groups may tell just before tick().
  void leader_contact(ReplicaId from, Term term, Instant heard, Instant now, Effects& out);
  /// `replica` answered a heartbeat that listed this group, at `heard`. May be reported lazily. Do
  /// not call if the answer refused this group.
  void peer_contact(const ReplicaId& replica, Instant heard);

  // Inputs: time.

  /// Does what is due. Early calls are harmless.
  void tick(Instant now, Effects& out);
  /// When tick() next has something to do; Instant::never() if only other inputs can bring that
  /// about.
  Instant next_deadline() const;

  // Inputs: the local log.

  /// For an already open log that is durable only up to `durable`. Call right after the
  /// constructor, which assumes the whole log is durable. A persist mark reports the rest.
  void set_durable(LogIndex durable);
  /// True if this replica leads, its term's first entry is in the log, and no transfer is under
  /// way.
  bool accepts_appends() const;
  /// The leader's driver appended these to the local log: indices continue, terms are term(). For
  /// the entry of an AppendOwn the configuration comes along. Precondition: accepts_appends(), or
  /// it is AppendOwn's.
  void append(std::span<const EntryMeta> entries, Instant now, Effects& out,
              const Configuration* configuration = nullptr);

  /// How far the log had got when something was handed to the disk. `cuts` tells apart two entries
  /// of equal index and term between which the log was cut.
  struct PersistMark {
    EntryId last;
    uint64_t cuts = 0;
    bool operator==(const PersistMark&) const = default;
  };
  /// Taken when the driver hands effects, or own appends, to the disk; given back when they are
  /// durable.
  PersistMark persist_mark() const { return {log_.last(), cuts_}; }
  /// Everything up to `mark` is durable. Ignored if the log was truncated since: the mark may name
  /// removed entries, and a later mark covers their replacements.
  void on_persisted(PersistMark mark, Instant now, Effects& out);
  /// Everything up to `index`, which is committed, was removed from the front of the local log.
  /// A follower that still needed some of it is given a snapshot.
  void on_prefix_dropped(LogIndex index, Effects& out);
  /// The log as it reads after its holes were filled: log(), with the terms and memberships that
  /// were hidden.
  void on_repaired(LogView log, Instant now);
  /// A snapshot up to `last` was made durable in place of the log up to there. Ignored if the
  /// commit index is not below it: an older snapshot never replaces a newer state. True if it was
  /// taken; the log behind `last` then remains exactly if the log held `last`.
  bool on_snapshot_installed(EntryId last, const Configuration& configuration, Instant now,
                             Effects& out);
  /// The driver gave up on the snapshot it was sending, or sent it: the replica is probed again.
  void snapshot_sent(ReplicaId to, Instant now, Effects& out);
  /// The end of the log may be lost to damage; a leader steps down. Until DoubtEnded
  /// the replica does not campaign, and votes only for logs that hold whatever it may have helped
  /// to commit (doubt.cc). `term_lost`: the term, the vote and the membership may be lost too,
  /// because the disk has gone back in time, or an earlier version kept them in the log alone.
  void begin_doubt(std::optional<StoredMembers> stored, bool term_lost, Instant now, Effects& out);
  /// Adopts `term` if it is higher. That is always safe, because any message may have this effect.
  void skip_to_term(Term term, Instant now, Effects& out) {
    if (term > term_) become_follower(term, std::nullopt, now, out);
  }
  /// Counts from the next poll on, and for make_survivors_the_voters().
  void set_assignment(Assignment assignment) { assignment_ = std::move(assignment); }
  /// While set, this replica votes and follows, and does not campaign: it could not do a leader's
  /// work.
  void set_standby(bool standby) { standby_ = standby; }
  bool stands_by() const { return standby_; }
  /// While set, this replica takes no transfer, and campaigns only after the other voters have let
  /// several timeouts pass. Its log may be the only one that can win.
  void set_reluctant(bool reluctant) { reluctant_ = reluctant; }
  /// Another member has committed `entry`. A follower that holds it holds the same log up to there
  /// (I-R3), so it needs no leader to commit as much.
  void learn_commit(EntryId entry, Instant now, Effects& out);

  // Inputs: the operator.

  /// Accepts possible data loss: a replica in doubt stops asking the voters for which `may_answer`
  /// is false. Entries that only it and they held are lost. Errors: kInvalid if it is not in doubt;
  /// kBusy if every voter may answer.
  Result<> leave_out_voters(const std::function<bool(BrokerId)>& may_answer, Instant now,
                            Effects& out);
  /// Accepts possible data loss after majority_is_lost(): this replica campaigns, needs the vote of
  /// every surviving voter, and as leader makes them the only voters. Learners stay. The caller
  /// makes sure that no other replica holds more, and tells no two learners. It ends when a leader
  /// is heard.
  void make_survivors_the_voters(Instant now, Effects& out);

  /// Campaigns without waiting for a timeout, unless a leader is known: the first leader of a new
  /// group.
  void campaign(Instant now, Effects& out);

  /// Hands the leadership to a voter once it holds the whole log; given up after an election
  /// timeout. Errors: kNotLeader; kInvalid if `to` is not another voter; kBusy during another
  /// transfer.
  Result<> transfer_leadership(ReplicaId to, Instant now, Effects& out);
  /// Moves the group to new members: jointly, if voters change; the second half follows by itself.
  /// Errors: kNotLeader; kInvalid, also for a `revision` below that of the membership in force (the
  /// caller has an older assignment); kBusy during a transfer, and while an earlier change, or this
  /// term's first entry, is not yet committed (a change that overlaps an unknown one could make two
  /// majorities).
  Result<> propose_configuration(std::vector<ReplicaId> voters, std::vector<ReplicaId> learners,
                                 Instant now, Effects& out, int64_t revision = 0);
  /// Leader only: the membership in force is committed, and no other one is under way.
  bool members_settled() const;

  // Entries that are held in memory, for write.caching (held.cc). The driver calls the first two
  // only while a restart would put this replica in doubt, and while its term and its membership are
  // durable.

  /// Lets the leader's whole log be counted as held. Has no effect on other replicas.
  void hold_own();
  /// Call after step() with `request`. If this voter has accepted the entries and they are not
  /// durable yet, it reports them to the leader.
  void report_held(ReplicaId leader, const AppendRequest& request, Effects& out) const;
  /// Leader only: the last entry that `replica` holds, in memory or on disk.
  LogIndex held_by(const ReplicaId& replica) const;
  /// The last entry that a majority of the voters holds, and at least `copies` of them. Nothing
  /// unless this replica leads, and has committed its term's first entry and its membership.
  std::optional<LogIndex> held(size_t copies = 1) const;

  // Sending the log, leader only.

  /// What to read for the next request to `to`.
  struct AppendPlan {
    ReplicaId to;
    Term term;
    uint64_t serial = 0;
    EntryId prev;
    LogIndex first;      ///< prev.index + 1.
    LogIndex last;       ///< The most that may be sent; below `first`: a request without entries.
    bool probe = false;  ///< Looks for the match point: carries zero or one entry.
  };
  /// Nothing if there is nothing to send, the window is full, or a snapshot is due.
  std::optional<AppendPlan> next_append(ReplicaId to) const;
  /// The request for the entries that the driver read: a prefix of plan.first to plan.last, at
  /// least one if the plan has any and is no probe. Nothing if the plan is out of date, or if what
  /// was read is not what the log holds. Afterwards it counts as sent; ask next_append() for more.
  /// It counts as lost `delay` later than other requests.
  std::optional<AppendRequest> make_append(const AppendPlan& plan,
                                           std::span<const EntryMeta> entries, Instant now,
                                           Duration delay = {});
  /// Treats the delayed requests to the replicas on `node`, or to all, as lost.
  void give_up_delayed(std::optional<BrokerId> node, Effects& out);
  /// The header to send before a snapshot that covers up to `last`; nothing if no longer wanted.
  std::optional<SnapshotOffer> snapshot_offer(ReplicaId to, EntryId last,
                                              const Configuration& configuration) const;

  // Accessors.

  const Options& options() const { return options_; }
  ReplicaId self() const { return options_.self; }
  /// The newest membership that this replica has stored. In doubt, its log may have lost the entry.
  const Configuration& promised_members() const;
  /// Whether the voters whose disks are not lost, by set_assignment(), are no quorum.
  bool majority_is_lost() const;
  /// Whether another replica has taken it for a voter since it last heard a leader.
  bool asked_as_voter() const { return asked_as_voter_; }
  /// True from make_survivors_the_voters() until their membership is in the log.
  bool forces_voters() const { return forced_.has_value(); }
  Role role() const { return role_; }
  Term term() const { return term_; }
  /// For a follower: the last leader contact, and the election deadline.
  Instant leader_heard() const { return leader_heard_; }
  Instant campaigns_at() const { return deadline_; }
  std::optional<ReplicaId> vote() const { return vote_; }
  std::optional<ReplicaId> leader() const { return leader_; }
  LogIndex commit() const { return commit_; }
  /// The commit index in a leader's latest AppendRequest, which is above commit() while this
  /// replica lags. Nothing if no request has arrived since the start.
  std::optional<LogIndex> reported_commit() const { return reported_commit_; }
  /// The log is durable up to here. On a leader it may lie above commit, and below.
  LogIndex durable() const { return durable_; }
  const LogView& log() const { return log_; }
  const Configuration& configuration() const { return log_.configuration(); }
  bool in_doubt() const { return doubt_.has_value(); }
  const std::optional<Doubt>& doubt() const { return doubt_; }
  const Assignment& assignment() const { return assignment_; }
  bool vote_doubtful() const { return doubt_ && doubt_->term_lost; }
  std::optional<ReplicaId> transferring_to() const { return transfer_to_; }
  /// The last term in which a transfer sent TimeoutNow. That message may arrive after the transfer
  /// was given up, and then deposes this leader in favour of a shorter log.
  Term timeout_now_term() const { return timeout_now_term_; }
  /// On a leader, every other member, sorted; otherwise empty.
  std::span<const Progress> progress() const { return progress_; }

 private:
  // raft.cc: the frame, terms, time.
  void handle(ReplicaId from, const Message& message, Instant now, Effects& out);
  void answer_stale(ReplicaId from, const Message& message, Effects& out);
  void set_term(Term term, std::optional<ReplicaId> vote, Effects& out);
  void become_follower(Term term, std::optional<ReplicaId> leader, Instant now, Effects& out);
  void set_role(Role role, std::optional<ReplicaId> leader, Effects& out);
  void heard_leader(Instant heard);
  void draw_timeout(Instant now);

  // election.cc
  void campaign_if_allowed(Instant now, Effects& out);
  void start_pre_vote(Instant now, Effects& out);
  void start_election(bool transfer, Instant now, Effects& out);
  void become_leader(Instant now, Effects& out);
  bool protects_leader(Instant now) const;
  bool may_vote_for(EntryId last) const;
  bool may_campaign() const;
  bool has_joined() const;
  const Configuration& electorate() const;
  bool has_won() const;
  void on_vote_request(ReplicaId from, const VoteRequest& request, Instant now, Effects& out);
  void on_vote_reply(ReplicaId from, const VoteReply& reply, Instant now, Effects& out);
  void on_refusal(ReplicaId from, const VoteReply& reply, Instant now);
  void finish_transfer_if_caught_up(Effects& out);
  void on_timeout_now(ReplicaId from, const TimeoutNow& message, Instant now, Effects& out);
  void check_quorum(Instant now, Effects& out);
  Instant quorum_contact() const;

  // doubt.cc
  std::vector<ReplicaId> polled_voters() const;
  void poll(Instant now, Effects& out);
  void begin_round(Doubt::Round round, Instant now, Effects& out);
  void ask_silent_voters(Instant now, Effects& out);
  void finish_round(Instant now, Effects& out);
  void on_poll(ReplicaId from, const Poll& poll, Effects& out);
  void on_poll_answer(ReplicaId from, const PollAnswer& answer, Instant now, Effects& out);
  void on_tail_query(ReplicaId from, const TailQuery& query, Effects& out);
  void refill(ReplicaId replica, EntryId last, Effects& out);
  void recover_term(Effects& out);
  void lower_claim(EntryId to, Effects& out);
  void end_doubt_if_reached(Effects& out);

  // held.cc
  void on_held_reply(ReplicaId from, const HeldReply& reply, Effects& out);

  // follower.cc
  bool follow(ReplicaId from, Instant heard, Instant now, Effects& out);
  void on_append(ReplicaId from, const AppendRequest& request, Instant now, Effects& out);
  bool accept_entries(ReplicaId from, const AppendRequest& request, Effects& out);
  void on_commit_notice(ReplicaId from, const CommitNotice& notice, Instant now, Effects& out);
  void on_snapshot_offer(ReplicaId from, const SnapshotOffer& offer, Instant now, Effects& out);
  void advance_commit(LogIndex to, Effects& out);

  // leader.cc
  Progress* find_progress(ReplicaId replica);
  const Progress* find_progress(ReplicaId replica) const;
  void rebuild_progress(Instant now);
  void fell_back(Progress& progress, LogIndex agreed, Effects& out);
  void reprobe(Progress& progress, Effects& out);
  void on_append_reply(ReplicaId from, const AppendReply& reply, Instant now, Effects& out);
  void on_snapshot_reply(ReplicaId from, const SnapshotReply& reply, Instant now, Effects& out);
  void on_match(ReplicaId from, LogIndex match, Instant now, Effects& out);
  void lead_commit(Instant now, Effects& out);
  void announce_commit(Progress& progress, Effects& out);
  void want(Progress& progress, Effects& out);
  void finish_configuration(Instant now, Effects& out);
  void retry_lost(Instant now, Effects& out);
  bool has_work(const Progress& progress) const;

  Options options_;
  CounterRandom random_;
  Term term_;
  std::optional<ReplicaId> vote_;
  LogView log_;
  LogIndex commit_;
  LogIndex durable_;
  uint64_t cuts_ = 0;

  Role role_ = Role::kFollower;
  std::optional<ReplicaId> leader_;
  Term announced_term_;             ///< Term of the last RoleChanged.
  Instant leader_heard_;            ///< Meaningful while leader_ is set.
  Duration timeout_;                ///< The election timeout drawn for this role and term.
  Instant deadline_;                ///< Followers: campaign. Candidates: campaign again.
  std::vector<ReplicaId> granted_;  ///< Candidates and pre-candidates: the votes received.
  std::vector<ReplicaId> refused_;  ///< Likewise: the voters that have refused.
  BrokerId lost_leader_;            ///< The node of the leader whose connection ended.
  Instant retry_early_until_;       ///< Until then, a hopeless campaign is repeated early.

  std::vector<Progress> progress_;  ///< Leaders: sorted by replica.
  LogIndex term_start_;             ///< Leaders: the index of this term's first entry; 0 before.
  bool configuring_ = false;        ///< Leaders: a membership's AppendOwn is pending.
  uint64_t serials_used_ = 0;       ///< Leaders: serials used for former members.
  std::optional<ReplicaId> transfer_to_;
  Instant transfer_deadline_;
  Term timeout_now_term_;
  EntryId held_own_;  ///< Leaders: the end of the log at the last hold_own().

  bool standby_ = false;
  bool reluctant_ = false;
  int timeouts_passed_ = 0;  ///< While reluctant, since it last heard a leader.
  bool asked_as_voter_ = false;
  std::optional<LogIndex> reported_commit_;
  uint64_t run_ = 0;     ///< PollAnswer::run.
  uint64_t rounds_ = 0;  ///< The rounds of polls that this start has begun.
  std::optional<Doubt> doubt_;
  Assignment assignment_;
  /// The membership that an operator has asked for in place of a lost majority.
  std::optional<Configuration> forced_;
};

}  // namespace taffrail
