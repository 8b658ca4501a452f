#include <algorithm>
#include <deque>

#include "client/fetch_query.h"
#include "query/topic_source.h"
#include "record/record_stream.h"

namespace taffrail::query {
namespace {

/// The partitions that have a fetch on its way.
constexpr size_t kPartitionsAhead = 6;
constexpr Duration kAheadConnectTime = 1_s;
constexpr size_t kScanFetchMax = 1_MiB;
constexpr size_t kScanFetchMin = 16_KiB;
/// The least guess at the size of a record, for a fetch of a few offsets.
constexpr int64_t kGuessedRecordBytes = 4_KiB;
constexpr size_t kHeldPerFetchedByte = 8;

class TopicScan final : public Feed {
 public:
  TopicScan(TopicSource& source, const Narrowing& narrowing)
      : source_(source),
        narrowing_(narrowing),
        charge_(source.guard()),
        fetch_size_max_(std::clamp<size_t>(source.guard().limits().memory_max / 128, kScanFetchMin,
                                           kScanFetchMax)),
        fetch_size_(fetch_size_max_) {}

  Result<Chunk> next(Task& task) override {
    if (!std::exchange(has_begun_, true)) stretches_ = TRY(source_.stretches(task, narrowing_));
    records_ = {};
    for (fetch_ahead(task); !ahead_.empty();) {
      Reading& reading = ahead_.front();
      const int32_t partition = reading.left.partition;
      TRY(read_with_retries(task, reading));
      if (!skip_unwanted(reading.left)) ahead_.pop_front();
      fetch_ahead(task);
      if (!records_.empty()) return Chunk{partition, records_};
    }
    return Chunk();
  }

 private:
  struct Reading {
    TopicSource::Stretch left;
    std::optional<client::FetchQuery> query = {};
    std::shared_ptr<client::KafkaConnection> connection = nullptr;
    std::shared_ptr<client::PendingAnswer> pending = nullptr;
  };

  // False if no wanted offset is left.
  bool skip_unwanted(TopicSource::Stretch& left) const {
    const auto next = narrowing_.offsets.next_from(left.begin.value);
    if (next) left.begin = Offset(next->begin);
    return next && left.begin < left.end;
  }

  // A fetch that cannot be sent now is tried again in its turn, which reports the error.
  void fetch_ahead(Task& task) {
    const Instant deadline =
        std::min(source_.broker_deadline(), source_.guard().runtime().now() + kAheadConnectTime);
    while (ahead_.size() < kPartitionsAhead && begun_count_ < stretches_.size()) {
      Reading reading{stretches_[begun_count_++]};
      if (!skip_unwanted(reading.left)) continue;
      ahead_.push_back(reading);
      if (ahead_.size() > 1) (void)send(task, ahead_.back(), deadline);
    }
    if (!ahead_.empty() && !ahead_.front().pending) (void)send(task, ahead_.front(), deadline);
    // The connections' fibers write the requests.
    give_way(task);
  }

  Result<> send(Task& task, Reading& reading, Instant deadline) {
    const TopicSource::Stretch& left = reading.left;
    const client::LeaderView leader = TRY(source_.leader_of(left.partition));
    const int64_t offsets =
        std::min(narrowing_.offsets.next_from(left.begin.value)->end, left.end.value) -
        left.begin.value;
    const auto guess = static_cast<size_t>(std::min<int64_t>(offsets, 1024) * record_bytes_);
    const ByteCount max = std::clamp(guess, kScanFetchMin, fetch_size_);
    client::FetchQuery& query =
        reading.query.emplace(client::FetchOptions{.max = max, .committed_only = true});
    query.add({{source_.name(), left.partition}, source_.id(), leader.epoch, left.begin, max});
    reading.connection = TRY(source_.connect(task, leader.broker, deadline));
    reading.pending = TRY(reading.connection->submit(
        query.request(), TRY(reading.connection->version_of(protocol::ApiKey::kFetch))));
    return {};
  }

  Result<> read_with_retries(Task& task, Reading& reading) {
    Instant deadline = source_.broker_deadline();
    for (;;) {
      const Result<> done = read(task, reading, deadline);
      if (done || source_.guard().failure()) return done;
      // A broker that enforces a quota is not in trouble.
      if (done.error().code == Errc::kBusy && done.error().cause != Cause::kMemoryLimit)
        deadline = source_.broker_deadline();
      if (done.error().code == Errc::kOutOfRange)
        TRY(source_.check_not_deleted(task, {&reading.left, 1}));
      TRY(source_.recover(task, reading.left.partition, done.error(), deadline));
    }
  }

  Result<> read(Task& task, Reading& reading, Instant deadline) {
    if (!reading.pending) TRY(send(task, reading, deadline));
    const auto pending = std::exchange(reading.pending, nullptr);
    TRY(source_.await(task, *reading.connection, *pending, deadline));
    const auto response =
        TRY(reading.connection->receive<protocol::FetchResponse>(task, *pending, deadline));
    const client::Page page = TRY(client::in_range(reading.query->pages(response).front(),
                                                   {source_.name(), reading.left.partition}));
    if (page.state == client::Page::State::kThrottled) {
      Runtime& runtime = source_.guard().runtime();
      const Instant until = runtime.now() + Duration::from_ms(response.throttle_time_ms);
      TRY(runtime.sleep_until(task, std::min(until, source_.guard().deadline())));
      return client::throttled_error();
    }
    const UnfinishedStreams::Pausing pausing(scratch_.unfinished(), [&task] { give_way(task); });
    return take(page, reading.left);
  }

  Result<> take(const client::Page& page, TopicSource::Stretch& left) {
    const size_t held_max = fetch_size_max_ * kHeldPerFetchedByte;
    client::Fetched fetched =
        TRY(client::read_fetched(page.batches, left.begin, page.aborted, &scratch_, held_max,
                                 client::kNoEnd, source_.cluster().memory()));
    if (fetched.next <= left.begin) return fail(Errc::kUnavailable, "its leader sends no records");
    record_bytes_ = std::max(kGuessedRecordBytes, static_cast<int64_t>(page.batches.size()) /
                                                      (fetched.next - left.begin));
    size_t held = 0;
    for (const client::ConsumedRecord& record : fetched.records) held += client::held_bytes(record);
    // The rest of a response that did not fit is fetched again.
    if (held >= held_max) fetch_size_ = std::max(fetch_size_ / 2, kScanFetchMin);
    if (!charge_.set(held + ahead_.size() * std::max(fetch_size_, page.batches.size())))
      return std::unexpected(*source_.guard().failure());
    std::erase_if(fetched.records, [&](const client::ConsumedRecord& record) {
      return record.offset >= left.end || !narrowing_.offsets.contains(record.offset.value);
    });
    records_ = std::move(fetched.records);
    left.begin = fetched.next;
    return {};
  }

  TopicSource& source_;
  const Narrowing narrowing_;
  Charge charge_;
  const size_t fetch_size_max_;
  size_t fetch_size_;
  int64_t record_bytes_ = kGuessedRecordBytes;
  bool has_begun_ = false;
  std::vector<TopicSource::Stretch> stretches_;
  size_t begun_count_ = 0;
  std::deque<Reading> ahead_;
  std::vector<client::ConsumedRecord> records_;
  CodecScratch scratch_;
};

}  // namespace

std::unique_ptr<Feed> make_topic_scan(TopicSource& source, const Narrowing& narrowing) {
  return std::make_unique<TopicScan>(source, narrowing);
}

}  // namespace taffrail::query
