#include "admin/first_record.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/fetch_query.h"

namespace taffrail::admin {
namespace {

// A broker returns only whole batches, so the size grows fourfold until the batch fits. The fifth
// size holds the largest batch that a topic accepts by default.
constexpr ByteCount kFirstProbeBytes = 4200;
constexpr ByteCount kProbeResponseBytes = 4 << 20;
constexpr size_t kProbeBytesPerBroker = 16 << 20;
constexpr int kProbeRounds = 12;
constexpr Duration kProbeTime = 2_s;

struct RecordProbe {
  client::TopicPartition at;
  LogRange log;
  Offset next;
  ByteCount size_bytes = kFirstProbeBytes;
  bool is_done = false;
  bool needs_own_fetch = false;  ///< Kafka has merged it with another probe of its partition.
  FirstRecord found = {.why_unknown = "The search for the first record reached its limits."};

  bool reads_committed() const { return next < log.stable; }
  void give_up(std::string why) {
    is_done = true;
    found.why_unknown = std::move(why);
  }
};

// A broker returns the first batch of a response whatever its size is. So if `gets_any_size` and
// there is no batch, compaction has left nothing to read.
void advance_probe(RecordProbe& probe, const Result<client::Page>& page, bool gets_any_size) {
  using State = client::Page::State;
  const bool is_deleted = page && page->state == State::kOutOfRange && page->start > probe.next;
  if (!page && page.error().code == Errc::kUnsupported &&
      !std::exchange(probe.needs_own_fetch, true))
    return;
  if (is_deleted) {
    probe.next = page->start;
  } else if (const auto valid = client::in_range(page, probe.at); !valid) {
    const protocol::ErrorCode code = client::kafka_code(valid.error());
    if (code == protocol::ErrorCode::kTopicAuthorizationFailed)
      return probe.give_up(fmt::format("The right Read on topic {} is missing.", probe.at.topic));
    return probe.give_up(fmt::format(
        "Partition {} cannot be read: {}.", probe.at.text(),
        code == protocol::ErrorCode::kNone ? valid.error().message : protocol::error_name(code)));
  } else if (page->state == State::kRecords) {
    const auto read = client::read_fetched(page->batches, probe.next, page->aborted, nullptr, 1);
    if (!read)
      return probe.give_up(
          fmt::format("Partition {} cannot be read: {}.", probe.at.text(), read.error().message));
    probe.next = read->records.empty() ? read->next : read->records.front().offset;
    if (!read->records.empty() && probe.next < probe.log.end)
      probe.found = {FirstRecord::kFound, probe.next, read->records.front().timestamp_ms};
  } else if (gets_any_size && page->state == State::kEmpty) {
    probe.next = std::max(probe.next, probe.reads_committed() ? page->stable : page->end);
  }
  if (probe.next >= probe.log.end) probe.found = {FirstRecord::kNone};
  probe.is_done = probe.found.state != FirstRecord::kUnknown;
  probe.size_bytes = std::min(probe.size_bytes * 4, kProbeResponseBytes);
}

// Returns the bytes that were read. A partition may occur in `probes` more than once.
Result<size_t> fetch_for_probes(Task& task, Inquiry& inquiry, BrokerId leader,
                                const std::vector<RecordProbe*>& probes, Instant stop) {
  client::FetchQuery query(
      {.max = kProbeResponseBytes, .committed_only = probes.front()->reads_committed()});
  for (const RecordProbe* probe : probes)
    query.add({.at = probe->at, .offset = probe->next, .max = probe->size_bytes});
  const auto response = TRY(inquiry.call(task, leader, query.request(), client::kLastFetchByName));
  TRY(client::check_code(response.error_code, "Fetch"));
  const std::vector<Result<client::Page>> pages = query.pages(response);
  size_t bytes = 0;
  for (size_t i = 0; i < probes.size(); ++i) {
    advance_probe(*probes[i], pages[i], i == 0);
    if (!pages[i] || pages[i]->batches.empty()) continue;
    bytes += pages[i]->batches.size();
    give_way(task);  // A batch may have been decompressed.
    if (inquiry.cluster().runtime().now() >= stop) break;
  }
  return bytes;
}

Result<> run_probes(Task& task, Inquiry& inquiry, BrokerId leader,
                    const std::vector<RecordProbe*>& probes) {
  Runtime& runtime = inquiry.cluster().runtime();
  const Instant stop = runtime.now() + kProbeTime;
  size_t bytes = 0;
  for (int round = 0; round < kProbeRounds; ++round)
    for (const bool committed : {true, false}) {
      // A fetch has a partition only once if its probes need that.
      std::vector<std::vector<RecordProbe*>> fetches;
      std::map<client::TopicPartition, size_t> next_fetch;
      for (RecordProbe* probe : probes) {
        if (probe->is_done || probe->reads_committed() != committed) continue;
        const size_t index = probe->needs_own_fetch ? next_fetch[probe->at]++ : 0;
        if (index == fetches.size()) fetches.emplace_back();
        fetches[index].push_back(probe);
      }
      for (const std::vector<RecordProbe*>& open : fetches) {
        if (bytes >= kProbeBytesPerBroker || runtime.now() >= stop) return {};
        bytes += TRY(fetch_for_probes(task, inquiry, leader, open, stop));
      }
    }
  return {};
}

}  // namespace

void find_first_records(Task& task, Inquiry& inquiry, std::span<const RecordSearch> searches) {
  std::map<std::pair<client::TopicPartition, Offset>, RecordProbe> probes;
  std::map<BrokerId, std::vector<RecordProbe*>> led;
  for (const RecordSearch& search : searches) {
    if (search.from >= search.log.end || probes.size() == kRecordSearchesMax) continue;
    const auto [probe, is_new] = probes.emplace(std::pair(search.at, search.from),
                                                RecordProbe{search.at, search.log, search.from});
    if (is_new) led[search.log.leader].push_back(&probe->second);
  }
  const auto errors = inquiry.ask(task, brokers_in(led), [&](Task& inner, BrokerId leader) {
    return run_probes(inner, inquiry, leader, led.at(leader));
  });
  for (const auto& [leader, error] : errors)
    for (RecordProbe* probe : led.at(leader))
      if (!probe->is_done)
        probe->give_up(fmt::format("The first record cannot be read: {}.", error.message));
  for (const RecordSearch& search : searches) {
    if (search.from >= search.log.end)
      *search.result = {FirstRecord::kNone};
    else if (const auto probe = probes.find({search.at, search.from}); probe != probes.end())
      *search.result = probe->second.found;
    else
      search.result->why_unknown = "There are too many partitions to read a record of each.";
  }
}

}  // namespace taffrail::admin
