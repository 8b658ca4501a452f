// A topic without an end: a scan of the records that exist, and then a consumer.
#pragma once

#include "query/database.h"
#include "query/topic_source.h"

namespace taffrail::client {
class Consumer;
}

namespace taffrail::query {

/// It is opened once.
class FollowedSource final : public Source {
 public:
  /// The arguments outlive it. `progress` gets a warning while a partition has no leader.
  FollowedSource(TopicSource& topic, Progress& progress);
  /// close() first.
  ~FollowedSource() override;
  void close(Task& task);

  const std::string& name() const override { return topic_.name(); }
  int64_t record_count() const override { return topic_.record_count(); }
  bool may_be_held() const override { return false; }
  std::unique_ptr<Feed> open(const Narrowing& narrowing) override;
  int64_t row_id(int32_t partition, Offset offset) const override {
    return topic_.row_id(partition, offset);
  }

  /// While this is set, a feed has no records.
  bool pretends_to_be_empty = false;

 private:
  class Tail;
  TopicSource& topic_;
  Progress& progress_;
  std::unique_ptr<client::Consumer> consumer_;
};

}  // namespace taffrail::query
