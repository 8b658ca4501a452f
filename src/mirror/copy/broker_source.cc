#include "mirror/copy/broker_source.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "client/config_query.h"
#include "client/consumer/fetch_session.h"
#include "mirror/copy/source.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::mirror {
namespace {

constexpr int16_t kFetchTagsFrom = 12;
constexpr int16_t kFetchByIdFrom = client::kLastFetchByName + 1;

bool fetched_has_gap(const FetchedRecords& fetched) {
  ByteView rest = fetched.records.view();
  for (Offset next = fetched.from; const auto batch = BatchView::of(rest);) {
    if (shows_gap(*batch, next)) return true;
    next = batch->next_offset();
    rest = rest.subspan(batch->size_bytes());
  }
  return false;
}

/// `with_gaps` has indexes of `all`, by topic. Each of them gets the config or an error.
Result<> add_delete_retentions(Task& task, client::KafkaConnection& connection,
                               const std::map<std::string, std::vector<size_t>>& with_gaps,
                               std::vector<FetchedRecords>& all) {
  const std::string key = "delete.retention.ms";
  client::ConfigQuery query(protocol::ConfigResourceType::kTopic, std::vector{key});
  for (const auto& [topic, indexes] : with_gaps) query.add(topic);
  const auto described =
      query.configs(TRY(connection.call(task, query.request(), Instant::never())));
  auto configs = described.begin();
  for (const auto& [topic, indexes] : with_gaps) {
    const std::string text = *configs ? client::value_in(**configs, key).value_or("") : "";
    ++configs;
    for (const size_t index : indexes) {
      all[index].delete_retention_ms = parse_java_number(trimmed(text));
      if (!all[index].delete_retention_ms)
        all[index].error =
            Error{Errc::kUnavailable, "the source did not describe the topic's configs"};
    }
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<BrokerSource>> BrokerSource::open(Task& task, Runtime& runtime,
                                                         const Endpoint& at,
                                                         const client::ConnectionOptions& options,
                                                         const SourceIdentity& pinned) {
  const auto connection =
      TRY(client::KafkaConnection::dial(task, runtime, at, options, runtime.now() + 5_s));
  const Result<SourceIdentity> found = identify(task, *connection, runtime.now() + 5_s);
  const Result<> same =
      found ? check_same_source(pinned, *found) : fail(Errc::kUnavailable, found.error());
  if (!same) {
    connection->close(task);
    return std::unexpected(same.error());
  }
  auto source = std::make_unique<BrokerSource>(runtime, connection);
  source->by_id_ = connection->version_of(protocol::ApiKey::kFetch, kFetchByIdFrom).value_or(0) ==
                   kFetchByIdFrom;
  source->is_kafka_ = !found->is_taffrail;
  return source;
}

Result<protocol::MetadataResponse> BrokerSource::describe(Task& task,
                                                          const std::set<std::string>& topics) {
  protocol::MetadataRequest request;
  request.allow_auto_topic_creation = false;
  request.topics.emplace();
  for (const std::string& name : topics) request.topics->emplace_back().name = name;
  const Instant began = runtime_.now();
  auto response = TRY(connection_->call(task, request, began + 10_s, /*version_max=*/12));
  round_trip_ = std::min(round_trip_, runtime_.now() - began);
  return response;
}

Result<std::map<std::string, TopicId>> BrokerSource::read_ids(Task& task,
                                                              const std::set<std::string>& topics) {
  std::map<std::string, TopicId> ids;
  if (topics.empty()) return ids;
  const auto response = TRY(describe(task, topics));
  for (const auto& topic : response.topics) ids[topic.name.value_or("")] = topic.topic_id;
  return ids;
}

Result<> BrokerSource::check_id(const std::map<std::string, TopicId>& ids, const ReadPosition& at) {
  const auto found = ids.find(at.topic);
  if (found != ids.end() && found->second == at.id) return {};
  return fail(Errc::kNotFound, "the source's leader does not know the topic by its id");
}

Result<protocol::FetchResponse> BrokerSource::send(Task& task, client::FetchQuery query) {
  auto& request = query.request();
  // I-D14: a copy is never truncated, so it must not get a record that the source may lose.
  if (connection_->version_of(protocol::ApiKey::kFetch).value_or(0) >= kFetchTagsFrom)
    request.unknown_tags.add(protocol::kSyncedOnlyTag, "");
  for (const auto& topic : request.topics) names_[topic.topic_id] = topic.topic;
  if (runtime_.now() < throttled_until_) TRY(runtime_.sleep_until(task, throttled_until_));
  const Instant began = runtime_.now();
  auto response = TRY(connection_->call(task, request, Instant::never(),
                                        by_id_ ? kFetchByIdFrom : client::kLastFetchByName));
  round_trip_ = std::min(round_trip_, runtime_.now() - began);
  throttled_until_ = runtime_.now() + std::min(Duration::from_ms(response.throttle_time_ms), 30_s);
  for (auto& topic : response.responses)
    if (by_id_ && names_.contains(topic.topic_id)) topic.topic = names_[topic.topic_id];
  return response;
}

bool BrokerSource::seek(const ReadPosition& at) {
  const auto [member, is_new] = members_.try_emplace(place_of(at), at);
  if (member->second.key != at.key) return false;
  if (is_new || member->second.offset != at.offset) changed_.insert(member->first);
  member->second.offset = at.offset;
  if (const auto old = forgotten_.extract(member->first); old && old.mapped() != at.id)
    session_epoch_ = 0;
  return true;
}

void BrokerSource::forget(const ReadPosition& at) {
  const auto member = members_.find(place_of(at));
  if (member == members_.end() || member->second.key != at.key) return;
  forgotten_[member->first] = at.id;
  changed_.erase(member->first);
  unread_.erase(member->first);
  members_.erase(member);
}

client::FetchQuery BrokerSource::next_query(const client::FetchOptions& options) {
  client::FetchQuery query(options);
  auto& request = query.request();
  request.session_id = session_id_;
  request.session_epoch = session_epoch_;
  if (session_epoch_ == 0) {
    auto member = members_.upper_bound(served_);
    for (size_t i = 0; i < members_.size(); ++i, ++member) {
      if (member == members_.end()) member = members_.begin();
      query.add(position_of(member->second, kPartitionFetchMax));
    }
  } else {
    for (const Place& place : changed_)
      query.add(position_of(members_.at(place), kPartitionFetchMax));
    for (const auto& [place, id] : forgotten_)
      request.forgotten_topics_data.push_back({place.first, id, {place.second}, {}});
  }
  changed_.clear();
  forgotten_.clear();
  return query;
}

Result<std::vector<FetchedRecords>> BrokerSource::fetch(Task& task, ByteCount max, Duration wait) {
  const auto response = TRY(send(task, next_query({.max = max, .wait = wait, .min_bytes = 1})));
  if (response.error_code != protocol::ErrorCode::kNone && std::exchange(session_epoch_, 0) != 0)
    return fetch(task, max, wait);
  TRY(client::check_code(response.error_code, "Fetch"));
  session_id_ = response.session_id;
  session_epoch_ = session_id_ == 0 ? 0 : client::FetchSession::epoch_after(session_epoch_);

  // A name may have passed to another topic, whose epochs begin anew.
  std::set<std::string> by_name;
  if (!by_id_)
    for (const auto& topic : response.responses) by_name.insert(topic.topic);
  const auto ids = TRY(read_ids(task, by_name));

  std::vector<FetchedRecords> all;
  std::map<std::string, std::vector<size_t>> with_gaps;
  std::map<size_t, ReadPosition> to_check;
  for (const auto& topic : response.responses)
    for (const auto& part : topic.partitions) {
      const auto member = members_.find({topic.topic, part.partition_index});
      if (member == members_.end()) continue;
      const ReadPosition& at = member->second;
      if (by_id_ && topic.topic_id != at.id) continue;
      const Result<client::Page> read =
          client::in_range(client::page_of(response, part, at.topic, at.offset, false),
                           {at.topic, at.key.partition});
      const client::Page page = read.value_or(client::Page{});
      all.push_back({at.key,
                     at.offset,
                     {},
                     page.batches,
                     page.start,
                     page.end,
                     is_kafka_ ? kNoOffset : page.stable});
      Result<> valid = read ? Result<>() : std::unexpected(read.error());
      if (valid && !by_id_) valid = check_id(ids, at);
      if (!valid) all.back().error = valid.error();
      if (BatchView::of(all.back().records)) served_ = member->first;
      if (valid && fetched_has_gap(all.back())) to_check[all.size() - 1] = at;
      if (!is_kafka_) continue;
      Unread& unread = unread_[member->first];
      if (!valid || !page.batches.empty() || unread.end != page.end)
        unread = {page.start, page.end, runtime_.now()};
    }
  for (const auto& [index, at] : to_check) {
    if (const Result<> sure = check_last_gap(task, at, all[index]); !sure)
      all[index].error = sure.error();
    with_gaps[at.topic].push_back(index);
  }
  if (const auto topic = fill_empty_tail(task, all)) with_gaps[*topic].push_back(all.size() - 1);
  if (!with_gaps.empty()) TRY(add_delete_retentions(task, *connection_, with_gaps, all));
  return all;
}

// A small response is still in the processor's cache when it is appended. But each fetch takes a
// round trip, and the source looks at every member.
ByteCount BrokerSource::efficient_size() const {
  const auto at_500_mb_per_second = static_cast<ByteCount>(round_trip_.ns / 2);
  return std::max({1_MiB, at_500_mb_per_second, members_.size() * 16_KiB});
}

}  // namespace taffrail::mirror
