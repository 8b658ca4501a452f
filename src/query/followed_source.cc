#include "query/followed_source.h"

#include <fmt/core.h>

#include "client/consumer/consumer.h"
#include "client/consumer/topic_watch.h"

namespace taffrail::query {
namespace {

constexpr Duration kTailPollTime = 250_ms;

}  // namespace

class FollowedSource::Tail final : public Feed {
 public:
  Tail(FollowedSource& source, const Narrowing& narrowing)
      : source_(source),
        topic_(source.topic_),
        partitions_(narrowing.partitions),
        scan_(topic_.open(narrowing)),
        watch_(topic_.cluster()) {}

  Result<Chunk> next(Task& task) override {
    if (source_.pretends_to_be_empty) return Chunk();
    if (scan_) {
      const Chunk chunk = TRY(scan_->next(task));
      if (!chunk.records.empty()) return chunk;
      scan_.reset();
      watch_.watch({topic_.name()});
    }
    for (;;) {
      while (taken_ < polled_.size())
        if (const client::Polled& part = polled_[taken_++]; !part.records.empty())
          return Chunk{part.from.partition, part.records};
      TRY(poll(task));
    }
  }

 private:
  Result<> poll(Task& task) {
    Guard& guard = topic_.guard();
    if (guard.runtime().now() >= guard.deadline()) return fail(Errc::kTimedOut);
    TRY(adopt_partitions());
    TRY(guard.on_progress(task));
    taken_ = 0;
    auto polled = source_.consumer_->poll(
        task, std::min(guard.runtime().now() + kTailPollTime, guard.deadline()));
    (void)watch_.poll(task);
    // The consumer reads a new topic of the same name from its start, so this precedes its records.
    TRY(adopt_partitions());
    polled_ = TRY(std::move(polled));
    return {};
  }

  Result<> adopt_partitions() {
    const client::TopicView* now = topic_.cluster().find_topic(topic_.name());
    if (now == nullptr || now->error != protocol::ErrorCode::kNone) return {};
    if (now->id != topic_.id())
      return fail(
          Errc::kNotFound,
          fmt::format("topic {} was deleted and created again during the query", topic_.name()));
    for (; std::cmp_less(adopted_, now->partitions.size()); ++adopted_)
      if (partitions_.contains(adopted_))
        source_.consumer_->assign(
            {topic_.name(), adopted_},
            client::StartAt::offset(adopted_ < topic_.partition_count() ? topic_.end_of(adopted_)
                                                                        : Offset(0)));
    std::string& warning = source_.progress_.waiting;
    if (std::exchange(has_warned_, false)) warning.clear();
    for (const client::PartitionView& partition : now->partitions)
      if (partition.leader == kNoBroker && partitions_.contains(partition.index) &&
          !std::exchange(has_warned_, true))
        warning = fmt::format("partition {}-{} has no leader; the query waits for it",
                              topic_.name(), partition.index);
    return {};
  }

  FollowedSource& source_;
  TopicSource& topic_;
  const Numbers partitions_;
  std::unique_ptr<Feed> scan_;
  client::TopicWatch watch_;
  int32_t adopted_ = 0;
  std::vector<client::Polled> polled_;
  size_t taken_ = 0;
  bool has_warned_ = false;
};

FollowedSource::FollowedSource(TopicSource& topic, Progress& progress)
    : topic_(topic), progress_(progress) {
  client::ConsumerOptions options;
  options.isolation = protocol::IsolationLevel::kReadCommitted;
  options.reset = client::ResetTo::kFail;
  options.max_bytes = 2_MiB;
  options.held_bytes_max = 8_MiB;
  consumer_ = std::make_unique<client::Consumer>(topic.cluster(), options);
}

FollowedSource::~FollowedSource() = default;

void FollowedSource::close(Task& task) { consumer_->close(task); }

std::unique_ptr<Feed> FollowedSource::open(const Narrowing& narrowing) {
  return std::make_unique<Tail>(*this, narrowing);
}

}  // namespace taffrail::query
