#include "gateway/records/scan.h"

namespace taffrail::gateway {
namespace {

class ForwardScan final : public Scan {
 public:
  ForwardScan(client::Cluster& cluster, RecordFilter& filter, const ScanStart& start)
      : runtime_(cluster.runtime()),
        filter_(filter),
        reader_(cluster, start.topic, start.cursor, start.committed_only, false) {}

  Outcome<Step> step(Task& task) override {
    if (reader_.next() && filter_.yield_if_due(task)) return Step{};
    while (const auto next = reader_.next()) {
      const bool is_match = TRY(filter_.matches(task, next->partition, next->record));
      client::ConsumedRecord record = reader_.take();
      if (is_match) return Step{Step::kFound, next->partition, std::move(record)};
      if (filter_.yield_if_due(task) || !reader_.next()) return Step{};
    }
    // After a step that is blocked, the next step tries the unavailable partitions again.
    was_blocked_ = !was_blocked_ && !reader_.has_more_at_once();
    if (was_blocked_) return Step{Step::kBlocked};
    TRY(reader_.fetch(task, runtime_.now() + kLeaderTime));
    return Step{};
  }

  Cursor cursor() const override { return reader_.cursor(); }
  bool is_at_end() const override { return reader_.is_at_end(); }
  int64_t remaining() const override { return reader_.remaining(); }
  std::map<int32_t, std::string> troubles() const override { return reader_.troubles(); }
  std::vector<TopicReader::Lost> take_lost() override { return reader_.take_lost(); }
  void close(Task& task) override { reader_.close(task); }

 private:
  Runtime& runtime_;
  RecordFilter& filter_;
  TopicReader reader_;
  bool was_blocked_ = false;
};

}  // namespace

std::unique_ptr<Scan> scan_forward(client::Cluster& cluster, RecordFilter& filter,
                                   const ScanStart& start) {
  return std::make_unique<ForwardScan>(cluster, filter, start);
}

}  // namespace taffrail::gateway
