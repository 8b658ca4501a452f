#include "mirror/copy/copier.h"

#include <algorithm>

#include "mirror/copy/follower.h"

namespace taffrail::mirror {
namespace {

class ShardCopier final : public Copier {
 public:
  explicit ShardCopier(Service& service)
      : service_(service),
        broker_(service.broker()),
        runtime_(broker_.runtime()),
        memory_(broker_) {
    runtime_.spawn(scope_, "mirror/copier", [this](Task& task) { run(task); });
  }

  void on_applied() override {
    sweep_at_ = std::min(sweep_at_, runtime_.now() + 100_ms);
    woken_.notify_all();
  }

  void on_partition(const PartitionKey& key) override {
    changed_.insert(key);
    woken_.notify_all();
  }

  void describe(MirrorPartition& partition) const override {
    for (const auto& [name, follower] : followers_) {
      const auto found = follower.copies().find(partition.key);
      if (found == follower.copies().end() || found->second->find(broker_) == nullptr) continue;
      const PartitionCopy& copy = *found->second;
      partition.is_verified = copy.is_verified;
      partition.source_start = copy.source_start;
      partition.source_end = copy.source_end;
      if (const auto level = level_of(copy)) partition.lag_ms = (runtime_.now() - *level).ms();
      partition.trouble = copy.trouble.size() > 500 ? escaped(copy.trouble, 500) : copy.trouble;
    }
  }

  std::map<std::string, MirrorFigures> figures() const override {
    std::map<std::string, MirrorFigures> all;
    for (const auto& [name, follower] : followers_) {
      MirrorFigures& sum = all[name];
      sum.copied_bytes = follower.copied_bytes();
      for (const auto& [key, copy] : follower.copies()) {
        const Partition* partition = copy->find(broker_);
        if (partition == nullptr) continue;
        ++sum.partitions;
        if (copy->stop != MirrorStop::kNone) ++sum.stopped;
        // The limit keeps a source's wrong number from overflowing the sum.
        sum.lag_records += std::clamp<int64_t>(copy->source_end - partition->view().high_watermark,
                                               0, int64_t{1} << 42);
        const Duration lag = runtime_.now() - level_of(*copy).value_or(copy->began);
        sum.lag_ms = std::max(sum.lag_ms, lag.ms());
      }
    }
    return all;
  }

  Duration spend(const std::string& mirror, int64_t rate_bytes, ByteCount bytes) override {
    Spent& spent = spent_[mirror];
    const Instant now = runtime_.now();
    if (std::exchange(spent.rate_bytes, rate_bytes) != rate_bytes) spent.until = now;
    // The time that the fetch itself took is not lost.
    spent.until =
        std::max(spent.until, now - 500_ms) + 1_s * static_cast<int64_t>(bytes) / rate_bytes;
    return spent.until - now;
  }

  void stop(Task& task) override {
    scope_.cancel();
    scope_.join(task);
    for (auto& [name, follower] : followers_) follower.stop(task);
  }

 private:
  struct Spent {
    int64_t rate_bytes = 0;
    Instant until;
  };

  static std::optional<Instant> level_of(const PartitionCopy& copy) {
    return copy.fetcher != nullptr ? copy.fetcher->level_at(copy) : copy.level_at;
  }

  void run(Task& task) {
    while (!task.cancelled()) {
      if (runtime_.now() >= sweep_at_) sweep(task);
      for (const PartitionKey& key : std::exchange(changed_, {})) review(key);
      (void)woken_.wait(task, sweep_at_);
    }
  }

  // A replica that is removed sends no event.
  void sweep(Task& task) {
    const auto mirrors = [this]() -> const auto& { return broker_.controller().image().mirrors(); };
    sweep_at_ = mirrors().empty() ? Instant::never() : runtime_.now() + 30_s;
    std::erase_if(spent_, [&](const auto& entry) { return !mirrors().contains(entry.first); });
    for (auto it = followers_.begin(); it != followers_.end();) {
      if (mirrors().contains(it->first)) {
        for (const auto& [key, copy] : (it++)->second.copies())
          if (copy->find(broker_) == nullptr) changed_.insert(key);
        continue;
      }
      it->second.stop(task);
      it = followers_.erase(it);
    }
    for (const Partition* partition : broker_.partitions())
      if (partition->is_leader()) review(partition->key());
  }

  void review(const PartitionKey& key) {
    const Partition* partition = broker_.find_partition(key);
    const TopicMirror* wanted = partition == nullptr ? nullptr : &partition->mirroring().wanted();
    const bool follows = wanted != nullptr && wanted->role == MirrorRole::kFollowing &&
                         partition->is_leader() &&
                         broker_.controller().image().find_mirror(wanted->mirror) != nullptr;
    for (auto& [name, other] : followers_)
      if (!follows || name != wanted->mirror) other.erase(key);
    if (!follows || !partition->mirroring().ticket()) return;
    SourceFollower& follower =
        followers_.try_emplace(wanted->mirror, service_, memory_, wanted->mirror).first->second;
    const auto old = follower.copies().find(key);
    if (old != follower.copies().end() && old->second->find(broker_) != nullptr) return;
    follower.put({.at = {key, wanted->source_topic, wanted->source_id},
                  .term = partition->epoch(),
                  .since = wanted->since,
                  .resumed = wanted->resumed,
                  .is_paused = wanted->is_paused,
                  .stop = partition->mirroring().latest().stop,
                  .began = runtime_.now()});
  }

  Service& service_;
  BrokerContext& broker_;
  Runtime& runtime_;
  FetchMemory memory_;
  std::map<std::string, SourceFollower> followers_;
  std::map<std::string, Spent> spent_;
  std::set<PartitionKey> changed_;
  Instant sweep_at_ = runtime_.now();
  WaitQueue woken_;
  Scope scope_;
};

}  // namespace

std::unique_ptr<Copier> make_copier(Service& service) {
  return std::make_unique<ShardCopier>(service);
}

}  // namespace taffrail::mirror
