// Joins a shard's relay (docs/internals/relay.md) to its Raft driver, and reports on it.
#include "consensus/driver/relay.h"

#include <fmt/core.h>

#include "consensus/driver/driver.h"
#include "controller/tier/configs.h"
#include "tier/relay/receiver.h"
#include "tier/relay/sender.h"

namespace taffrail::tier {
namespace relay {
namespace {

/// A request keeps its memory until it is answered. Those that wait for the relay get this much
/// more on each shard, or they would leave none for the requests to other topics.
constexpr ByteCount kWaitingBytes = 32_MiB;

class Relay final : public Part, public AppendRelay {
 public:
  explicit Relay(Shard& shard) : shard_(shard), broker_(shard.broker()) {}

  void on_applied() override {
    if (store_ || scope_.cancelled()) return;
    store_.emplace(shard_, scope_);
    sender_.emplace(broker_, *store_, scope_);
    receiver_.emplace(broker_, *store_, scope_);
    if (broker_.driver() != nullptr) broker_.driver()->relay = this;
  }

  void report(TierReply& reply) const override {
    if (!store_ || !store_->was_wanted_lately()) return;
    std::vector<std::string> causes = sender_->troubles();
    causes.push_back(store_->trouble());
    causes.push_back(why_relay_is_unfit(broker_.controller().image()).value_or(""));
    for (const std::string& cause : causes)
      if (!cause.empty())
        reply.findings.push_back({"relay bypassed", fmt::format("node {}", broker_.id().value),
                                  "records cross the racks directly: " + cause});
  }

  void count(TierFigures& figures) const override {
    if (!store_) return;
    store_->count(figures);
    sender_->count(figures);
  }

  void stop(Task& task) override {
    if (broker_.driver() != nullptr) broker_.driver()->relay = nullptr;
    scope_.cancel();
    scope_.join(task);
  }

  bool takes(BrokerId to) override {
    if (!sender_->takes(to)) return false;
    if (!std::exchange(has_lent_, true))
      for (uint32_t i = 0; i < broker_.runtime().shard_count(); ++i)
        broker_.post(ShardId(i), [](BrokerContext& shard) { shard.memory().allow(kWaitingBytes); });
    return true;
  }
  void on_timeout(BrokerId to) override { sender_->on_failure(to, "it does not answer", true); }
  Duration direct_time() const override { return broker_.config().tier.relay.direct_time; }
  void on_waiting() override { sender_->on_waiting(); }
  void on_sender_gone(BrokerId node) override { receiver_->on_sender_gone(node); }

  void on_message(const PeerIdentity& from, const Slice& body) override {
    Result<Notice> notice = decode_notice(body);
    if (notice && notice->from.value >= from.shards)
      notice = fail(Errc::kCorrupt, "it names a shard that its sender does not have");
    if (!notice)
      broker_.runtime().log().warn("tier", "a message from broker {} was dropped: {}",
                                   from.replica.node.value, notice.error().text());
    else if (notice->kind == Notice::Kind::kFailed)
      sender_->on_failure(
          from.replica.node,
          "it cannot read from the bucket: " + std::string(as_text(notice->rest).substr(0, 500)),
          false);
    else
      receiver_->on_notice(from, *std::move(notice));
  }

 private:
  Shard& shard_;
  BrokerContext& broker_;
  // They exist once the node has registered.
  std::optional<RelayStore> store_;
  std::optional<Sender> sender_;
  std::optional<Receiver> receiver_;
  bool has_lent_ = false;
  Scope scope_;
};

}  // namespace
}  // namespace relay

std::unique_ptr<Part> make_relay(Shard& shard) { return std::make_unique<relay::Relay>(shard); }

}  // namespace taffrail::tier
