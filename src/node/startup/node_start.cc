// The start of a node: its directories, its shards, its cluster, group 0, its registration, and
// then its clients.
#include <fmt/core.h>

#include "api/controller_reports.h"
#include "base/check.h"
#include "controller/configs/deletion_settings.h"
#include "controller/image/rewinds.h"
#include "controller/newcomers.h"
#include "controller/roles.h"
#include "controller/tier/archive.h"
#include "mirror/service.h"
#include "node/node_state.h"
#include "node/shard/announcer.h"
#include "node/startup/first_users.h"
#include "node/startup/founding.h"
#include "node/startup/lone_founder.h"
#include "node/startup/node_checks.h"
#include "node/startup/shard_count.h"
#include "security/credentials.h"
#include "security/exposure.h"
#include "settings/node_settings.h"
#include "tier/service.h"

namespace taffrail {
namespace {

const NoteKind kNoteStart("node.start");
const NoteKind kNoteRegister("node.register");
const NoteKind kNoteServe("node.serve");

// How long a dead broker may still count as alive, and so block the registration of a new disk.
constexpr Duration kGoneWithin = 15_s;
// A new broker waits so long for the format level, so that its first clients find all features.
constexpr Duration kFirstFormatWait = 500_ms;
// Clients do not repeat a failed login, so a broker waits so long for the cluster's first users.
constexpr Duration kFirstUsersWait = 5_s;

void serve_mirrors_and_tiers(Peers& peers, BrokerContext& shard) {
  peers.serve(tier::kPeerService,
              [&shard](Task& task, const PeerIdentity&, Slice body) -> Result<Chain> {
                Slice reply = TRY(tier::Service::of(shard).serve_peer(task, body));
                return Chain{std::move(reply)};
              });
  peers.serve(mirror::kPeerService,
              [&shard](Task& task, const PeerIdentity&, Slice body) -> Result<Chain> {
                Slice reply = TRY(mirror::Service::of(shard).serve_peer(task, body));
                return Chain{std::move(reply)};
              });
}

}  // namespace

Endpoint Node::State::advertised(const ListenerConfig& listener, const Endpoint& bound) const {
  Endpoint out = listener.advertised;
  if (out.host.empty()) out.host = listener.bind.host;
  if (out.port == 0) out.port = bound.port;
  return out;
}

Result<> Node::State::start(Task& task) {
  incarnation_ = runtime_.random().next();
  TRY(check_credentials(config_, *shard_.credentials(), /*had_secret=*/false));
  checks_credentials_ = true;
  TRY(check_not_empty(task, runtime_, config_));
  auto lock = runtime_.disk().lock(task, "lock");
  if (!lock && lock.error().code == Errc::kBusy)
    return fail(lock.error(), "the data directory is in use by another process");
  if (!lock) return fail(lock.error(), "the data directory cannot be used");
  lock_ = *std::move(lock);
  TRY(load_lineage(task));
  identity_ = TRY(load_identity(task, runtime_, config_.id));
  runtime_.note(kNoteStart, [&](Note& note) {
    note.says(
        "starts as broker {} on disk {} with {} shards, and belongs to {}", config_.id.value,
        identity_.replica.disk.text(), runtime_.shard_count(),
        identity_.cluster.is_zero() ? "no cluster yet" : "cluster " + identity_.cluster.text());
  });
  if (identity_.left) return std::unexpected(decommissioned(config_.id, config_.data_dirs));
  TRY(check_generation(config_, identity_.cluster));
  // These mistakes are fatal only for a new node, so existing setups keep working.
  for (const std::string& mistake : find_listener_mistakes(config_)) {
    if (identity_.cluster.is_zero()) return fail(Errc::kInvalid, mistake);
    runtime_.log().error("node", "{}", mistake);
  }
  TRY(match_shards(task, runtime_, identity_, store_options(config_, identity_, ShardId(0))));
  known_cluster_ = !identity_.cluster.is_zero();
  while (!all_arrived()) TRY(shards_->changed.wait(task));
  if (has_credentials_) share_credentials();
  TRY(prepare_directories(task));
  TRY(open_shards(task));
  TRY(load_position(task));
  TRY(start_peers(task));
  TRY(keep_cluster(task));
  TRY(enter_generation(task));
  TRY(start_group_zero(task));
  TRY(register_self(task));
  TRY(report_rewinds(task));
  if (!known_cluster_) (void)formats_->wait(task, runtime_.now() + kFirstFormatWait);
  if (!store_first_users(task, shard_, runtime_.now() + kFirstUsersWait))
    runtime_.spawn(scope_, "node/users",
                   [this](Task& t) { store_first_users(t, shard_, Instant::never()); });
  if (task.cancelled()) return fail(Errc::kCancelled);
  accept_clients();
  return {};
}

// Each directory but the first is prepared by its first shard. The first directory stores their
// disk ids, so the node registers the same disks even while one has failed.
Result<> Node::State::prepare_directories(Task& task) {
  const uint32_t count = runtime_.directory_count();
  if (count == 1) return {};
  CHECK(count <= runtime_.shard_count(), "each data directory has a shard");
  std::vector<Question<Result<NodeIdentity>>> questions;
  for (uint32_t i = 1; i < count; ++i) {
    const auto answer = questions.emplace_back(runtime_).answer();
    shards_->secondaries.at(ShardId(i))
        .secondary.post(runtime_, [cluster = identity_.cluster, answer](SecondaryShard& secondary) {
          secondary.run<NodeIdentity>(
              [cluster](Task& t, SecondaryShard& p) { return p.prepare_directory(t, cluster); },
              answer);
        });
  }
  std::vector<Result<NodeIdentity>> found;
  for (auto& question : questions) found.push_back(question.wait_through(task));
  std::vector<DiskId> disks;
  for (uint32_t i = 1; i < count; ++i) {
    Result<NodeIdentity>& one = found[i - 1];
    const std::string where =
        fmt::format("data directory {}{}", i + 1,
                    i < config_.data_dirs.size() ? " (" + config_.data_dirs[i] + ")" : "");
    if (one) {
      disks.push_back(one->replica.disk);
      directory_clusters_[i] = one->cluster;
      continue;
    }
    if (one.error().code != Errc::kIo || i > identity_.more_disks.size())
      return fail(one.error(), where);
    failed_directories_[i] = one.error().message;
    disks.push_back(identity_.more_disks[i - 1]);
  }
  if (disks == identity_.more_disks) return {};
  for (uint32_t i = 1; i < count; ++i)
    if (i <= identity_.more_disks.size() && identity_.more_disks[i - 1] != disks[i - 1])
      runtime_.log().warn("node",
                          "data directory {} is on a different disk than before. Its replicas will "
                          "be copied from other brokers",
                          i + 1);
  identity_.more_disks = std::move(disks);
  return save_identity(task, runtime_, identity_);
}

Result<> Node::State::open_shards(Task& task) {
  // A message that the gate drops does not leave the node.
  const auto behind_gate = [this](const PartitionKey& key, const RaftSent* sent) {
    observer_(key, gate_.is_open() ? sent : nullptr);
  };
  TRY(shard_.open(task, identity_, observer_ ? RaftLook(behind_gate) : RaftLook()));
  return on_secondaries(
      task, [identity = identity_, failed = failed_directories_, clusters = directory_clusters_,
             observer = observer_](Task& t, SecondaryShard& secondary) {
        const uint32_t directory = secondary.shard().runtime().directory();
        NodeIdentity own = identity;
        if (directory > 0) {
          own.replica.disk = identity.more_disks[directory - 1];
          const auto cluster = clusters.find(directory);
          own.cluster = cluster == clusters.end() ? ClusterId{} : cluster->second;
        }
        const auto why = failed.find(directory);
        return secondary.open(t, own, why == failed.end() ? std::string() : why->second, observer);
      });
}

Result<> Node::State::keep_cluster(Task& task) {
  if (runtime_.directory_count() == 1) return {};
  return on_secondaries(
      task, [cluster = identity_.cluster](Task& t, SecondaryShard& secondary) -> Result<> {
        BrokerShard& shard = secondary.shard();
        if (!shard.runtime().is_first_of_directory() || !shard.directory_failure().empty())
          return {};
        const Result<> kept = secondary.keep_cluster(t, cluster);
        if (!kept && kept.error().code == Errc::kIo)
          shard.go_without_directory(kept.error());
        else if (!kept)
          return kept;
        return {};
      });
}

Result<> Node::State::start_peers(Task& task) {
  peers_.on_message = [this](const PeerIdentity& from, PeerKind kind, Slice body) {
    on_peer_message(from, kind, std::move(body));
  };
  peers_.on_link = [this](BrokerId node, bool up) { on_link(node, up); };
  peers_.on_sender_gone = [this](BrokerId node) {
    shard_.on_sender_gone(node);
    post_to_secondaries(
        [node](SecondaryShard& secondary) { secondary.shard().on_sender_gone(node); });
  };
  peers_.on_greeting = [this](const PeerIdentity& who, const Endpoint& at) {
    addresses_.note(who, at);
    if (!registered_ || who.cluster != identity_.cluster) foreign_.note(who, at);
    watch_generations(who.cluster);
  };
  for (const std::string_view service : RaftDriver::kServices)
    peers_.serve(std::string(service), [this, service](Task& t, const PeerIdentity&, Slice body) {
      return serve_log(t, service, std::move(body));
    });
  peers_.serve("brokers", [this](Task&, const PeerIdentity& asker, Slice body) {
    return serve_addresses(asker, body);
  });
  if (config_.controller_only)
    peers_.serve(std::string(kControllerReportService),
                 [this](Task&, const PeerIdentity&, Slice) -> Result<Chain> {
                   if (!joined_ || stopped_)
                     return fail(Errc::kUnavailable, "this node is starting or stopping");
                   return controller_report(shard_);
                 });
  serve_mirrors_and_tiers(peers_, shard_);
  serve_other_run(peers_);
  share_position();
  peers_.serve(std::string(kServingService),
               [this](Task&, const PeerIdentity&, Slice) -> Result<Chain> {
                 if (serving_ && !stopped_) return Chain{};
                 return fail(Errc::kUnavailable, "this broker accepts no clients");
               });
  formats_ =
      std::make_unique<FormatSurvey>(runtime_, peers_, FormatSupport{format_level(), incarnation_});
  const auto greeting = [this] {
    return PeerIdentity{identity_.cluster, identity_.replica, incarnation_, runtime_.shard_count(),
                        identity_.more_disks};
  };
  if (const std::string why = security::missing_secret(config_.security, config_.internal.bind);
      !why.empty() && shard_.credentials()->internal == nullptr)
    runtime_.log().warn("node", "{}", why);
  TRY(peers_.start(task, config_.internal.bind, greeting()));
  const Endpoint internal = advertised(config_.internal, peers_.local());
  peers_.advertise(internal);
  addresses_.set_own(internal, identity_.cluster.is_zero());
  if (identity_.cluster.is_zero()) {
    const ClusterId stored = TRY(cluster_of_other_directories());
    TRY(check_generation(config_, stored));
    const FoundingLimits limits{
        .belongs_to = stored.is_zero() ? config_.generation : stored,
        .may_found = config_.may_be_new,
        .listen_for = config_.is_new_cluster ? Duration{} : time_between_dials(config_),
        .alias = config_.cluster_alias,
        .is_declared = stored.is_zero()};
    identity_ = TRY(join_or_found(task, runtime_, peers_, identity_, internal, config_.seeds,
                                  limits, foreign_));
    peers_.set_identity(greeting());
  } else {
    const Slice answer = encode_discover({identity_, internal, config_.seeds});
    peers_.serve("discover", [answer](Task&, const PeerIdentity&, Slice) {
      return Result<Chain>(Chain{answer});
    });
    twin_checked_ =
        TRY(check_id_unused(task, runtime_, peers_, identity_, internal, config_.seeds));
    // An unclean election must see every survivor, however long the check takes.
    gate_.set_open(twin_checked_ || config_.unclean);
  }
  return {};
}

// A node answers while its own check lasts, or a cluster that restarts at once would never start.
Result<Chain> Node::State::serve_addresses(const PeerIdentity& asker, ByteView question) {
  if (!metadata_loaded_ || stopped_)
    return fail(Errc::kUnavailable, "this broker is starting or stopping");
  // A seed may be another name of this node, which must not pass its own check.
  if (asker.replica == identity_.replica && asker.incarnation == incarnation_)
    return fail(Errc::kUnavailable, "this broker has asked itself");
  const RaftGroup* group = shard_.driver()->find(kMetadataPartition);
  const bool is_member = group != nullptr && group->configuration().is_member(identity_.replica);
  return Chain{TRY(addresses_.answer(question, is_member))};
}

// Zero if they name none.
Result<ClusterId> Node::State::cluster_of_other_directories() const {
  ClusterId found;
  for (const auto& [directory, cluster] : directory_clusters_) {
    if (cluster.is_zero()) continue;
    if (!found.is_zero() && cluster != found)
      return fail(
          Errc::kInvalid,
          fmt::format("data directory {} belongs to cluster {}, but an earlier directory in the "
                      "list belongs to cluster {}. Start the node with its own directories only",
                      directory + 1, cluster.text(), found.text()));
    found = cluster;
  }
  return found;
}

TwinWatch Node::State::twin_watch() {
  return {runtime_,     peers_,    addresses_,
          *controller_, identity_, advertised(config_.internal, peers_.local())};
}

Result<> Node::State::start_group_zero(Task& task) {
  Store& store = *shard_.store();
  Log* log = store.find_log(kMetadataPartition);
  if (log == nullptr)
    log = TRY(store.create_log(kMetadataPartition,
                               known_cluster_ ? Store::Past::kPossible : Store::Past::kNone));
  TRY(check_lone_founder(task, runtime_, config_, identity_, *log, foreign_));
  Configuration voters;
  voters.voters = sorted_replicas(identity_.founders());
  follow_addresses();
  const ControllerOptions controller{.default_partitions = config_.default_partitions,
                                     .default_replicas = config_.default_replication_factor,
                                     .pack_small_topics = config_.pack_small_topics,
                                     .snapshot_every = config_.metadata_snapshot_entries,
                                     .scrub_round = config_.scrub_round,
                                     .static_configs = with_group_settings(config_)};
  controller_ = std::make_unique<Controller>(runtime_, *shard_.driver(), *log, peers_, controller);
  controller_->alive = [this] { return alive_brokers(); };
  controller_->alive_disks = [this] { return alive_disks(); };
  controller_->formats = [this] { return formats_->answers(); };
  controller_->on_applied = [this](const Entry* entry) {
    look_for_upgrade();
    learn_restore_id();
    on_applied(entry);
    if (node_.on_metadata) node_.on_metadata(entry);
  };
  controller_->find_trouble = [this] { return foreign_.trouble(identity_.cluster, config_.seeds); };
  TRY(watch_for_loss(task, *log, voters));
  TRY(controller_->start(task, voters));
  learn_restore_id();
  learn_addresses();
  metadata_loaded_ = true;
  addresses_.start();
  if (!twin_checked_) TRY(await_twin_check(task));
  home_.controller = controller_.get();
  join_shards();
  accept_lanes();
  retiring_ = std::make_unique<Retiring>(
      runtime_, *controller_, *shard_.driver(), identity_.replica,
      [this] { return alive_brokers(); }, [this](Task& t) { leave(t); });
  runtime_.spawn(scope_, "node/formats",
                 [this](Task& t) { formats_->run(t, *controller_, *shard_.driver()); });
  runtime_.spawn(scope_, "node/members", [this](Task& t) { run_members(t); });
  runtime_.spawn(scope_, "node/position", [this](Task& t) { run_position(t); });
  runtime_.spawn(scope_, "node/unserved", [this](Task& t) { run_until_serving(t); });
  return {};
}

// The seeds may be down, or this node may be the only one. No partition is open yet, so only
// group 0 has to be kept silent.
Result<> Node::State::await_twin_check(Task& task) {
  TRY(bind_listeners(task));  // A port that is in use is reported before the wait.
  const auto needs_no_other = [this] {
    const RaftGroup* group = shard_.driver()->find(kMetadataPartition);
    return controller_->is_leader() ||
           (group != nullptr &&
            group->configuration().all_voters() == std::vector<ReplicaId>{identity_.replica});
  };
  TRY(twin_watch().check_until_answered(task, config_.seeds, needs_no_other));
  learn_addresses();
  if (gate_.is_open()) return {};
  gate_.set_open(true);
  for (const BrokerId node : addresses_.linked()) {
    shard_.on_link(node, true);
    shard_.announcer().send_first_leaders(node);
  }
  return {};
}

// No client is served before accept_clients().
Result<> Node::State::bind_listeners(Task& task) {
  if (bound_) return {};
  bound_ = TRY(shard_.listeners().bind(task, {}));
  return on_secondaries(task, [bound = *bound_](Task& t, SecondaryShard& secondary) -> Result<> {
    TRY(secondary.shard().listeners().bind(t, bound));
    return {};
  });
}

// Every shard starts with the image as it is now; what is applied from here on follows it.
void Node::State::join_shards() {
  std::vector<Remote<BrokerShard>> all{shard_.remote()};
  for (const auto& [id, arrived] : shards_->secondaries) all.push_back(arrived.shard);
  if (!alone()) {
    post_to_secondaries([identity = identity_, image = controller_->image(),
                         all](SecondaryShard& secondary) { secondary.join(identity, image, all); });
    runtime_.spawn(scope_, "node/alive", [this](Task& t) { run_alive(t); });
  }
  joined_ = true;
  shard_.join(identity_, *controller_, [this] { return brokers_for_clients(); }, std::move(all));
}

// The messages of lanes do not pass the gate, so lanes are refused until it is open for good.
void Node::State::accept_lanes() {
  CHECK(gate_.is_open(), "a node that may be a copy takes no part in Raft");
  LaneInboxes inboxes{lane_inbox_->remote()};
  for (const auto& [id, arrived] : shards_->secondaries) inboxes.push_back(arrived.lanes);
  peers_.accept_lanes(lanes_.emplace(runtime_, std::move(inboxes)));
}

void Node::State::look_for_upgrade() {
  const BrokerRecord* own = controller_->image().find_broker(config_.id);
  if (own != nullptr && own->replica == identity_.replica && predates_settings(*own))
    was_upgraded_ = true;
}

ConfigMap Node::State::settings_to_register() const {
  ConfigMap settings;
  if (config_.controller_only)
    settings = controller_only_settings();
  else if (format_level() >= kOperationsFormatLevel)
    settings = deletion_settings(config_.static_configs,
                                 {config_.groups.offsets_retention, config_.producer_expiration,
                                  config_.transactions.id_expiration});
  if (!settings.empty() && !config_.tier.url.empty()) settings.emplace(kBucketSetting, "true");
  if (!settings.empty()) register_super_users(config_.security.super_users, settings);
  // A restart does not end the wait that this node has asked of the others.
  if (const BrokerRecord* own = controller_->image().find_broker(config_.id);
      own != nullptr && !registered_loss(*own).empty() && !known_loss().empty())
    settings.emplace(kLossSetting, known_loss());
  return settings;
}

Result<> Node::State::register_self(Task& task) {
  if (known_cluster_ && TRY(retiring_->has_left(task))) {
    remember_leaving(task);
    return std::unexpected(decommissioned(config_.id, config_.data_dirs));
  }
  // Ports are bound before they are registered.
  RegisterBrokerCommand command;
  command.broker.replica = identity_.replica;
  command.broker.incarnation = incarnation_;
  command.broker.internal = advertised(config_.internal, peers_.local());
  command.broker.rack = config_.rack;
  command.broker.more_disks = identity_.more_disks;
  command.broker.settings = settings_to_register();
  if (config_.controller_only) command.format_level = format_level();
  TRY(bind_listeners(task));
  for (const auto& [name, listener] : config_.listeners)
    command.broker.listeners[name] = advertised(listener, bound_->at(name));
  const auto add_upgrade_mark = [&] {
    if (command.broker.settings.empty() || !is_upgrading(controller_->image())) return false;
    const std::string mark = was_upgraded_ ? "true" : "false";
    return std::exchange(command.broker.settings[kUpgradedSetting], mark) != mark;
  };
  look_for_upgrade();
  add_upgrade_mark();
  std::string said;
  std::optional<Instant> refused_since;
  for (;;) {
    const Result<ControllerReply> reply = controller_->submit(task, command, runtime_.now() + 5_s);
    if (task.cancelled()) return fail(Errc::kCancelled);
    const protocol::ErrorCode refused =
        reply && !reply->items.empty() ? reply->items.front().error : protocol::ErrorCode::kNone;
    // An older leader cannot decode the level, so it is sent only to a cluster that requires it.
    if (refused == protocol::ErrorCode::kUnsupportedVersion &&
        command.format_level < format_level()) {
      command.format_level = format_level();
      continue;
    }
    if (config_.controller_only && !reply && reply.error().code == Errc::kCorrupt)
      return fail(Errc::kInvalid,
                  "a cluster with separate controllers needs version 0.5 or later on every node");
    // The controller accepts a new disk once the disk that it replaces has been silent for a while.
    const bool wait = refused == protocol::ErrorCode::kDuplicateBrokerRegistration;
    if (!wait) refused_since.reset();
    if (wait && runtime_.now() - refused_since.value_or(runtime_.now()) > kGoneWithin)
      return fail(Errc::kExists, reply->items.front().message);
    if (wait && !refused_since) refused_since = runtime_.now();
    if (refused != protocol::ErrorCode::kNone && !wait)
      return fail(Errc::kInvalid, fmt::format("the cluster refuses to register this broker: {}",
                                              reply->items.front().message));
    // The previous registration may not have been known to be committed until now.
    if (reply && !wait && add_upgrade_mark()) continue;
    if (reply && !wait) break;
    const std::string why =
        wait ? "the other node with this id to stop: " + reply->items.front().message
             : fmt::format("a leader of the cluster's metadata ({})", reply.error().text());
    if (why != said) runtime_.log().info("node", "waiting for {}", why);
    said = why;
    TRY(runtime_.sleep_for(task, 50_ms));
  }
  runtime_.note(kNoteRegister, [&](Note& note) {
    note.says("is registered, with the metadata applied up to entry {}",
              controller_->applied().value)
        .about(subject::log(kMetadataPartition.text()));
  });
  shard_.set_registered();
  post_to_secondaries([](SecondaryShard& secondary) { secondary.shard().set_registered(); });
  registered_ = true;
  learn_addresses();
  runtime_.spawn(scope_, "node/leaving", [this](Task& t) { retiring_->run_leaving(t); });
  runtime_.spawn(scope_, "node/twin", [this](Task& t) { twin_watch().run(t); });
  return {};
}

void Node::State::accept_clients() {
  runtime_.note(kNoteServe, [](Note& note) { note.says("begins to accept clients"); });
  serving_ = true;
  shard_.accept_clients();
  post_to_secondaries([](SecondaryShard& secondary) { secondary.shard().accept_clients(); });
  if (config_.controller_only)
    runtime_.log().info("node", "node {} is a controller only, and serves no clients",
                        config_.id.value);
  for (const auto& [name, listener] : config_.listeners)
    runtime_.log().info("node", "broker {} serves {} on {}", config_.id.value, name,
                        shard_.listeners().endpoint(name).text());
}

}  // namespace taffrail
