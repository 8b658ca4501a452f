#include "node/shard/secondary_shard.h"

#include <fmt/core.h>

#include "base/check.h"
#include "controller/configs/features.h"
#include "net/lane_dialler.h"
#include "net/lane_inbox.h"
#include "node/exchange/peer_options.h"
#include "node/shard/applied_entry.h"
#include "node/startup/node_checks.h"
#include "node/startup/shard_count.h"
#include "security/credentials.h"

namespace taffrail {

std::unique_ptr<LaneInbox> make_lane_inbox(BrokerShard& shard) {
  return std::make_unique<LaneInbox>(
      shard.runtime(), peer_options(shard.config()).counting_in(shard.channel()),
      [&shard](PeerKind kind, ByteView body) {
        return RaftDriver::shard_for(kind, body, shard.runtime().shape());
      },
      std::bind_front(&BrokerShard::on_message, &shard));
}

SecondaryShard::SecondaryShard(Runtime& runtime, NodeConfig config,
                               std::shared_ptr<NodeShards> shards)
    : runtime_(runtime),
      config_(std::move(config)),
      peers_(runtime, Remote<NodeHome>(ShardId(0), shards->home), peer_options(config_)),
      view_(runtime, Remote<NodeHome>(ShardId(0), shards->home)),
      shard_(runtime, config_, peers_),
      lane_inbox_(make_lane_inbox(shard_)),
      alive_{config_.id} {
  CHECK(runtime.shard() != ShardId(0), "the node itself lives on shard 0");
  // Raft repeats what may be lost. The link shows that the broker has not restarted, so its
  // replicas stay in sync.
  peers_.dialler().on_broken = [this](BrokerId node) {
    if (RaftDriver* driver = shard_.driver()) driver->on_link(node, /*up=*/true);
  };
  NodeShards::Arrived arrived{anchor_.from(runtime.shard()), shard_.remote(),
                              lane_inbox_->remote()};
  runtime.post(ShardId(0),
               [shards = std::move(shards), shard = runtime.shard(), arrived = std::move(arrived)] {
                 shards->secondaries[shard] = arrived;
                 shards->changed.notify_all();
               });
}

SecondaryShard::~SecondaryShard() = default;

Result<NodeIdentity> SecondaryShard::prepare_directory(Task& task, const ClusterId& cluster) {
  TRY(check_not_empty(task, runtime_, config_));
  auto lock = runtime_.disk().lock(task, "lock");
  if (!lock && lock.error().code == Errc::kBusy)
    return fail(lock.error(), "it is in use by another process");
  if (!lock) return std::unexpected(lock.error());
  lock_ = *std::move(lock);
  directory_ = TRY(load_identity(task, runtime_, config_.id));
  if (!directory_.cluster.is_zero() && !cluster.is_zero() && directory_.cluster != cluster)
    return fail(Errc::kInvalid,
                fmt::format("it belongs to cluster {}, but the node's first data directory belongs "
                            "to cluster {}. Start the node with its own directories only",
                            directory_.cluster.text(), cluster.text()));
  TRY(match_shards(task, runtime_, directory_,
                   store_options(config_, directory_, runtime_.shard())));
  return directory_;
}

Result<> SecondaryShard::keep_cluster(Task& task, const ClusterId& cluster) {
  if (directory_.cluster == cluster) return {};
  CHECK(directory_.cluster.is_zero(), "a directory stays in its cluster");
  directory_.cluster = cluster;
  return save_identity(task, runtime_, directory_);
}

Result<> SecondaryShard::open(Task& task, const NodeIdentity& identity, const std::string& failed,
                              RaftLook observer) {
  if (failed.empty()) return shard_.open(task, identity, std::move(observer));
  shard_.go_without_directory({Errc::kIo, failed});
  return {};
}

void SecondaryShard::join(const NodeIdentity& node, ClusterImage image,
                          std::vector<Remote<BrokerShard>> shards) {
  view_.set_image(std::move(image));
  follow_format_level();
  shard_.join(node, view_, [this] { return alive_; }, std::move(shards));
}

void SecondaryShard::set_alive(std::vector<BrokerId> alive, BrokerId leader) {
  shard_.remember_alive();
  alive_ = std::move(alive);
  view_.set_leader(leader);
}

void SecondaryShard::apply(const AppliedEntry& entry) {
  view_.apply(entry);
  follow_format_level();
  entry.topics ? shard_.on_applied(*entry.topics) : shard_.on_applied();
}

void SecondaryShard::set_image(ClusterImage image) {
  view_.set_image(std::move(image));
  follow_format_level();
  shard_.on_applied();
}

void SecondaryShard::follow_format_level() {
  if (feature_level(view_.image(), kFormatVersion) >= 3) peers_.dialler().enable();
}

void SecondaryShard::set_credentials(security::CredentialsPtr credentials) {
  peers_.dialler().set_secret(credentials->internal);
  shard_.set_credentials(std::move(credentials));
}

void SecondaryShard::on_link(BrokerId node, bool up, NodeShape shape,
                             std::shared_ptr<const LaneRoute> route) {
  peers_.note_link(node, up, shape);
  peers_.dialler().set_route(node, std::move(route));
  shard_.on_link(node, up);
}

void SecondaryShard::serve_log(std::string_view service, Slice body,
                               Question<Result<Chain>>::Answer answer) {
  if (stopped_) return answer.give(runtime_, fail(Errc::kUnavailable, "this shard has stopped"));
  runtime_.spawn(scope_, "node/log",
                 [this, service, body = std::move(body), answer = std::move(answer)](Task& task) {
                   Result<Chain> made = fail(Errc::kUnavailable, "this shard is starting");
                   if (shard_.driver() != nullptr)
                     made = shard_.driver()->serve(task, service, body);
                   answer.give(runtime_, std::move(made));
                 });
}

void SecondaryShard::stop(Question<Result<>>::Answer answer) {
  stopped_ = true;
  runtime_.spawn(stopping_, "node/secondary/stop", [this, answer = std::move(answer)](Task& task) {
    scope_.cancel();
    scope_.join(task);
    shard_.stop_partitions(task);
    shard_.stop_raft(task);
    peers_.dialler().stop(task);
    lane_inbox_->stop(task);
    shard_.close(task);
    lock_.reset();
    answer.give(runtime_, Result<>{});
  });
}

}  // namespace taffrail
