#include "node/cluster_survey.h"

#include <algorithm>

#include "consensus/raft/quorum.h"
#include "controller/configs/features.h"

namespace taffrail {
namespace {

constexpr std::string_view kPresentService = "present";
constexpr std::string_view kClockService = "clock";
constexpr std::string_view kDeletedService = "deleted";
constexpr Duration kPresentTimeout = 2_s;
/// The leader waits so long for its confirmation, and again for the clocks.
constexpr Duration kWitnessTimeout = 500_ms;
/// Once a majority agrees this closely, the other clocks are not waited for.
constexpr int64_t kAgreementMs = 500;
constexpr Duration kDeletionWatchPeriod = 1_s;

void write_topic_ids(ByteWriter& out, const std::set<TopicId>& topics) {
  for (const TopicId& topic : topics) {
    out.u64(topic.high);
    out.u64(topic.low);
  }
}

Result<std::set<TopicId>> read_topic_ids(ByteReader& in) {
  std::set<TopicId> topics;
  while (in.ok() && in.left() > 0) topics.insert(Uuid{in.u64(), in.u64()});
  if (!in.ok()) return fail(Errc::kCorrupt, "the list of topics is truncated");
  return topics;
}

}  // namespace

std::optional<MajorityTime> majority_time(std::vector<WallTime> clocks, size_t witnesses) {
  const size_t majority = witnesses / 2 + 1;
  if (clocks.size() < majority) return std::nullopt;
  std::ranges::sort(clocks);
  return MajorityTime{clocks[clocks.size() - majority], clocks[majority - 1]};
}

ClusterSurvey::ClusterSurvey(Runtime& runtime, Peers& peers, Controller& controller,
                             RaftDriver& driver)
    : runtime_(runtime), peers_(peers), controller_(controller), driver_(driver) {
  peers.serve(std::string(kClockService), [&runtime](Task&, const PeerIdentity&, Slice) {
    ByteWriter out;
    out.i64(runtime.wall_now().ms);
    return Result<Chain>(Chain{Slice(out.view())});
  });
  peers.serve(std::string(kPresentService), [this](Task& task, const PeerIdentity&, Slice) {
    return serve([&] { return serve_present(task); });
  });
  peers.serve(std::string(kDeletedService), [this](Task& task, const PeerIdentity&, Slice body) {
    return serve([&] { return serve_deleted(task, body); });
  });
}

void ClusterSurvey::stop(Task& task) {
  stopping_ = true;
  while (serving_ > 0) served_.wait_through(task);
}

Result<std::optional<MajorityTime>> ClusterSurvey::ask(Task& task, bool and_apply) {
  const Instant deadline = runtime_.now() + kPresentTimeout;
  const Result<Present> present = ask_leader(task, deadline);
  if (!present && present.error().code == Errc::kNotFound && and_apply) {
    // The leader runs an earlier release. A record that it commits now proves as much, and a block
    // of producer ids is the one record without consequences. The time stays unknown.
    const AllocateProducerIdsCommand command{peers_.identity().replica.node};
    const ControllerReply reply = TRY(controller_.submit(task, command, deadline));
    if (reply.producer_id_count <= 0)
      return fail(Errc::kUnavailable,
                  "the controller did not confirm that the metadata is current");
    return std::nullopt;
  }
  if (!present) return std::unexpected(present.error());
  while (and_apply && controller_.applied() < present->commit) TRY(applied_.wait(task, deadline));
  return present->time;
}

Result<ClusterSurvey::Present> ClusterSurvey::ask_leader(Task& task, Instant deadline) {
  if (controller_.is_leader()) return find_present(task);
  const BrokerId leader = controller_.leader();
  if (leader == kNoBroker || !peers_.connected(leader))
    return fail(Errc::kUnavailable, "no leader of the cluster's metadata can be reached");
  const Slice answer = TRY(peers_.call(task, leader, kPresentService, {}, deadline));
  ByteReader in(answer);
  Present present{LogIndex(in.i64()), {}};
  if (in.u8() != 0) present.time = MajorityTime{WallTime{in.i64()}, WallTime{in.i64()}};
  // A later release may append fields.
  if (!in.ok()) return fail(Errc::kCorrupt, "the response of the metadata's leader is truncated");
  return present;
}

Result<Chain> ClusterSurvey::serve(const std::function<Result<Chain>()>& answer) {
  if (stopping_) return fail(Errc::kUnavailable, "this broker is stopping");
  ++serving_;
  Result<Chain> answered = answer();
  if (--serving_ == 0) served_.notify_all();
  return answered;
}

Result<Chain> ClusterSurvey::serve_present(Task& task) {
  // Below that level no report can come, and queues and groups need this answer too.
  if (controller_.owes_rewind &&
      feature_level(controller_.image(), kFormatVersion) >= kOperationsFormatLevel)
    return fail(Errc::kUnavailable, "the metadata may have gone back, which is not recorded yet");
  const Result<Present> present = find_present(task);
  if (!present) return std::unexpected(present.error());
  ByteWriter out;
  out.i64(present->commit.value);
  out.u8(present->time.has_value());
  if (present->time) {
    out.i64(present->time->reached.ms);
    out.i64(present->time->not_passed.ms);
  }
  return Chain{Slice(out.view())};
}

Result<ClusterSurvey::Present> ClusterSurvey::find_present(Task& task) {
  RaftGroup* group = driver_.find(kMetadataPartition);
  if (group == nullptr || !group->commit_is_current()) return fail(Errc::kNotLeader);
  const LogIndex commit = group->commit();
  TRY(group->confirm_leads(task, runtime_.now(), runtime_.now() + kWitnessTimeout));
  return Present{commit, read_clocks(task, witnesses(*group))};
}

// A committed deletion is in the log of one voter of any majority, which may not know yet that it
// is committed. So for a complete answer each voter first applies all that its log holds. A log in
// doubt may have lost the deletion.
Result<Chain> ClusterSurvey::serve_deleted(Task& task, const Slice& question) {
  ByteReader in(question);
  const LogIndex known(in.i64());
  const bool complete = in.u8() != 0;
  std::set<TopicId> topics = TRY(read_topic_ids(in));
  const Instant deadline = runtime_.now() + kPresentTimeout;
  for (LogIndex held(INT64_MAX); complete;) {
    const RaftGroup* group = driver_.find(kMetadataPartition);
    if (group == nullptr || stopping_) return fail(Errc::kUnavailable, "this broker is stopping");
    if (group->raft().in_doubt())
      return fail(Errc::kUnavailable, "this broker's copy of the metadata may have lost entries");
    held = std::min(held, group->log().last_index());
    if (controller_.applied() >= held) break;
    TRY(applied_.wait(task, deadline));
  }
  // A voter that is behind the asker may not have heard of a topic yet.
  if (controller_.applied() < known) topics.clear();
  std::erase_if(topics, [&](const TopicId& id) { return controller_.image().find_topic(id); });
  ByteWriter out;
  out.u64(driver_.self().disk.high);
  out.u64(driver_.self().disk.low);
  write_topic_ids(out, topics);
  return Chain{Slice(out.view())};
}

Result<std::set<TopicId>> ClusterSurvey::ask_deleted(Task& task, const ReplicaId& voter,
                                                     const Slice& question, Instant deadline) {
  Result<Slice> answer = fail(Errc::kUnavailable);
  if (voter.node == driver_.self().node)
    answer = TRY(serve_deleted(task, question)).front();
  else if (peers_.connected(voter.node))
    answer = peers_.call(task, voter.node, kDeletedService, {question}, deadline);
  // From format 3 on no broker runs an earlier release, and one without the service is starting.
  if (!answer && answer.error().code == Errc::kNotFound &&
      feature_level(controller_.image(), kFormatVersion) < 3)
    return std::set<TopicId>();
  if (!answer) return std::unexpected(answer.error());
  ByteReader in(*answer);
  if (DiskId{in.u64(), in.u64()} != voter.disk)
    return fail(Errc::kUnavailable, "the voter's disk was replaced");
  return read_topic_ids(in);
}

Result<std::set<TopicId>> ClusterSurvey::find_deleted(Task& task, const std::set<TopicId>& topics) {
  return poll_voters(task, topics, /*complete=*/true);
}

void ClusterSurvey::watch_deletions(Task& task, Duration interval,
                                    const std::function<void(const std::set<TopicId>&)>& found) {
  Instant due = runtime_.now();
  while (runtime_.sleep_for(task, interval)) {
    const BrokerId leader = controller_.leader();
    if (controller_.is_leader() || (leader != kNoBroker && peers_.connected(leader))) {
      due = runtime_.now();
      continue;
    }
    if (runtime_.now() < due) continue;
    due = runtime_.now() + kDeletionWatchPeriod;
    const std::set<TopicId> topics = topics_here();
    if (topics.empty()) continue;
    const Result<std::set<TopicId>> deleted = poll_voters(task, topics, /*complete=*/false);
    if (deleted && !deleted->empty()) found(*deleted);
  }
}

// A follower may be elected at any moment, so its topic is asked about as well.
std::set<TopicId> ClusterSurvey::topics_here() const {
  const auto is_here = [&](const PartitionRecord& partition) {
    return std::ranges::any_of(partition.everywhere(), [&](const ReplicaId& replica) {
      return replica.node == driver_.self().node;
    });
  };
  std::set<TopicId> topics;
  for (const auto& [id, topic] : controller_.image().topics())
    if (std::ranges::any_of(topic.partitions, is_here)) topics.insert(id);
  return topics;
}

Result<std::set<TopicId>> ClusterSurvey::poll_voters(Task& task, const std::set<TopicId>& topics,
                                                     bool complete) {
  const RaftGroup* group = driver_.find(kMetadataPartition);
  if (group == nullptr) return fail(Errc::kUnavailable, "this broker is stopping");
  const Configuration members = group->configuration();
  const Instant deadline = runtime_.now() + (complete ? kPresentTimeout : kWitnessTimeout);
  ByteWriter out;
  out.i64(controller_.applied().value);
  out.u8(complete);
  write_topic_ids(out, topics);
  const Slice question(out.view());
  std::set<TopicId> deleted;
  std::set<ReplicaId> heard;
  size_t missing = 0;
  WaitQueue answered;
  Scope asking;
  for (const ReplicaId& voter : members.all_voters()) {
    ++missing;
    runtime_.spawn(asking, "node/deleted", [&, voter](Task& t) {
      if (Result<std::set<TopicId>> named = ask_deleted(t, voter, question, deadline)) {
        deleted.merge(*named);
        heard.insert(voter);
      }
      --missing;
      answered.notify_all();
    });
  }
  const auto is_settled = [&] {
    return quorum_of(members, [&](const ReplicaId& voter) { return heard.contains(voter); });
  };
  while (missing > 0 && !(complete && is_settled()))
    if (!answered.wait(task, deadline)) break;
  asking.cancel();
  asking.join(task);
  if (complete && !is_settled())
    return fail(Errc::kUnavailable, "too few voters of the cluster's metadata respond");
  // A voter that was behind this broker has said nothing of what this broker knows.
  for (const TopicId& id : topics)
    if (controller_.image().find_topic(id) == nullptr) deleted.insert(id);
  return deleted;
}

// A sole voter would vouch for its own clock, so in a small cluster every broker is a witness.
std::set<BrokerId> ClusterSurvey::witnesses(const RaftGroup& group) const {
  std::set<BrokerId> brokers;
  for (const ReplicaId& voter : group.configuration().voters) brokers.insert(voter.node);
  if (brokers.size() < 3)
    for (const auto& [id, broker] : controller_.image().brokers()) brokers.insert(id);
  return brokers;
}

std::optional<MajorityTime> ClusterSurvey::read_clocks(Task& task,
                                                       const std::set<BrokerId>& brokers) {
  const Instant deadline = runtime_.now() + kWitnessTimeout;
  std::vector<WallTime> clocks;
  size_t missing = 0;
  WaitQueue answered;
  Scope asking;
  for (const BrokerId id : brokers) {
    if (id == peers_.identity().replica.node) {
      clocks.push_back(runtime_.wall_now());
      continue;
    }
    ++missing;
    runtime_.spawn(asking, "node/clock", [&, id](Task& t) {
      if (const Result<Slice> answer = peers_.call(t, id, kClockService, {}, deadline)) {
        ByteReader in(*answer);
        const WallTime clock{in.i64()};
        if (in.ok() && clock.ms >= 0) clocks.push_back(clock);
      }
      --missing;
      answered.notify_all();
    });
  }
  const auto agrees = [&] {
    const auto time = majority_time(clocks, brokers.size());
    return time && time->not_passed.ms - time->reached.ms <= kAgreementMs;
  };
  while (missing > 0 && !agrees())
    if (!answered.wait(task, deadline)) break;
  asking.cancel();
  asking.join(task);
  return majority_time(std::move(clocks), brokers.size());
}

}  // namespace taffrail
