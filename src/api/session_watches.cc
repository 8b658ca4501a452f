#include "api/session_watches.h"

#include <algorithm>
#include <string>
#include <utility>

#include "api/context.h"
#include "api/fetch_sessions.h"
#include "partition/partition.h"

namespace taffrail {

class SessionWatch::One final : public ChangeWatch {
 public:
  One(const SessionWatch& owner, const PartitionKey& key, std::string_view name,
      bool committed_only)
      : ChangeWatch(committed_only), owner_(owner), key_(key), name_(name) {}

  void wake() override {
    is_armed = false;
    auto tell = [session = owner_.session_, key = key_, name = name_](BrokerContext& home) {
      home.fetch_sessions().on_change(session,
                                      {name, name.empty() ? key.topic : TopicId{}, key.partition});
    };
    if (owner_.home_ == owner_.broker_.runtime().shard())
      tell(owner_.broker_);
    else
      owner_.broker_.post(owner_.home_, std::move(tell));
  }

  bool is_armed = false;

 private:
  const SessionWatch& owner_;
  PartitionKey key_;
  std::string name_;
};

void SessionWatch::arm(Partition& replica, std::string_view name, bool committed_only) {
  // A session by name meets a new key whenever its topic is created again.
  if (partitions_.size() > 2 * kept_) {
    std::erase_if(partitions_, [](const auto& one) { return !one.second->is_armed; });
    kept_ = std::max(kept_, partitions_.size());
  }
  std::shared_ptr<One>& one = partitions_[replica.key()];
  if (!one) one = std::make_shared<One>(*this, replica.key(), name, committed_only);
  if (!std::exchange(one->is_armed, true)) replica.watch_once(one);
}

std::weak_ptr<SessionWatch> SessionWatches::of(BrokerContext& broker, int32_t session) {
  std::shared_ptr<SessionWatch>& watch = sessions_[session];
  if (!watch)
    watch =
        std::make_shared<SessionWatch>(broker, broker.fetch_sessions().home_of(session), session);
  return watch;
}

void drop_useless_watches(BrokerContext& broker) {
  const ShardId home = broker.runtime().shard();
  for (const int32_t session : broker.fetch_sessions().take_unwatched()) {
    broker.session_watches().drop(session);
    for (uint32_t shard = 0; shard < broker.runtime().shard_count(); ++shard)
      if (ShardId(shard) != home)
        broker.post(ShardId(shard),
                    [session](BrokerContext& there) { there.session_watches().drop(session); });
  }
}

}  // namespace taffrail
