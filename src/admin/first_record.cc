#include "admin/first_record.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "client/consumer/fetched.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/tier_tags.h"

namespace taffrail::admin {
namespace {

// A broker returns only whole batches, so the size grows fourfold until the batch fits. The fifth
// size holds the largest batch that a topic accepts by default.
constexpr int32_t kFirstProbeBytes = 4200;
constexpr int32_t kProbeResponseBytes = 4 << 20;
constexpr size_t kProbeBytesPerBroker = 16 << 20;
constexpr int kProbeRounds = 12;
constexpr Duration kProbeTime = 2_s;
constexpr int16_t kLastFetchWithNames = 12;

struct RecordProbe {
  client::TopicPartition at;
  LogRange log;
  Offset next;
  int32_t size_bytes = kFirstProbeBytes;
  bool is_done = false;
  FirstRecord found = {.why_unknown = "The search for the first record reached its limits."};

  bool reads_committed() const { return next < log.stable; }
  void give_up(std::string why) {
    is_done = true;
    found.why_unknown = std::move(why);
  }
};

// A broker returns the first batch of a response whatever its size is. So if `gets_any_size` and
// there is no batch, compaction has left nothing to read.
void advance_probe(RecordProbe& probe, const protocol::FetchResponse::Partition& part,
                   bool gets_any_size) {
  using protocol::ErrorCode;
  if (part.error_code == ErrorCode::kTopicAuthorizationFailed)
    return probe.give_up(fmt::format("The right Read on topic {} is missing.", probe.at.topic));
  if (part.error_code == ErrorCode::kOffsetOutOfRange && part.log_start_offset > probe.next) {
    probe.next = part.log_start_offset;
  } else if (part.error_code != ErrorCode::kNone) {
    return probe.give_up(fmt::format("Partition {} cannot be read: {}.", probe.at.text(),
                                     protocol::error_name(part.error_code)));
  } else if (part.records.size_bytes() > 0) {
    std::vector<client::AbortedRange> aborted;
    if (part.aborted_transactions)
      for (const auto& one : *part.aborted_transactions)
        aborted.push_back({one.producer_id, one.first_offset});
    const auto read = client::read_fetched(part.records.flat(), probe.next, aborted, nullptr, 1);
    if (!read)
      return probe.give_up(
          fmt::format("Partition {} cannot be read: {}.", probe.at.text(), read.error().message));
    probe.next = read->records.empty() ? read->next : read->records.front().offset;
    if (!read->records.empty() && probe.next < probe.log.end)
      probe.found = {FirstRecord::kFound, probe.next, read->records.front().timestamp_ms};
  } else if (gets_any_size && !part.unknown_tags.contains(protocol::kLoadingTag)) {
    probe.next = std::max(probe.next,
                          probe.reads_committed() ? part.last_stable_offset : part.high_watermark);
  }
  if (probe.next >= probe.log.end) probe.found = {FirstRecord::kNone};
  probe.is_done = probe.found.state != FirstRecord::kUnknown;
  probe.size_bytes = std::min(probe.size_bytes * 4, kProbeResponseBytes);
}

// Returns the bytes that were read. A partition may occur in `probes` more than once.
Result<size_t> fetch_for_probes(Task& task, Inquiry& inquiry, BrokerId leader,
                                const std::vector<RecordProbe*>& probes, Instant stop) {
  protocol::FetchRequest request;
  request.max_bytes = kProbeResponseBytes;
  if (probes.front()->reads_committed())
    request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  std::map<client::TopicPartition, std::deque<RecordProbe*>> waiting;
  for (RecordProbe* probe : probes) {
    if (request.topics.empty() || request.topics.back().topic != probe->at.topic)
      request.topics.emplace_back().topic = probe->at.topic;
    auto& part = request.topics.back().partitions.emplace_back();
    part.partition = probe->at.partition;
    part.fetch_offset = probe->next;
    part.partition_max_bytes = probe->size_bytes;
    waiting[probe->at].push_back(probe);
  }
  const auto response = TRY(inquiry.call(task, leader, request, kLastFetchWithNames));
  TRY(client::check_code(response.error_code, "Fetch"));
  size_t bytes = 0;
  for (const auto& topic : response.responses)
    for (const auto& part : topic.partitions) {
      auto& queue = waiting[{topic.topic, part.partition_index}];
      if (queue.empty()) return client::mismatched_response("Fetch");
      advance_probe(*queue.front(), part,
                    queue.front() == probes.front() && response.throttle_time_ms == 0);
      queue.pop_front();
      bytes += part.records.size_bytes();
      if (part.records.size_bytes() == 0) continue;
      give_way(task);  // A batch may have been decompressed.
      if (inquiry.cluster().runtime().now() >= stop) return bytes;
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
      if (bytes >= kProbeBytesPerBroker || runtime.now() >= stop) return {};
      std::vector<RecordProbe*> open;
      for (RecordProbe* probe : probes)
        if (!probe->is_done && probe->reads_committed() == committed) open.push_back(probe);
      if (!open.empty()) bytes += TRY(fetch_for_probes(task, inquiry, leader, open, stop));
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
