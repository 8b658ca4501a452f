// What a node does about restores and lost metadata (node/startup/lineage.h,
// controller/image/rewinds.h).
#include <fmt/core.h>

#include <algorithm>

#include "controller/configs/setting_keys.h"
#include "controller/image/rewinds.h"
#include "controller/newcomers.h"
#include "node/node_state.h"

namespace taffrail {
namespace {

const NoteKind kNoteRewind("node.rewind");

constexpr std::string_view kHasEnteredService = "has-entered";
constexpr std::string_view kUnharmedService = "unharmed";
constexpr const char* kPausedFinding = "retention paused";
constexpr const char* kGenerationFinding = "former generation";
// A start waits so long for the format level that the report needs.
constexpr Duration kReportLevelWait = 3_s;

// Whether a majority of the voters has gone on to another generation.
// A restored copy may claim the original's addresses, but the original's links then stay up.
bool is_generation_abandoned(const std::vector<ReplicaId>& voters, const ClusterImage& image,
                             const std::vector<ForeignBrokers::Broker>& successors, Peers& peers) {
  const auto gone = std::ranges::count_if(successors, [&](const ForeignBrokers::Broker& other) {
    const BrokerRecord* known = image.find_broker(other.node);
    return known != nullptr && known->internal == other.at && !peers.connected(other.node) &&
           std::ranges::count(voters, other.node, &ReplicaId::node) > 0;
  });
  return gone * 2 > std::ssize(voters);
}

}  // namespace

// Runs before the identity is loaded, which would take a half-restored directory for a new one.
Result<> Node::State::load_lineage(Task& task) {
  const DataDirectory first{runtime_.disk()};
  lineage_ = TRY(first.lineage(task));
  if (lineage_.stage == Lineage::Stage::kRestoring ||
      (lineage_.stage == Lineage::Stage::kRestored &&
       lineage_.has_left(TRY(first.identity(task)).cluster)))
    return fail(Errc::kInvalid,
                "a restore of this node was interrupted. Run `taffrail restore` again");
  peers_.serve(std::string(kUnharmedService),
               [this](Task&, const PeerIdentity&, Slice) -> Result<Chain> {
                 if (voters_at_start_.empty())
                   return fail(Errc::kUnavailable, "this broker is starting");
                 return lineage_.was_harmed ? Chain{}
                                            : Chain{Slice(as_bytes(identity_.replica.disk.text()))};
               });
  announce_restore_id();
  // A process that was killed may not have synced the file's name.
  if (lineage_ != Lineage{}) TRY(runtime_.disk().sync_directory(task, ""));
  return {};
}

// After an error, a duty that has ended is only carried out once more at the next start.
Result<> Node::State::save_lineage(Task& task) {
  if (controller_) share_duties();
  const Mutex::Lock lock = TRY(lineage_writes_.lock(task));
  return DataDirectory{runtime_.disk()}.save(task, lineage_);
}

void Node::State::announce_restore_id() {
  peers_.set_restore_id(static_cast<uint64_t>(std::max<int64_t>(lineage_.restore_id, 0)));
}

// A start does not know how much of the metadata is committed, so the lineage keeps the number.
void Node::State::learn_restore_id() {
  const Rewound& rewound = controller_->image().rewound();
  int64_t& known = lineage_.restore_id;
  if (stopped_ || rewound.generation != identity_.cluster || known == rewound.first_restored_id ||
      known == Lineage::kAmbiguousRestore)
    return;
  known = known == 0 ? rewound.first_restored_id : Lineage::kAmbiguousRestore;
  announce_restore_id();
  runtime_.spawn(scope_, "node/lineage", [this](Task& task) { (void)save_lineage(task); });
}

// A node that is restored twice into one generation has forgotten its votes and acknowledgements.
// Its directory may not show that, so it asks the seeds before it takes part.
Result<> Node::State::enter_generation(Task& task) {
  peers_.serve(std::string(kHasEnteredService), [this](Task&, const PeerIdentity& asker, Slice) {
    if (!metadata_loaded_ || stopped_) return Result<Chain>(Chain{});
    const Rewound& rewound = controller_->image().rewound();
    const BrokerRecord* known = controller_->image().find_broker(asker.replica.node);
    const bool has_entered = rewound.generation == asker.cluster &&
                             (std::ranges::count(rewound.restored, asker.replica.node) > 0 ||
                              (known != nullptr && known->replica != asker.replica));
    return Result<Chain>(has_entered ? Chain{Slice(as_bytes(kHasEnteredService))} : Chain{});
  });
  if (lineage_.stage == Lineage::Stage::kSettled) return {};
  if (lineage_.stage == Lineage::Stage::kRestored) {
    for (const Endpoint& seed : config_.seeds) {
      const Result<Slice> answer =
          peers_.call_address(task, seed, kHasEnteredService, {}, runtime_.now() + 1_s);
      if (task.cancelled()) return fail(Errc::kCancelled);
      if (answer && !answer->empty())
        return fail(Errc::kFenced,
                    fmt::format("{} has already run with this node since a restore of the same "
                                "name. Restore every node under a new name. Or empty this node's "
                                "data directories, and it copies its data from the others",
                                seed.text()));
    }
    lineage_.stage = Lineage::Stage::kEntered;
    is_first_restored_run_ = true;
    TRY(save_lineage(task));
    runtime_.log().info("node", "this node was restored, and is in generation {} of its cluster",
                        identity_.cluster.text());
  }
  // Clients ignore a leader whose epoch is below one that they know, and find a log's truncation
  // only by a higher epoch.
  const auto raise = [floor = Term(narrow_floor(runtime_.wall_now()))](BrokerShard& shard) {
    if (shard.driver() != nullptr) shard.driver()->least_term = floor;
  };
  raise(shard_);
  post_to_secondaries([raise](SecondaryShard& secondary) { raise(secondary.shard()); });
  return {};
}

// Call before group 0 runs on `log`. A majority that is in doubt goes on by itself with the
// furthest log that remains. Every other loss needs the operator's order, and passes the driver's
// hook.
Result<> Node::State::watch_for_loss(Task& task, const Log& log, Configuration members) {
  shard_.driver()->before_metadata_loss = [this](Task& t) -> Result<> {
    lineage_.may_have_lost = true;
    const Result<> saved = save_lineage(t);
    if (registered_) keep_reporting();
    return saved;
  };
  if ((log.promise().possibly_longer() || log.promise().hard_state_doubtful()) &&
      !std::exchange(lineage_.was_harmed, true))
    TRY(save_lineage(task));
  if (log.promise().config() && log.promise().possibly_longer())
    members = TRY(decode_configuration(log.promise().config()->payload));
  else if (!log.configs().empty())
    members = TRY(decode_configuration(log.configs().back().payload));
  voters_at_start_ = members.all_voters();
  share_duties();
  return {};
}

// A committed entry is lost only if a majority was harmed. Each of that majority has a new disk, or
// keeps its mark until it has seen too many unharmed voters or has reported. So the first of them
// to decide finds the loss. A silent voter leaves the question open.
void Node::State::count_harmed_voters(Task& task) {
  if (!lineage_.was_harmed || lineage_.may_have_lost) return;
  size_t harmed = 0;
  size_t silent = 0;
  for (const ReplicaId& voter : voters_at_start_) {
    Result<Slice> disk = Slice();
    if (voter.node != config_.id)
      disk = peers_.call(task, voter.node, kUnharmedService, {}, runtime_.now() + 500_ms);
    if (disk && as_text(*disk) != voter.disk.text()) ++harmed;
    if (!disk && controller_->image().find_broker(voter.node) != nullptr) ++silent;
  }
  const size_t majority = voters_at_start_.size() / 2 + 1;
  if (task.cancelled() || (harmed < majority && harmed + silent >= majority)) return;
  lineage_.was_harmed = harmed >= majority;
  lineage_.may_have_lost |= lineage_.was_harmed;
  (void)save_lineage(task);
}

std::string_view Node::State::known_loss() const {
  if (lineage_.may_have_lost) return kLossUnreported;
  return lineage_.was_harmed ? kLossUndecided : std::string_view();
}

// A registration without settings stands for an earlier release, and must stay so.
bool Node::State::must_register_loss() const {
  const BrokerRecord* own = controller_->image().find_broker(config_.id);
  return registered_ && own != nullptr && own->replica == identity_.replica &&
         !own->settings.empty() && registered_loss(*own) != known_loss();
}

// Any leader deletes on all replicas, so it is not enough that this node waits.
void Node::State::register_loss(Task& task) {
  const ClusterImage& image = controller_->image();
  // This registration could overtake the one command that removes the node, and bring it back.
  const bool is_leaving = retirement_of(image, config_.id) == Retirement::kReplicas &&
                          !image.has_replicas_on(config_.id);
  if (must_register_loss() && !is_leaving) {
    RegisterBrokerCommand command;
    command.broker = *image.find_broker(config_.id);
    command.broker.settings.erase(std::string(kLossSetting));
    if (!known_loss().empty()) command.broker.settings.emplace(kLossSetting, known_loss());
    if (config_.controller_only || feature_level(image, kFormatVersion) > 0)
      command.format_level = format_level();
    (void)controller_->submit(task, command, runtime_.now() + 5_s);
  }
  share_duties();
}

// Once an undecided loss is registered, it holds up only deletions, and not all clearances.
void Node::State::share_duties() {
  const BrokerRecord* own = registered_ ? controller_->image().find_broker(config_.id) : nullptr;
  const bool is_known = own != nullptr && !registered_loss(*own).empty();
  controller_->owes_rewind = lineage_.owes_report() || (lineage_.was_harmed && !is_known);
  const bool knows = lineage_.may_have_lost;
  if (shard_.knows_loss() == knows) return;
  shard_.set_knows_loss(knows);
  post_to_secondaries([knows](SecondaryShard& other) { other.shard().set_knows_loss(knows); });
}

// Errors: kUnsupported below the format level of the record.
Result<> Node::State::report_rewind(Task& task) {
  if (feature_level(controller_->image(), kFormatVersion) < kOperationsFormatLevel)
    return fail(Errc::kUnsupported);
  const bool is_restore = lineage_.stage != Lineage::Stage::kSettled;
  const RewindCommand command{config_.id, is_restore ? identity_.cluster : ClusterId{}};
  const ControllerReply reply = TRY(controller_->submit(task, command, runtime_.now() + 5_s));
  if (reply.items.empty() || reply.items.front().error != protocol::ErrorCode::kNone)
    return fail(Errc::kUnsupported);
  runtime_.note(kNoteRewind, [&](Note& note) {
    note.says("has reported that the metadata {}",
              is_restore ? "was restored" : "may have lost entries")
        .about(subject::log(kMetadataPartition.text()));
  });
  lineage_.stage = Lineage::Stage::kSettled;
  if (!is_restore) lineage_.may_have_lost = lineage_.was_harmed = false;
  (void)save_lineage(task);
  return {};
}

// Clients must not get ids from the old counters, so the start waits for the report if it can.
// After a restore it waits in any case, because only the report keeps earlier histories out.
Result<> Node::State::report_rewinds(Task& task) {
  // The seeds had not objected, but a node of the earlier restore has won the election.
  if (const Rewound& rewound = controller_->image().rewound();
      is_first_restored_run_ && rewound.generation == identity_.cluster &&
      std::ranges::count(rewound.restored, config_.id) > 0) {
    lineage_.stage = Lineage::Stage::kRestored;
    TRY(save_lineage(task));
    return fail(Errc::kFenced,
                "this node has joined the history of an earlier restore of the "
                "same name. Restore every node under a new name");
  }
  count_harmed_voters(task);
  Instant level_deadline = runtime_.now() + kReportLevelWait;
  while (lineage_.owes_report()) {
    const Result<> reported = report_rewind(task);
    if (reported) continue;
    if (reported.error().code == Errc::kUnsupported && runtime_.now() >= level_deadline) {
      if (lineage_.stage == Lineage::Stage::kSettled) break;
      runtime_.log().warn(
          "node",
          "the backup is from a version before 0.5, so clients wait until all "
          "its nodes run this version. Start them, restored or with empty data directories");
      level_deadline = runtime_.now() + 60_s;
    }
    TRY(runtime_.sleep_for(task, 50_ms));
  }
  register_loss(task);
  keep_reporting();
  return {};
}

void Node::State::keep_reporting() {
  if (stopped_) return;
  show_pause();
  const auto has_work = [this] {
    return lineage_.owes_report() || lineage_.was_harmed || must_register_loss();
  };
  if (!has_work() || std::exchange(reports_rewinds_, true)) return;
  runtime_.spawn(scope_, "node/rewind", [this, has_work](Task& task) {
    while (has_work() && runtime_.sleep_for(task, 500_ms)) {
      count_harmed_voters(task);
      if (lineage_.owes_report()) (void)report_rewind(task);
      register_loss(task);
      show_pause();
    }
    reports_rewinds_ = false;
  });
}

// Without a super user nobody may even run `cluster health`, so the log names the exit too.
void Node::State::show_suspension() {
  constexpr const char* kFinding = "open access suspended";
  if (config_.security.acls == security::AclMode::kOff || !shard_.is_open_access_suspended())
    return void(shard_.notices().erase(kFinding));
  const std::string why = fmt::format(
      "allow.everyone.if.no.acl.found has no effect, because the metadata may have lost access "
      "rules: {}{}check users, rules and retention as a super user, and run `taffrail cluster "
      "config --default {}`",
      config_.security.super_users.empty()
          ? "restart a broker with your principal in security.super_users (super.users), "
          : "",
      feature_level(controller_->image(), kFormatVersion) < kOperationsFormatLevel
          ? "let every broker run version 0.5 or later, "
          : "",
      kRetentionPausedConfig);
  if (std::exchange(shard_.notices()[kFinding].why, why) != why)
    runtime_.log().warn("node", "{}", why);
}

void Node::State::show_pause() {
  show_suspension();
  constexpr const char* kWaitFinding = "retention waits";
  if (const BrokerRecord* node = find_registered_loss(controller_->image(), kLossUndecided))
    shard_.notices()[kWaitFinding] = {
        fmt::format("nothing is deleted by config or time, because the metadata was damaged on "
                    "node {}, and another voter does not say whether it has lost entries too. "
                    "Start, replace or remove the nodes that are down, and upgrade those before "
                    "version 0.5",
                    node->replica.node.value),
        false};
  else if (awaits_settings(controller_->image(), config_.id))
    shard_.notices()[kWaitFinding] = {
        "this new broker deletes nothing by config or time, because brokers before version 0.5 may "
        "keep more than it would. Finish the upgrade",
        false};
  else
    shard_.notices().erase(kWaitFinding);
  const bool is_paused = is_retention_paused(controller_->image());
  if (!is_paused && !(registered_ && lineage_.owes_report()))
    return void(shard_.notices().erase(kPausedFinding));
  const std::string why = fmt::format(
      "retention, compaction and expiry delete nothing, because {}{}: {}check the retention of "
      "all topics, and run `taffrail cluster config --default {}`",
      is_paused ? "an operator has paused them, or " : "",
      is_paused && !controller_->image().rewound().has_happened() &&
              !has_unconfirmed_loss(controller_->image())
          ? "an upgrade has replaced all brokers, whose files may have kept more"
          : "a restore or a recovery may have undone changes of configs",
      is_paused ? "" : "let every broker run version 0.5 or later, ", kRetentionPausedConfig);
  if (std::exchange(shard_.notices()[kPausedFinding].why, why) != why && is_paused)
    runtime_.log().warn("node", "{}", why);
}

// A copy that was restored on other machines calls the original for a moment, which harms nobody.
// So only a node that stands where one of this cluster should is reported.
std::string Node::State::find_other_generations() const {
  std::string text;
  for (const ForeignBrokers::Broker& other : foreign_.recent(identity_.cluster)) {
    if (!are_related(other.cluster, identity_.cluster)) continue;
    const BrokerRecord* known =
        metadata_loaded_ ? controller_->image().find_broker(other.node) : nullptr;
    if (std::ranges::count(config_.seeds, other.at) == 0 &&
        (known == nullptr || known->internal != other.at))
      continue;
    if (peers_.connected(other.node)) continue;  // It has been restored or emptied since.
    const std::string who =
        fmt::format("node {} at {}", other.node.value, escaped(other.at.text()));
    if (!lineage_.has_left(other.cluster))
      return fmt::format(
          "{} is in another generation of this cluster, so the nodes refuse each other. One of "
          "them has missed a restore, or was restored under another name or from another backup: "
          "stop that node, empty its data directories, and restore it like the others or start it",
          who);
    text += text.empty() ? who : ", " + who;
  }
  if (text.empty()) return text;
  return text +
         " is refused, because it still has the history from before the restore. If it is meant "
         "to be in the restored cluster, stop it, and restore it under the same name or empty its "
         "data directories";
}

// Runs while nodes of other generations are heard.
void Node::State::watch_generations(const ClusterId& heard) {
  if (heard == identity_.cluster || !are_related(heard, identity_.cluster) || stopped_ ||
      std::exchange(watches_generations_, true))
    return;
  runtime_.spawn(scope_, "node/generations", [this](Task& task) {
    while (runtime_.sleep_for(task, 500_ms)) {
      const std::string why = find_other_generations();
      if (why.empty()) break;
      if (std::exchange(shard_.notices()[kGenerationFinding].why, why) != why)
        runtime_.log().error("node", "{}", why);
      // Partitions need no metadata to acknowledge records, which the restored cluster would lack.
      // After its next start the node cannot register, and so serves no client.
      const RaftGroup* group =
          registered_ && !stopped_ ? shard_.driver()->find(kMetadataPartition) : nullptr;
      std::vector<ForeignBrokers::Broker> successors = foreign_.recent(identity_.cluster);
      std::erase_if(successors, [&](const ForeignBrokers::Broker& other) {
        return other.node == config_.id || !are_related(other.cluster, identity_.cluster) ||
               lineage_.has_left(other.cluster);
      });
      if (group != nullptr && is_generation_abandoned(group->configuration().all_voters(),
                                                      controller_->image(), successors, peers_))
        return runtime_.stop_node("most of the metadata's voters were restored without this node");
    }
    shard_.notices().erase(kGenerationFinding);
    watches_generations_ = false;
  });
}

}  // namespace taffrail
