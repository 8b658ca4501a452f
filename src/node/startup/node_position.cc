// How a node advances, tells and checks its position (node/startup/position.h).
#include <fmt/core.h>

#include "node/node_state.h"
#include "node/shard/log_members.h"
#include "node/shard/reconciler.h"

namespace taffrail {
namespace {

const NoteKind kNoteGoBack("node.go_back");

constexpr std::string_view kPositionService = "position";
constexpr Duration kPositionInterval = 2_s;
constexpr Duration kPositionPause = 50_ms;  // Links that come up together share their syncs.
// Other peers may have seen more of the lost history than the first. A node skips so far ahead that
// they do not put it in doubt again.
constexpr uint64_t kPositionSkip = 1 << 20;
constexpr Duration kIdlePositionInterval = 30_s;
constexpr uint64_t kPositionMax = uint64_t{1} << 62;

bool has_own_position(BrokerShard& shard) {
  return shard.runtime().is_first_of_directory() && shard.directory_failure().empty();
}

void report_position(BrokerShard& shard, const Result<>& saved) {
  const std::string finding = "position not saved";
  if (saved) return void(shard.notices().erase(finding));
  const std::string why = fmt::format(
      "cannot write {}: {}. Until that succeeds, an old copy of this data directory "
      "may not be detected",
      kPositionFile, saved.error().text());
  if (shard.notices().insert_or_assign(finding, Notice{why, false}).second)
    shard.runtime().log().warn("node", "{}", why);
}

}  // namespace

Result<> Node::State::load_position(Task& task) {
  PositionFile& file = position_.file = TRY(PositionFile::load(task, runtime_));
  position_.durable = file;
  shard_.set_went_back(file.lacks_logs);
  struct Found {
    uint32_t directory = 0;
    bool has_logs = false;
    std::optional<uint64_t> position;
  };
  // Each shard writes only its own element.
  const auto found = std::make_shared<std::vector<Found>>(runtime_.shard_count());
  TRY(on_secondaries(
      task, [found, lacks = file.lacks_logs](Task& t, SecondaryShard& secondary) -> Result<> {
        BrokerShard& shard = secondary.shard();
        shard.set_went_back(lacks);
        Found& own = found->at(shard.runtime().shard().value);
        own.directory = shard.runtime().directory();
        own.has_logs = shard.store() != nullptr && !shard.store()->logs().empty();
        if (has_own_position(shard)) own.position = TRY(PositionFile::load(t, shard.runtime())).own;
        return {};
      }));
  // The first disk may have been replaced, and the positions of the others must not fall.
  for (const Found& one : *found) file.own = std::max(file.own, one.position.value_or(0));
  for (const Found& one : *found) {
    if (one.directory == 0 || !one.position) continue;
    const bool has_logs = std::ranges::any_of(
        *found, [&](const Found& any) { return any.directory == one.directory && any.has_logs; });
    // Even a directory without logs votes, and may have had some since.
    const bool was_used = has_logs || !directory_clusters_[one.directory].is_zero();
    const uint64_t disk = identity_.more_disks.at(one.directory - 1).low;
    const auto least = file.disks.find(disk);
    const bool is_unknown = least == file.disks.end();
    // The node has gone on without it, so no peer can tell its age any more.
    const bool is_late = file.has_gone_back || (!file.peers.empty() && *one.position > 0);
    if (is_unknown ? was_used && is_late : *one.position < least->second)
      return go_back(task,
                     fmt::format("data directory {} is older than the first", one.directory + 1),
                     file.own);
    // Directories that a version without positions has used together have not changed partners.
    const bool is_upgraded = known_cluster_ && position_.durable.own == 0 && *one.position == 0;
    if (is_unknown && was_used && !is_upgraded &&
        (file.inherited == 0 || *one.position < file.inherited))
      file.inherited = *one.position + 1;
    position_.has_news |= file.disks.try_emplace(disk, *one.position).second;
  }
  // A new directory is about to join the cluster, and must not seem used after a crash.
  if (position_.has_news) (void)save_position(task);
  return {};
}

Result<> Node::State::save_position(Task& task) {
  const Mutex::Lock lock = TRY(position_.writes.lock(task));
  const PositionFile file = position_.file;
  position_.has_news = false;
  const Result<> saved = file.save(task, runtime_);
  if (!task.cancelled()) report_position(shard_, saved);
  if (saved) position_.durable = file;
  position_.has_news |= !saved;
  return saved;
}

void Node::State::share_position() {
  peers_.positions_of = [this](BrokerId node) { return position_.file.seen_of(node); };
  peers_.on_position_seen = std::bind_front(&State::on_position_seen, this);
  peers_.serve(std::string(kPositionService),
               [this](Task&, const PeerIdentity& from, const Slice& body) -> Result<Chain> {
                 ByteReader in(body);
                 const SeenPosition told{from.replica.disk.low, in.u64()};
                 if (!in.done() || told.position > kPositionMax)
                   return fail(Errc::kCorrupt, "the position is malformed");
                 if (from.cluster != identity_.cluster) return fail(Errc::kUnavailable);
                 position_.has_news |= position_.file.remember(from.replica.node, told);
                 // The first position on a link may be the only one before the next fault.
                 if (runtime_.now() < position_.linked_at + kPositionInterval) wake_position();
                 return Chain{};
               });
}

bool Node::State::on_position_seen(BrokerId by, const SeenPosition& seen) {
  const bool is_of_this_disk =
      seen.disk == identity_.replica.disk.low || (seen.disk == kForgottenDisks && known_cluster_);
  // A node whose disks are all new counts on from its old ones, so that those never seem later.
  const bool counts_on =
      (!known_cluster_ || position_.durable.own == 0) && position_.file.inherited == 0;
  if (counts_on && !is_of_this_disk && position_.file.own < seen.position &&
      seen.position <= kPositionMax) {
    position_.file.own = seen.position;
    position_.has_news = true;
  }
  if (!is_of_this_disk && position_.file.inherited == 0) return true;
  uint64_t reached = is_of_this_disk ? position_.durable.own : position_.file.inherited - 1;
  if (seen.disk == identity_.replica.disk.low) reached = position_.durable.shown_to(by);
  if (seen.position <= reached || seen.position > kPositionMax) return true;
  if (stopped_ || std::exchange(position_.is_going_back, true)) return false;
  runtime_.spawn(scope_, "node/go-back", [this, by, seen](Task& task) {
    if (is_fork()) return stop_as_fork(task, by);
    // After an error, the next greeting begins again.
    const Result<> done = go_back(
        task, fmt::format("node {} has seen a later state of this node", by.value), seen.position);
    if (!done && !task.cancelled())
      runtime_.log().error("node", "cannot record that this node has gone back in time: {}",
                           done.error().text());
    position_.is_going_back = false;
  });
  return false;
}

// Whether this node is the only voter of its stored metadata, and has committed by itself or has no
// learner that a doubt could poll.
bool Node::State::is_fork() {
  const Log* log = shard_.store()->find_log(kMetadataPartition);
  if (log == nullptr) return false;
  const auto members = members_if_sole_voter(*log, identity_.replica, identity_.founders());
  return members && (members->learners.empty() || log->quarantined_at() ||
                     (controller_ != nullptr && controller_->is_leader()));
}

// The mark keeps the next start from serving clients before another node is heard.
void Node::State::stop_as_fork(Task& task, BrokerId witness) {
  Log& log = *shard_.store()->find_log(kMetadataPartition);
  if (!log.quarantined_at()) (void)log.save_quarantine(task, log.last_index());
  if (task.cancelled()) return;
  runtime_.stop_node(fmt::format(
      "node {} has seen a later state of this node, so the data directories are an old copy. They "
      "hold the only voter of the metadata, and would form a cluster of their own. Keep a copy of "
      "them, and see \"An old copy of a node\" in the manual",
      witness.value));
}

// Returns the disks that have that position now.
std::map<uint64_t, uint64_t> Node::State::save_further_positions(Task& task, uint64_t next) {
  std::map<uint64_t, uint64_t> disks;
  if (runtime_.directory_count() == 1) return disks;
  const Result<Mutex::Lock> lock = position_.further_writes.lock(task);
  if (!lock) return disks;
  // Each shard writes only its own element.
  const auto saved = std::make_shared<std::vector<uint8_t>>(runtime_.directory_count());
  (void)on_secondaries(task, [saved, next](Task& t, SecondaryShard& secondary) {
    BrokerShard& shard = secondary.shard();
    if (!has_own_position(shard)) return Result<>();
    const Result<> done = PositionFile{next}.save(t, shard.runtime());
    if (!t.cancelled()) report_position(shard, done);
    saved->at(shard.runtime().directory()) = done ? 1 : 0;
    return Result<>();
  });
  if (task.cancelled()) return disks;
  for (size_t number = 1; number < saved->size(); ++number)
    if (saved->at(number) != 0) disks[identity_.more_disks.at(number - 1).low] = next;
  return disks;
}

// The position moves last, so that a crash before leads here again.
Result<> Node::State::go_back(Task& task, const std::string& evidence, uint64_t reached) {
  runtime_.note(kNoteGoBack,
                [&](Note& note) { note.says("puts all its logs in doubt: {}", evidence); });
  const std::string why = fmt::format(
      "{}, so the data directories are an old copy, or come from another backup than those of the "
      "other nodes. The replicas here catch up from the others, and do not vote until all have "
      "answered. Partitions with one replica have lost their newer records, whose offsets are used "
      "again. This note ends at the next restart",
      evidence);
  runtime_.log().error("node", "{}", why);
  shard_.notices()["gone back in time"] = {why, false};
  position_.file.lacks_logs = true;
  lineage_.was_harmed = true;
  TRY(shard_.go_back(task));
  TRY(on_secondaries(task,
                     [](Task& t, SecondaryShard& other) { return other.shard().go_back(t); }));
  TRY(save_lineage(task));
  if (registered_) keep_reporting();
  // A disk that has failed or is not mounted is unknown when it returns, and is put in doubt then.
  const uint64_t next = std::max(position_.file.own, reached) + kPositionSkip;
  const std::map<uint64_t, uint64_t> disks = save_further_positions(task, next);
  if (task.cancelled()) return fail(Errc::kCancelled);
  position_.file.has_gone_back = true;
  position_.file.inherited = 0;
  position_.file.shown_to_all = next;
  position_.file.disks = disks;
  position_.file.own = next;
  return save_position(task);
}

void Node::State::wake_position() {
  position_.is_woken = true;
  position_.wakes.notify_all();
}

// A node votes and acknowledges before it has registered, but not without a link.
void Node::State::run_position(Task& task) {
  for (Instant tick = runtime_.now() + kPositionInterval;;) {
    if (!position_.is_woken) (void)position_.wakes.wait(task, tick);
    if (!runtime_.sleep_for(task, position_.is_woken ? kPositionPause : Duration{})) return;
    position_.is_woken = false;
    const bool is_tick = runtime_.now() >= tick;
    if (is_tick) tick = runtime_.now() + kPositionInterval;
    if (position_.is_going_back || (!registered_ && addresses_.linked().empty())) continue;
    (void)advance_position(task, is_tick);
    // A further directory that stays behind what peers have heard counts as an old copy.
    (void)position_.further_writes.lock(task, runtime_.now() + kPositionInterval / 4);
    if (!task.cancelled()) tell_position();
  }
}

Result<> Node::State::advance_position(Task& task, bool is_tick) {
  struct Report {
    uint64_t frames = 0;
    bool has_all_logs = true;
  };
  const auto reports = std::make_shared<std::vector<Report>>(runtime_.shard_count());
  (void)on_any_shard(task)([reports](BrokerShard& shard) {
    if (shard.store() == nullptr || !shard.directory_failure().empty()) return false;
    reports->at(shard.runtime().shard().value) = {shard.store()->wal().last().value,
                                                  shard.reconciler().has_all_logs()};
    return false;
  });
  if (task.cancelled()) return fail(Errc::kCancelled);
  if (position_.is_going_back) return {};
  uint64_t frames = 0;
  for (const Report& report : *reports) frames += report.frames;
  PositionFile& file = position_.file;
  if (file.lacks_logs && std::ranges::all_of(*reports, &Report::has_all_logs)) {
    file.lacks_logs = false;
    position_.has_news = true;
    shard_.set_went_back(false);
    post_to_secondaries([](SecondaryShard& other) { other.shard().set_went_back(false); });
  }
  const bool is_idle =
      position_.frames == frames && runtime_.now() < position_.advanced_at + kIdlePositionInterval;
  if (!std::exchange(position_.has_new_link, false) && (is_idle || !is_tick))
    return position_.has_news ? save_position(task) : Result<>();
  position_.frames = frames;
  position_.advanced_at = runtime_.now();
  ++file.own;
  for (const BrokerId node : addresses_.linked()) file.shown[node] = file.own;
  // A disk that hangs must not hold the first directory up.
  if (runtime_.directory_count() > 1 && !position_.further_writes.is_held())
    runtime_.spawn(scope_, "node/further-positions", [this, next = file.own](Task& t) {
      for (const auto& [disk, position] : save_further_positions(t, next))
        position_.file.disks[disk] = position;
      if (!position_.is_going_back) (void)save_position(t);
    });
  return save_position(task);
}

void Node::State::tell_position() {
  for (const BrokerId node : addresses_.linked()) {
    const std::optional<uint64_t> run = peers_.incarnation_of(node);
    if (!run) continue;
    const std::pair told(*run, position_.durable.shown_to(node));
    if (std::exchange(position_.told[node], told) == told) continue;
    runtime_.spawn(scope_, "node/tell-position", [this, node, told](Task& t) {
      ByteWriter body;
      body.u64(told.second);
      const Result<Slice> answer = peers_.call(t, node, kPositionService, {Slice(body.view())},
                                               runtime_.now() + kPositionInterval / 2);
      if (!answer && answer.error().code != Errc::kNotFound) position_.told.erase(node);
    });
  }
}

}  // namespace taffrail
