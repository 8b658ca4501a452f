// The evidence that a source has no records at some offsets. A false gap would lose them (I-F2).
#include <fmt/core.h>

#include <algorithm>

#include "client/config_query.h"
#include "mirror/copy/broker_source.h"
#include "record/builder.h"

namespace taffrail::mirror {
namespace {

/// For a moment after an election, Kafka may return nothing below its high watermark.
constexpr Duration kEmptyTailTime = 10_s;
constexpr Duration kReloadTime = 3_s;

}  // namespace

Result<client::Page> BrokerSource::fetch_alone(Task& task, const ReadPosition& at, ByteCount max,
                                               bool is_stable) {
  using enum client::Page::State;
  client::FetchQuery query({.max = max, .committed_only = is_stable});
  query.add(position_of(at, max));
  for (int attempt = 0; attempt < 4; ++attempt) {
    const auto pages = query.pages(TRY(send(task, query)));
    client::Page page = TRY(client::in_range(pages.front(), {at.topic, at.key.partition}));
    if (page.state != kThrottled && page.state != kRedirected) return page;
  }
  return fail(is_stable ? Errc::kBusy : Errc::kUnavailable,
              "the source did not return its records");
}

Result<LogExcerpt> BrokerSource::read_stable(Task& task, const ReadPosition& at, ByteCount max) {
  const client::Page page = TRY(fetch_alone(task, at, max, /*is_stable=*/true));
  if (!by_id_) {
    const auto ids = TRY(read_ids(task, {at.topic}));
    TRY(check_id(ids, at));
  }
  LogExcerpt read{.start = page.start, .end = page.stable, .high_watermark = page.end};
  for (Slice rest = page.batches; const auto batch = BatchView::of(rest);) {
    read.batches.push_back(rest.sub(0, batch->size_bytes()));
    rest.remove_prefix(batch->size_bytes());
  }
  if (read.batches.empty() && at.offset < read.end && !has_empty_tail(task, at, read.end))
    return fail(Errc::kBusy, "the source did not return its records");
  for (const client::AbortedRange& one : page.aborted)
    read.aborted.push_back({one.producer, one.first});
  return read;
}

// No checksum covers a base offset. One that is too high shows only in the batch after it, or in
// the source's finding another batch at that offset.
Result<> BrokerSource::check_last_gap(Task& task, ReadPosition at, FetchedRecords& fetched) {
  std::optional<BatchView> last;
  size_t size = 0;
  while (const auto batch = BatchView::of(fetched.records.view().subspan(size))) {
    if (batch->next_offset() > fetched.end) break;
    if (last) at.offset = last->next_offset();
    last = batch;
    size += batch->size_bytes();
  }
  if (!last || last->base_offset() <= at.offset) return {};
  if (size > last->size_bytes()) {
    fetched.records = fetched.records.sub(0, size - last->size_bytes());
    return {};
  }
  at.offset = last->base_offset();
  Slice again;
  // A source that has to load the batch from its bucket again returns nothing at first.
  for (const Instant end = runtime_.now() + kReloadTime;;) {
    again = TRY(fetch_alone(task, at, size + sizeof(int64_t))).batches;
    if (!again.empty() || runtime_.now() >= end) break;
    TRY(runtime_.sleep_for(task, 100_ms));
  }
  const auto same = BatchView::of(again);
  if (same && same->base_offset() == at.offset && same->crc() == last->crc()) {
    ByteReader rest(again.view().subspan(same->size_bytes()));
    if (rest.left() < sizeof(int64_t) || Offset(rest.i64()) >= last->next_offset()) return {};
  }
  return fail(Errc::kCorrupt,
              fmt::format("the source does not confirm its batch at offset {}", at.offset.value));
}

// A slow read of a tiered topic may also return nothing, but Kafka tiers no compacted topic.
bool BrokerSource::has_empty_tail(Task& task, const ReadPosition& at, Offset end) {
  if (!is_kafka_) return false;
  const Result<client::Page> page = fetch_alone(task, at, 1);
  if (!page || page->state != client::Page::State::kEmpty || page->end != end) return false;
  const std::string key = "cleanup.policy";
  client::ConfigQuery query(protocol::ConfigResourceType::kTopic, std::vector{key});
  const auto response = connection_->call(task, query.add(at.topic).request(), Instant::never());
  const auto ids = read_ids(task, {at.topic});
  if (!response || !ids || !check_id(*ids, at)) return false;
  const Result<client::Configs> configs = query.only(*response);
  return configs && client::value_in(*configs, key).value_or("").contains("compact");
}

std::optional<std::string> BrokerSource::fill_empty_tail(Task& task,
                                                         std::vector<FetchedRecords>& all) {
  std::erase_if(unread_,
                [&](const auto& one) { return members_.at(one.first).offset >= one.second.end; });
  const auto oldest =
      std::ranges::min_element(unread_, {}, [](const auto& one) { return one.second.since; });
  if (oldest == unread_.end() || runtime_.now() - oldest->second.since < kEmptyTailTime)
    return std::nullopt;
  oldest->second.since = runtime_.now();
  const Unread unread = oldest->second;
  const ReadPosition at = members_.at(oldest->first);
  if (!has_empty_tail(task, at, unread.end)) return std::nullopt;
  BatchBuilder gap({.max_timestamp_ms = 0, .base_offset = unread.end - 1, .last_offset_delta = 0});
  all.push_back({at.key, at.offset, {}, gap.finish(), unread.start, unread.end});
  return at.topic;
}

}  // namespace taffrail::mirror
