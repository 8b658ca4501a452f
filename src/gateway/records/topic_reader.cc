#include "gateway/records/topic_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "client/fetch_query.h"
#include "gateway/records/brokers.h"
#include "record/record_stream.h"

namespace taffrail::gateway {
namespace {

constexpr ByteCount kFetchSizeMax = 1_MiB;
constexpr ByteCount kPartitionShareMin = 64_KiB;
/// For the decompressed records of one response.
constexpr size_t kFetchedHeldMax = 2_MiB;
constexpr Duration kFollowWait = 1_s;
constexpr Duration kBrokerTime = 5_s;
constexpr Duration kTopicRefreshInterval = 5_s;
constexpr Duration kRetryPause = 200_ms;

const NoteKind kNoteLost("gateway.lost");

// The processor continues by itself after the first lines.
void prefetch(const void* memory, size_t size) {
  for (size_t at = 0; at < std::min<size_t>(size, 256); at += 64)
    __builtin_prefetch(static_cast<const char*>(memory) + at);
}

bool ends_reading(const Refusal& refusal) { return refusal.status() < 500; }

}  // namespace

/// A fetch from one broker.
struct TopicReader::Exchange {
  BrokerId broker;
  std::vector<size_t> indexes;
  std::vector<client::FetchPosition> positions;  ///< For each of `indexes`.
  client::FetchQuery query{{}};
  Result<protocol::FetchResponse> response = protocol::FetchResponse();
  std::shared_ptr<client::PendingAnswer> pending;  ///< It keeps the response's memory charged.

  Result<protocol::FetchResponse> ask(Task& task, client::Cluster& cluster, Instant deadline) {
    const auto connection = TRY(cluster.connect(task, broker, deadline));
    pending = TRY(
        connection->submit(query.request(), TRY(connection->version_of(protocol::ApiKey::kFetch))));
    return connection->receive<protocol::FetchResponse>(task, *pending, deadline);
  }
};

Outcome<> check_cursor(const Cursor& cursor, const client::TopicView& topic) {
  if (topic.id != cursor.topic)
    return refuse(410,
                  fmt::format("the cursor belongs to another topic, or topic {} was deleted and "
                              "created again; read with from=start",
                              topic.name));
  if (!cursor.only && topic.partitions.size() > kCursorPartitionsMax)
    return refuse(422,
                  fmt::format("topic {} has more than {} partitions; read some at a time, with "
                              "the parameters partition and partition_count",
                              topic.name, kCursorPartitionsMax));
  return {};
}

TopicReader::TopicReader(client::Cluster& cluster, const client::TopicView& topic, Cursor cursor,
                         bool committed_only, bool follows)
    : cluster_(cluster),
      runtime_(cluster.runtime()),
      topic_(topic.name),
      cursor_(std::move(cursor)),
      committed_only_(committed_only),
      follows_(follows),
      places_(cursor_.offsets.size()) {
  for (size_t i = 0; i < places_.size(); ++i)
    places_[(cursor_.first + i) % places_.size()].served_at = ++turn_;
  adopt(topic);
}

TopicReader::~TopicReader() = default;

void TopicReader::close(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

void TopicReader::adopt(const client::TopicView& topic) {
  cursor_.topic = topic.id;
  refresh_at_ = runtime_.now() + kTopicRefreshInterval;
  if (cursor_.only) return;
  while (places_.size() < topic.partitions.size()) {
    cursor_.offsets.emplace_back(0);
    places_.emplace_back().served_at = ++turn_;
  }
}

void TopicReader::seek(size_t index, Offset from, Offset until) {
  cursor_.offsets[index] = from;
  places_[index].until = until;
  places_[index].end = kNoOffset;
  places_[index].trouble.clear();
}

std::vector<size_t> TopicReader::in_turn() const {
  std::vector<size_t> order(places_.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [this](size_t index) { return places_[index].served_at; });
  return order;
}

Cursor TopicReader::cursor() const {
  Cursor made = cursor_;
  const auto longest = std::ranges::min_element(places_, {}, &Place::served_at);
  made.first = static_cast<uint32_t>(longest - places_.begin());
  return made;
}

bool TopicReader::is_at_end() const {
  return !has_more_at_once() &&
         std::ranges::all_of(places_, [](const Place& place) { return place.trouble.empty(); });
}

bool TopicReader::has_more_at_once() const {
  for (size_t i = 0; i < places_.size(); ++i)
    if (places_[i].trouble.empty() && cursor_.offsets[i] < places_[i].until &&
        (places_[i].end == kNoOffset || cursor_.offsets[i] < places_[i].end))
      return true;
  return false;
}

int64_t TopicReader::remaining() const {
  int64_t sum = 0;
  for (size_t i = 0; i < places_.size(); ++i)
    sum += std::max<int64_t>(places_[i].end.value - cursor_.offsets[i].value, 0);
  return sum;
}

std::map<int32_t, std::string> TopicReader::troubles() const {
  std::map<int32_t, std::string> all;
  for (size_t i = 0; i < places_.size(); ++i)
    if (!places_[i].trouble.empty()) all[cursor_.partition_at(i)] = places_[i].trouble;
  return all;
}

std::optional<TopicReader::Next> TopicReader::next() const {
  if (pieces_.empty()) return std::nullopt;
  const Piece& piece = pieces_.front();
  return Next{cursor_.partition_at(piece.index), piece.records[piece.taken]};
}

client::ConsumedRecord TopicReader::take() {
  Piece piece = std::move(pieces_.front());
  pieces_.pop_front();
  places_[piece.index].served_at = ++turn_;
  client::ConsumedRecord taken = std::move(piece.records[piece.taken++]);
  const bool is_last = piece.taken == piece.records.size();
  cursor_.offsets[piece.index] = is_last ? piece.next : taken.offset + 1;
  if (is_last) return taken;
  // A response is larger than the processor's cache, and the partitions take turns.
  const client::ConsumedRecord& following = piece.records[piece.taken];
  if (following.value) prefetch(following.value->data(), following.value->size());
  if (piece.taken + 1 < piece.records.size()) prefetch(&following + 1, sizeof following);
  pieces_.push_back(std::move(piece));
  return taken;
}

void TopicReader::postpone(size_t index, std::string why) {
  Place& place = places_[index];
  place.trouble = std::move(why);
  place.served_at = ++turn_;
  place.resume_at = runtime_.now() + kRetryPause;
  refresh_at_ = std::min(refresh_at_, place.resume_at);
}

Outcome<> TopicReader::refresh(Task& task) {
  const auto topic = current_topic(task, cluster_, topic_, runtime_.now() + kBrokerTime);
  if (topic) {
    TRY(check_cursor(cursor_, *topic));
    adopt(*topic);
    return {};
  }
  if (ends_reading(topic.error())) return std::unexpected(topic.error());
  refresh_at_ = runtime_.now() + kRetryPause;
  return {};
}

void TopicReader::send_fetches() {
  const client::TopicView* topic = cluster_.find_topic(topic_);
  std::map<BrokerId, std::shared_ptr<Exchange>> exchanges;
  for (const size_t index : in_turn()) {
    if (places_[index].fetching || places_[index].resume_at > runtime_.now()) continue;
    if (cursor_.offsets[index] >= places_[index].until) continue;
    const int32_t partition = cursor_.partition_at(index);
    const client::PartitionView* view = topic == nullptr ? nullptr : topic->find(partition);
    if (view == nullptr || view->leader == kNoBroker) {
      postpone(index, view == nullptr ? "the brokers do not know the partition"
                                      : "the partition has no leader");
      continue;
    }
    if (asked_.contains(view->leader)) {
      if (silent_.contains(view->leader)) postpone(index, "the leader has not responded");
      continue;
    }
    auto& exchange = exchanges[view->leader];
    if (!exchange) {
      exchange = std::make_shared<Exchange>();
      exchange->broker = view->leader;
    }
    exchange->positions.push_back(
        {{topic_, partition}, cursor_.topic, view->leader_epoch, cursor_.offsets[index]});
    exchange->indexes.push_back(index);
    places_[index].fetching = true;
  }
  for (const auto& [broker, exchange] : exchanges) send_fetch(exchange);
}

void TopicReader::send_fetch(const std::shared_ptr<Exchange>& exchange) {
  exchange->query = client::FetchQuery({.max = kFetchSizeMax,
                                        .wait = follows_ ? kFollowWait : Duration(),
                                        .min_bytes = 1,
                                        .committed_only = committed_only_});
  // Only the partitions that are behind need a share, but the others may have new records.
  size_t behind = 0;
  for (const size_t index : exchange->indexes)
    if (places_[index].end != cursor_.offsets[index]) ++behind;
  for (client::FetchPosition& position : exchange->positions) {
    position.max = std::max(kFetchSizeMax / std::max<size_t>(behind, 1), kPartitionShareMin);
    exchange->query.add(position);
  }
  asked_.insert(exchange->broker);
  runtime_.spawn(scope_, "gateway/fetch", [this, exchange](Task& task) {
    exchange->response = exchange->ask(task, cluster_, runtime_.now() + kFollowWait + kBrokerTime);
    answered_.push_back(exchange);
    answer_.notify_all();
  });
}

Outcome<> TopicReader::absorb(const Exchange& exchange, std::vector<size_t>& out_of_range) {
  asked_.erase(exchange.broker);
  if (exchange.response) silent_.erase(exchange.broker);
  using State = client::Page::State;
  const std::vector<Result<client::Page>> pages =
      exchange.response ? exchange.query.pages(*exchange.response)
                        : std::vector<Result<client::Page>>(
                              exchange.indexes.size(), std::unexpected(exchange.response.error()));
  const auto with_records = static_cast<size_t>(std::ranges::count_if(
      pages, [](const auto& page) { return page && page->state == State::kRecords; }));
  size_t held = 0;
  for (size_t i = 0; i < pages.size(); ++i) {
    const size_t index = exchange.indexes[i];
    Place& place = places_[index];
    place.fetching = false;
    Offset& offset = cursor_.offsets[index];
    // After seek(), a late response is about other offsets.
    if (exchange.positions[i].offset != offset || offset >= place.until) continue;
    const Result<client::Page>& page = pages[i];
    if (page && page->state == State::kOutOfRange) {
      out_of_range.push_back(index);
      continue;
    }
    if (!page || (page->state == State::kThrottled && with_records == 0)) {
      const Error why = page ? client::throttled_error().error() : page.error();
      if (why.code == Errc::kRefused) return std::unexpected(refusal_of(why));
      postpone(index, why.text());
      continue;
    }
    place.trouble.clear();
    place.end = committed_only_ ? page->stable : page->end;
    if (held >= kFetchedHeldMax) continue;
    auto fetched = client::read_fetched(page->batches, offset, page->aborted, &scratch_,
                                        kFetchedHeldMax / std::max<size_t>(with_records, 1),
                                        client::kNoEnd, cluster_.memory());
    if (!fetched) {
      postpone(index, fetched.error().text());
      // Each attempt decompresses the record again.
      if (fetched.error().code == Errc::kTooLarge) place.resume_at = runtime_.now() + kBrokerTime;
    } else if (!fetched->records.empty()) {
      for (const auto& record : fetched->records) held += client::held_bytes(record);
      keep(index, *std::move(fetched));
    } else if (fetched->next > offset || offset >= place.end) {
      offset = fetched->next;
      place.served_at = ++turn_;
    } else if (with_records == 0) {
      postpone(index, "the leader has sent no records");
    }
    // Otherwise the response was full, and the partition keeps its turn.
  }
  return {};
}

void TopicReader::keep(size_t index, client::Fetched fetched) {
  const Offset until = places_[index].until;
  std::erase_if(fetched.records, [until](const auto& record) { return record.offset >= until; });
  if (fetched.records.empty())
    cursor_.offsets[index] = until;
  else
    pieces_.push_back({index, std::move(fetched.records), 0, std::min(fetched.next, until)});
}

// Takes the partitions that stand at kUnknownEnd out of `indexes`.
Outcome<> TopicReader::place_unknown_ends(Task& task, std::vector<size_t>& indexes) {
  const auto is_unknown = [this](size_t index) { return cursor_.offsets[index] == kUnknownEnd; };
  std::vector<size_t> unknown;
  std::ranges::copy_if(indexes, std::back_inserter(unknown), is_unknown);
  std::erase_if(indexes, is_unknown);
  OffsetQuestion question{topic_, {}, kLatestOffset, committed_only_};
  for (const size_t index : unknown) question.partitions.push_back(cursor_.partition_at(index));
  const auto ends = find_offsets(task, cluster_, question, runtime_.now() + kBrokerTime);
  if (!ends && ends_reading(ends.error())) return std::unexpected(ends.error());
  for (const size_t index : unknown) {
    if (ends)
      seek(index, ends->at(cursor_.partition_at(index)), places_[index].until);
    else
      postpone(index, ends.error().message);
  }
  return {};
}

Outcome<> TopicReader::skip_deleted(Task& task, const std::vector<size_t>& indexes) {
  OffsetQuestion question{topic_, {}, kEarliestOffset};
  for (const size_t index : indexes) question.partitions.push_back(cursor_.partition_at(index));
  const auto starts = find_offsets(task, cluster_, question, runtime_.now() + kBrokerTime);
  if (!starts && ends_reading(starts.error())) return std::unexpected(starts.error());
  for (const size_t index : indexes) {
    if (!starts) {
      postpone(index, starts.error().message);
      continue;
    }
    const int32_t partition = cursor_.partition_at(index);
    const Lost lost{partition, cursor_.offsets[index], starts->at(partition)};
    if (lost.begin >= lost.end)
      return refuse(416, fmt::format("offset {} is beyond the end of partition {} of topic {}",
                                     lost.begin.value, partition, topic_));
    cursor_.offsets[index] = lost.end;
    places_[index].end = kNoOffset;
    places_[index].trouble.clear();
    lost_.push_back(lost);
    runtime_.note(kNoteLost, [&](Note& note) {
      const std::string name = fmt::format("{}-{}", topic_, partition);
      note.says("reports that the offsets {} to {} of {} were deleted before they were read",
                lost.begin.value, lost.end.value - 1, name)
          .about(subject::offsets(name, lost.begin.value, lost.end.value - 1));
    });
  }
  return {};
}

bool TopicReader::awaits_answers() const {
  if (follows_) return answered_.empty();
  return std::ranges::any_of(asked_, [this](BrokerId broker) {
    return !silent_.contains(broker) &&
           std::ranges::none_of(answered_, [broker](auto& each) { return each->broker == broker; });
  });
}

Outcome<> TopicReader::fetch(Task& task, Instant deadline) {
  pieces_.clear();
  for (;;) {
    if (runtime_.now() >= refresh_at_) TRY(refresh(task));
    send_fetches();
    if (!awaits_answers() || runtime_.now() >= deadline) break;
    (void)answer_.wait(task, follows_ ? std::min(deadline, refresh_at_) : deadline);
    if (task.cancelled()) return refuse(rest::kRetriable, "the gateway is stopping");
  }
  std::vector<size_t> out_of_range;
  const UnfinishedStreams::Pausing pausing(scratch_.unfinished(), [&task] { give_way(task); });
  for (const auto& exchange : std::exchange(answered_, {})) TRY(absorb(*exchange, out_of_range));
  if (!follows_) silent_.insert(asked_.begin(), asked_.end());
  for (size_t i = 0; !follows_ && i < places_.size(); ++i)
    if (places_[i].fetching) postpone(i, "the leader has not responded");
  std::ranges::sort(pieces_, {},
                    [this](const Piece& piece) { return places_[piece.index].served_at; });
  if (out_of_range.empty()) return {};
  TRY(place_unknown_ends(task, out_of_range));
  return skip_deleted(task, out_of_range);
}

}  // namespace taffrail::gateway
