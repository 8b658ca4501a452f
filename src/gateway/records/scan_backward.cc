// A log can be read only forwards. So each partition is read in windows that move towards its
// start, and the last matches of a window are held until their timestamps are the latest. A match
// for which there is no memory is put back, and is read again when its turn has come.
#include <algorithm>

#include "client/consumer/fetched.h"
#include "gateway/records/scan.h"

namespace taffrail::gateway {
namespace {

/// For all partitions together, and once more for the partition whose record is next.
constexpr size_t kMatchesHeldMax = 4_MiB;
/// The cursor moves only at the end of a window, so the windows of a round take about this long.
constexpr Duration kQuickRoundTime = 250_ms;
constexpr Duration kRoundTimeMax = 3_s;
constexpr int64_t kFirstWindowMax = 16;
constexpr int64_t kWindowMax = int64_t{1} << 40;

struct Lane {
  Offset start;
  Offset unread_end;  ///< The offsets from `start` up to here have not been examined.
  std::deque<client::ConsumedRecord> matches = {};
  size_t held_bytes = 0;
  /// The earliest examined record has this timestamp, or else the match that was put back.
  int64_t frontier_ms = INT64_MAX;
  bool has_put_back = false;  ///< The record before `unread_end` matches.
  int64_t width = 0;
  std::string trouble = {};

  // While a window is read, `unread_end` is its beginning.
  std::optional<Offset> window_end = {};
  bool has_read = false;

  bool is_done() const { return matches.empty() && unread_end <= start && !window_end; }
  Offset position() const {
    return window_end.value_or(matches.empty() ? unread_end : matches.back().offset + 1);
  }
  /// The timestamp of the next record to return, if it is known.
  std::optional<int64_t> next_ms() const {
    if (!matches.empty()) return matches.back().timestamp_ms;
    return has_put_back ? std::optional(frontier_ms) : std::nullopt;
  }
  void put_back_first() {
    unread_end = matches.front().offset + 1;
    frontier_ms = matches.front().timestamp_ms;
    has_put_back = true;
    held_bytes -= client::held_bytes(matches.front());
    matches.pop_front();
  }
};

// The same partitions, without those that are added to the topic later.
Cursor with_fixed_partitions(Cursor cursor) {
  cursor.only = cursor.partition_at(0);
  return cursor;
}

class BackwardScan final : public Scan {
 public:
  BackwardScan(client::Cluster& cluster, RecordFilter& filter, const ScanStart& start,
               const Extents& extents, int64_t limit)
      : runtime_(cluster.runtime()),
        filter_(filter),
        first_(start.cursor),
        wanted_(static_cast<size_t>(limit)),
        reader_(cluster, start.topic, with_fixed_partitions(first_), start.committed_only, false) {
    for (size_t i = 0; i < first_.offsets.size(); ++i) {
      const Extent& extent = extents.at(first_.partition_at(i));
      lanes_.push_back(
          {.start = extent.start,
           .unread_end = first_.offsets[i],
           .width = std::clamp<int64_t>(2 * limit / std::ssize(first_.offsets), 2, kFirstWindowMax),
           .trouble = extent.trouble});
      reader_.seek(i, Offset(0), Offset(0));
    }
  }

  Outcome<Step> step(Task& task) override {
    if (round_began_) return read_windows(task);
    std::optional<size_t> latest;
    for (size_t i = 0; i < lanes_.size(); ++i)
      if (lanes_[i].trouble.empty() && !lanes_[i].is_done() && lanes_[i].next_ms() &&
          (!latest || lanes_[i].next_ms() > lanes_[*latest].next_ms()))
        latest = i;
    // A partition may have a later match until its examined records reach back to this time.
    for (size_t i = 0; i < lanes_.size(); ++i)
      if (lanes_[i].trouble.empty() && !lanes_[i].is_done() && !lanes_[i].next_ms() &&
          (!latest || lanes_[i].frontier_ms > lanes_[*latest].next_ms()))
        open_window(i);
    if (round_began_) return Step{};
    if (!latest) return Step{Step::kBlocked};
    Lane& lane = lanes_[*latest];
    if (lane.matches.empty()) {
      const std::optional<size_t> before = std::exchange(favoured_, latest);
      if (before) trim(*before);
      open_window(*latest);
      return Step{};
    }
    lane.held_bytes -= client::held_bytes(lane.matches.back());
    Step found{Step::kFound, first_.partition_at(*latest), std::move(lane.matches.back())};
    lane.matches.pop_back();
    wanted_ = std::max<size_t>(wanted_ - 1, 1);
    return found;
  }

  Cursor cursor() const override {
    Cursor made = first_;
    for (size_t i = 0; i < lanes_.size(); ++i) made.offsets[i] = lanes_[i].position();
    return made;
  }
  bool is_at_end() const override { return std::ranges::all_of(lanes_, &Lane::is_done); }
  int64_t remaining() const override {
    int64_t sum = 0;
    for (const Lane& lane : lanes_)
      if (lane.trouble.empty())
        sum += std::max<int64_t>(lane.position().value - lane.start.value, 0);
    return sum;
  }
  std::map<int32_t, std::string> troubles() const override {
    std::map<int32_t, std::string> all;
    for (size_t i = 0; i < lanes_.size(); ++i)
      if (!lanes_[i].trouble.empty()) all[first_.partition_at(i)] = lanes_[i].trouble;
    return all;
  }
  void close(Task& task) override { reader_.close(task); }

 private:
  size_t index_of(int32_t partition) const {
    return static_cast<size_t>(partition - first_.partition_at(0));
  }

  void open_window(size_t index) {
    Lane& lane = lanes_[index];
    lane.window_end = lane.unread_end;
    lane.unread_end = std::max(lane.start, lane.unread_end - lane.width);
    lane.has_put_back = lane.has_read = false;
    reader_.seek(index, lane.unread_end, *lane.window_end);
    round_began_ = runtime_.now();
  }

  // The favoured partition keeps a match of any size, so that each of its windows yields a record.
  void trim(size_t index) {
    Lane& lane = lanes_[index];
    const bool is_favoured = index == favoured_;
    const size_t share = is_favoured ? kMatchesHeldMax : kMatchesHeldMax / lanes_.size();
    while (lane.matches.size() > wanted_ ||
           (lane.held_bytes > share && lane.matches.size() > (is_favoured ? 1 : 0)))
      lane.put_back_first();
  }

  Outcome<Step> read_windows(Task& task) {
    if (!reader_.next() && !reader_.has_more_at_once()) return end_round();
    if (runtime_.now() >= *round_began_ + kRoundTimeMax && !reader_.next()) return end_round();
    if (!reader_.next()) TRY(reader_.fetch(task, runtime_.now() + kLeaderTime));
    for (const TopicReader::Lost& lost : reader_.take_lost())
      lanes_[index_of(lost.partition)].start = lost.end;
    while (const auto next = reader_.next()) {
      const size_t index = index_of(next->partition);
      Lane& lane = lanes_[index];
      if (!std::exchange(lane.has_read, true)) lane.frontier_ms = next->record.timestamp_ms;
      const bool is_match = TRY(filter_.matches(task, next->partition, next->record));
      client::ConsumedRecord record = reader_.take();
      if (is_match) {
        lane.held_bytes += client::held_bytes(record);
        lane.matches.push_back(std::move(record));
        trim(index);
      }
      if (filter_.yield_if_due(task)) break;
    }
    return Step{};
  }

  Step end_round() {
    const Duration took = runtime_.now() - *std::exchange(round_began_, std::nullopt);
    const bool is_cut_short = reader_.has_more_at_once();
    const Cursor reached = reader_.cursor();
    std::map<int32_t, std::string> failed = reader_.troubles();
    for (size_t i = 0; i < lanes_.size(); ++i) {
      Lane& lane = lanes_[i];
      if (!lane.window_end) continue;
      const Offset end = *std::exchange(lane.window_end, std::nullopt);
      reader_.seek(i, Offset(0), Offset(0));
      if (reached.offsets[i] < end) {
        std::string& why = failed[first_.partition_at(i)];
        if (why.empty() && !is_cut_short) why = "the leader has not sent the last records";
        lane = {.start = lane.start,
                .unread_end = end,
                .width = std::max<int64_t>(lane.width / 8, 1),
                .trouble = std::move(why)};
      } else if (lane.has_put_back) {
        lane.width = std::max<int64_t>(end.value - lane.unread_end.value, 1);
      } else if (took < kQuickRoundTime || lane.width < kFirstWindowMax) {
        lane.width = std::min(lane.width * 4, kWindowMax);
      }
    }
    return {};
  }

  Runtime& runtime_;
  RecordFilter& filter_;
  const Cursor first_;
  size_t wanted_;  ///< No partition needs to hold more matches.
  std::vector<Lane> lanes_;
  std::optional<size_t> favoured_;
  std::optional<Instant> round_began_;
  TopicReader reader_;
};

}  // namespace

std::unique_ptr<Scan> scan_backward(client::Cluster& cluster, RecordFilter& filter,
                                    const ScanStart& start, const Extents& extents, int64_t limit) {
  return std::make_unique<BackwardScan>(cluster, filter, start, extents, limit);
}

}  // namespace taffrail::gateway
