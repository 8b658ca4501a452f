#include "gateway/records/topic_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "base/plant.h"
#include "client/fetched.h"
#include "gateway/records/brokers.h"
#include "protocol/fetch.h"

namespace taffrail::gateway {
namespace {

constexpr int32_t kFetchSizeMax = 1_MiB;
constexpr int32_t kPartitionShareMin = 64_KiB;
/// For the decompressed records of one response.
constexpr size_t kFetchedHeldMax = 2_MiB;
constexpr Duration kFollowWait = 1_s;
constexpr Duration kBrokerTime = 5_s;
constexpr Duration kTopicRefreshInterval = 5_s;
constexpr Duration kRetryPause = 200_ms;

const NoteKind kNoteLost("gateway.lost");

bool ends_reading(const Refusal& refusal) { return refusal.status() < 500; }

}  // namespace

/// A fetch from one broker.
struct TopicReader::Exchange {
  BrokerId broker;
  std::vector<size_t> indexes;
  protocol::FetchRequest request;
  Result<protocol::FetchResponse> response = protocol::FetchResponse();
};

TopicReader::TopicReader(client::Cluster& cluster, std::string topic, Cursor cursor,
                         bool committed_only, bool follows)
    : cluster_(cluster),
      runtime_(cluster.runtime()),
      topic_(std::move(topic)),
      cursor_(std::move(cursor)),
      committed_only_(committed_only),
      follows_(follows),
      places_(cursor_.offsets.size()) {
  for (size_t i = 0; i < places_.size(); ++i)
    places_[(cursor_.first + i) % places_.size()].served_at = ++turn_;
}

TopicReader::~TopicReader() = default;

void TopicReader::close(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

Outcome<> TopicReader::adopt(const client::TopicView& topic) {
  if (PLANT("H31 a cursor continues in a topic that was created again")) cursor_.topic = topic.id;
  if (topic.id != cursor_.topic)
    return refuse(410,
                  fmt::format("the cursor belongs to another topic, or topic {} was deleted and "
                              "created again; read with from=start",
                              topic_));
  refresh_at_ = runtime_.now() + kTopicRefreshInterval;
  if (cursor_.only) return {};
  if (topic.partitions.size() > kCursorPartitionsMax)
    return refuse(422, fmt::format("topic {} has more than {} partitions; read one at a time, with "
                                   "the parameter partition",
                                   topic_, kCursorPartitionsMax));
  while (places_.size() < topic.partitions.size()) {
    cursor_.offsets.emplace_back(0);
    places_.emplace_back().served_at = ++turn_;
  }
  return {};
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
    if (places_[i].trouble.empty() &&
        (places_[i].end == kNoOffset || cursor_.offsets[i] < places_[i].end))
      return true;
  return false;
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

void TopicReader::take() {
  Piece piece = std::move(pieces_.front());
  pieces_.pop_front();
  places_[piece.index].served_at = ++turn_;
  const Offset taken = piece.records[piece.taken++].offset;
  const bool is_last = piece.taken == piece.records.size();
  cursor_.offsets[piece.index] = is_last ? piece.next : taken + 1;
  if (!is_last) pieces_.push_back(std::move(piece));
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
  if (topic) return adopt(*topic);
  if (ends_reading(topic.error())) return std::unexpected(topic.error());
  refresh_at_ = runtime_.now() + kRetryPause;
  return {};
}

void TopicReader::send_fetches() {
  const client::TopicView* topic = cluster_.find_topic(topic_);
  std::map<BrokerId, std::shared_ptr<Exchange>> exchanges;
  for (const size_t index : in_turn()) {
    if (places_[index].fetching || places_[index].resume_at > runtime_.now()) continue;
    const int32_t partition = cursor_.partition_at(index);
    const client::PartitionView* view = topic == nullptr ? nullptr : topic->find(partition);
    if (view == nullptr || view->leader == kNoBroker) {
      postpone(index, view == nullptr ? "the brokers do not know the partition"
                                      : "the partition has no leader");
      continue;
    }
    if (asked_.contains(view->leader)) continue;
    auto& exchange = exchanges[view->leader];
    if (!exchange) {
      exchange = std::make_shared<Exchange>();
      exchange->broker = view->leader;
      exchange->request.topics.push_back({topic_, cursor_.topic, {}, {}});
    }
    auto& part = exchange->request.topics[0].partitions.emplace_back();
    part.partition = partition;
    part.current_leader_epoch = view->leader_epoch;
    part.fetch_offset = cursor_.offsets[index];
    exchange->indexes.push_back(index);
    places_[index].fetching = true;
  }
  for (const auto& [broker, exchange] : exchanges) send_fetch(exchange);
}

void TopicReader::send_fetch(const std::shared_ptr<Exchange>& exchange) {
  protocol::FetchRequest& request = exchange->request;
  request.max_wait_ms = follows_ ? static_cast<int32_t>(kFollowWait.ms()) : 0;
  request.min_bytes = 1;
  request.max_bytes = kFetchSizeMax;
  if (committed_only_) request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  // Only the partitions that are behind need a share, but the others may have new records.
  int32_t behind = 0;
  for (const size_t index : exchange->indexes)
    if (places_[index].end != cursor_.offsets[index]) ++behind;
  for (auto& part : request.topics[0].partitions)
    part.partition_max_bytes = std::max(kFetchSizeMax / std::max(behind, 1), kPartitionShareMin);
  asked_.insert(exchange->broker);
  runtime_.spawn(scope_, "gateway/fetch", [this, exchange](Task& task) {
    const Instant deadline = runtime_.now() + kFollowWait + kBrokerTime;
    const auto connection = cluster_.connect(task, exchange->broker, deadline);
    if (connection)
      exchange->response = (*connection)->call(task, exchange->request, deadline);
    else
      exchange->response = std::unexpected(connection.error());
    answered_.push_back(exchange);
    answer_.notify_all();
  });
}

Outcome<> TopicReader::absorb(const Exchange& exchange, std::vector<size_t>& out_of_range) {
  asked_.erase(exchange.broker);
  std::map<int32_t, const protocol::FetchResponse::Partition*> parts;
  size_t with_records = 0;
  Error missing = client::mismatched_response("Fetch").error();
  if (!exchange.response)
    missing = exchange.response.error();
  else if (exchange.response->error_code != protocol::ErrorCode::kNone)
    missing = client::kafka_error(exchange.response->error_code, "Fetch");
  else if (exchange.response->responses.empty() && exchange.response->throttle_time_ms > 0)
    missing = {Errc::kBusy, "the caller has exceeded its quota"};
  else if (exchange.response->responses.size() == 1)
    for (const auto& part : exchange.response->responses[0].partitions) {
      parts[part.partition_index] = &part;
      if (part.records.size_bytes() > 0) ++with_records;
    }
  size_t held = 0;
  for (const size_t index : exchange.indexes) {
    Place& place = places_[index];
    place.fetching = false;
    const auto* part = parts[cursor_.partition_at(index)];
    if (part != nullptr && part->error_code == protocol::ErrorCode::kOffsetOutOfRange) {
      out_of_range.push_back(index);
      continue;
    }
    if (part == nullptr || part->error_code != protocol::ErrorCode::kNone) {
      const Error why =
          part == nullptr ? missing : client::kafka_error(part->error_code, "topic " + topic_);
      if (why.code == Errc::kRefused) return std::unexpected(refusal_of(why));
      postpone(index, why.text());
      continue;
    }
    place.trouble.clear();
    place.end = committed_only_ ? part->last_stable_offset : part->high_watermark;
    if (held >= kFetchedHeldMax) continue;
    std::vector<client::AbortedRange> aborted;
    if (committed_only_ && part->aborted_transactions)
      for (const auto& each : *part->aborted_transactions)
        aborted.push_back({each.producer_id, each.first_offset});
    Offset& offset = cursor_.offsets[index];
    auto fetched = client::read_fetched(part->records.flat(), offset, aborted, nullptr,
                                        kFetchedHeldMax / std::max<size_t>(with_records, 1));
    if (!fetched) {
      postpone(index, fetched.error().text());
    } else if (!fetched->records.empty()) {
      for (const auto& record : fetched->records) held += client::held_bytes(record);
      pieces_.push_back({index, std::move(fetched->records), 0, fetched->next});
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
    if (PLANT("H32 a cursor passes deleted records in silence")) continue;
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

Outcome<> TopicReader::fetch(Task& task, Instant deadline) {
  pieces_.clear();
  for (;;) {
    if (runtime_.now() >= refresh_at_) TRY(refresh(task));
    send_fetches();
    if (follows_ ? !answered_.empty() : answered_.size() == asked_.size()) break;
    if (runtime_.now() >= deadline) break;
    (void)answer_.wait(task, follows_ ? std::min(deadline, refresh_at_) : deadline);
    if (task.cancelled()) return refuse(50003, "the gateway is stopping");
  }
  std::vector<size_t> out_of_range;
  for (const auto& exchange : std::exchange(answered_, {})) TRY(absorb(*exchange, out_of_range));
  for (size_t i = 0; !follows_ && i < places_.size(); ++i)
    if (places_[i].fetching) postpone(i, "the leader has not responded");
  std::ranges::sort(pieces_, {},
                    [this](const Piece& piece) { return places_[piece.index].served_at; });
  if (out_of_range.empty()) return {};
  return skip_deleted(task, out_of_range);
}

}  // namespace taffrail::gateway
