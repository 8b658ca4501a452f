// What a node does about restores and lost metadata (node/lineage.h, controller/rewinds.h).
#include <fmt/core.h>

#include <algorithm>

#include "controller/rewinds.h"
#include "node/node_state.h"

namespace taffrail {
namespace {

const NoteKind kNoteRewind("node.rewind");

constexpr std::string_view kHasEnteredService = "has-entered";
constexpr const char* kPausedFinding = "retention paused";
constexpr const char* kGenerationFinding = "former generation";
// A start waits so long for the format level that the report needs.
constexpr Duration kReportLevelWait = 3_s;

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
  // A process that was killed may not have synced the file's name.
  if (lineage_.owes_report()) TRY(runtime_.disk().sync_directory(task, ""));
  return {};
}

Result<> Node::State::save_lineage(Task& task, const Lineage& next) {
  if (next != lineage_) TRY(DataDirectory{runtime_.disk()}.save(task, next));
  lineage_ = next;
  if (controller_) controller_->owes_rewind = lineage_.owes_report();
  return {};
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
    Lineage next = lineage_;
    next.stage = Lineage::Stage::kEntered;
    TRY(save_lineage(task, next));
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

// Call before group 0 runs on `log`. A sole voter in doubt may go on by itself without the entries
// that it has lost. Every other loss needs the operator's order, and passes the driver's hook.
Result<> Node::State::watch_for_loss(Task& task, const Log& log, Configuration members) {
  const auto note_loss = [this](Task& t) -> Result<> {
    Lineage next = lineage_;
    const bool is_new_duty = !next.owes_report();
    next.may_have_lost = true;
    TRY(save_lineage(t, next));
    if (is_new_duty && registered_ && !stopped_)
      runtime_.spawn(scope_, "node/rewind", [this](Task& own) { (void)report_rewinds(own); });
    return {};
  };
  shard_.driver()->before_metadata_loss = note_loss;
  controller_->owes_rewind = lineage_.owes_report();
  if (!log.possibly_longer() && !log.hard_state_doubtful()) return {};
  if (log.promised_config())
    members = TRY(decode_configuration(log.promised_config()->payload));
  else if (!log.configs().empty())
    members = TRY(decode_configuration(log.configs().back().payload));
  return members.all_voters() == std::vector{identity_.replica} ? note_loss(task) : Result<>();
}

// Errors: kUnsupported below the format level of the record.
Result<> Node::State::report_rewind(Task& task) {
  if (feature_level(controller_->image(), kFormatVersion) < kOperationsFormatLevel)
    return fail(Errc::kUnsupported);
  Lineage next = lineage_;
  RewindCommand command{config_.id, {}};
  if (std::exchange(next.stage, Lineage::Stage::kSettled) != Lineage::Stage::kSettled)
    command.generation = identity_.cluster;
  else
    next.may_have_lost = false;
  const ControllerReply reply = TRY(controller_->submit(task, command, runtime_.now() + 5_s));
  if (reply.items.empty() || reply.items.front().error != protocol::ErrorCode::kNone)
    return fail(Errc::kUnsupported);
  runtime_.note(kNoteRewind, [&](Note& note) {
    note.says("has reported that the metadata {}",
              command.generation.is_zero() ? "may have lost entries" : "was restored")
        .about(subject::log(kMetadataPartition.text()));
  });
  // On a full disk the node still serves. Its next start then reports once more.
  if (!save_lineage(task, next)) lineage_ = next;
  controller_->owes_rewind = lineage_.owes_report();
  return {};
}

// Clients must not get ids from the old counters, so the start waits for the report if it can.
Result<> Node::State::report_rewinds(Task& task) {
  const Instant patience = runtime_.now() + kReportLevelWait;
  while (lineage_.owes_report()) {
    const Result<> reported = report_rewind(task);
    if (reported) continue;
    if (reported.error().code == Errc::kUnsupported && runtime_.now() >= patience) break;
    TRY(runtime_.sleep_for(task, 50_ms));
  }
  show_pause();
  if (lineage_.owes_report())
    runtime_.spawn(scope_, "node/rewind", [this](Task& t) {
      while (lineage_.owes_report() && runtime_.sleep_for(t, 500_ms)) (void)report_rewind(t);
      show_pause();
    });
  return {};
}

void Node::State::show_pause() {
  const bool is_paused = is_retention_paused(controller_->image());
  if (!is_paused && !(registered_ && lineage_.owes_report()))
    return void(shard_.notices().erase(kPausedFinding));
  const std::string why = fmt::format(
      "retention, compaction and expiry delete nothing, because a restore or a recovery may have "
      "undone changes of configs: {}check the retention of all topics, and run `taffrail cluster "
      "config --default {}`",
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
    const std::string who =
        fmt::format("node {} at {}", other.node.value, escaped(other.at.text()));
    if (!lineage_.has_left(other.cluster))
      return fmt::format(
          "{} is in another generation of this cluster, so the nodes refuse each other. One of "
          "them has missed a restore, or was restored under another name: stop that node, and "
          "restore it like the others or empty its data directories",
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
    }
    shard_.notices().erase(kGenerationFinding);
    watches_generations_ = false;
  });
}

}  // namespace taffrail
