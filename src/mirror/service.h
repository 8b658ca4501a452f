// One shard's part in all mirrors. It owns the copier and, on shard 0, the rounds, and routes the
// private request. Without a mirror it runs no fiber and draws no random number.
#pragma once

#include <functional>
#include <memory>

#include "api/context.h"
#include "api/mirrors.h"

namespace taffrail::client {
struct ClusterOptions;
}

namespace taffrail::mirror {

class Copier;
class Rounds;

/// The service of the links between brokers that carries a MirrorRequest.
inline constexpr const char* kPeerService = "mirror";

/// A source's name becomes part of a path. Errors: kInvalid.
Result<> check_source_name(const std::string& name);

class Service final : public Mirrors {
 public:
  /// See Node::set_mirror_sources().
  using ReadSource = std::function<Result<client::ClusterOptions>(Task&, const std::string&)>;

  /// `broker` may still be under construction.
  explicit Service(BrokerContext& broker);
  ~Service() override;
  static Service& of(BrokerContext& shard) { return static_cast<Service&>(shard.mirrors()); }

  BrokerContext& broker() const { return broker_; }
  Copier* copier() const { return copier_.get(); }  ///< Null before the first mirror.
  Rounds* rounds() const { return rounds_.get(); }  ///< The same, and null except on shard 0.
  void set_sources(ReadSource read);
  /// Reads a source's file anew, by way of shard 0. Errors: kNotFound, kInvalid, kCancelled.
  Result<client::ClusterOptions> read_source(Task& task, const std::string& name);

  /// The node's registration is applied, so the metadata is not older than its logs.
  void set_registered() { is_registered_ = true; }
  /// The metadata has changed. Neither of these two waits.
  void on_applied();
  void on_leadership(Partition& partition);
  /// Ends all fibers and connections. Call it before the partitions stop.
  void stop(Task& task);

  const MirrorRequests& requests() const override;
  MirrorReply serve(Task& task, const MirrorRequest& request) override;
  std::map<std::string, MirrorFigures> figures() const override;
  /// Answers kPeerService on shard 0. It passes no request on to another node.
  Result<Slice> serve_peer(Task& task, ByteView body);
  /// Runs a request on any node, this one included. A failed call is an error in the reply.
  MirrorReply ask(Task& task, BrokerId node, const MirrorRequest& request);
  /// Sends kReport to the brokers at once. The reply has each partition of `topics` once, in the
  /// order of their keys, as the leader of the highest term sees it.
  MirrorReply survey(Task& task, const std::vector<TopicId>& topics, Instant deadline);

 private:
  BrokerContext& broker_;
  bool is_registered_ = false;
  bool is_stopped_ = false;
  ReadSource read_source_;
  std::unique_ptr<Copier> copier_;
  std::unique_ptr<Rounds> rounds_;
};

}  // namespace taffrail::mirror
