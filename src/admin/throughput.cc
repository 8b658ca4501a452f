#include "admin/throughput.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/messages/list_offsets.h"

namespace taffrail::admin {
namespace {

constexpr size_t kSearchedPartitionsMax = 500;
constexpr size_t kTimeSearchesMax = 3000;
constexpr Duration kHistoryTimeMax = 5_s;
static_assert(6 * kSearchedPartitionsMax <= kTimeSearchesMax, "a history has at least six steps");

std::vector<SurveyedPartition> partitions_of_clients(const std::vector<client::TopicView>& topics) {
  std::vector<SurveyedPartition> partitions;
  for (const client::TopicView& topic : topics)
    if (!topic.internal) append_partitions(topic, partitions);
  return partitions;
}

/// A partition's first record at or after the time that the history has reached.
struct HistoryCursor {
  SurveyedPartition partition;
  FoundOffset next;
  bool is_done() const { return next.offset >= *partition.end; }
};

/// Moves the cursors to `time`, and returns the number of offsets that they passed. A cursor whose
/// record is late enough needs no search. Returns nothing if a search fails.
std::optional<int64_t> advance_cursors(Task& task, Inquiry& inquiry,
                                       std::vector<HistoryCursor>& cursors, int64_t time) {
  std::vector<HistoryCursor*> behind;
  std::vector<SurveyedPartition> asked;
  for (HistoryCursor& cursor : cursors) {
    if (cursor.is_done() || cursor.next.timestamp >= time) continue;
    behind.push_back(&cursor);
    asked.push_back(cursor.partition);
  }
  const auto found = survey_offsets(task, inquiry, asked, time);
  int64_t passed = 0;
  for (size_t i = 0; i < behind.size(); ++i) {
    if (!found[i]) return std::nullopt;
    const int64_t from = behind[i]->next.offset;
    const int64_t end = *behind[i]->partition.end;
    const int64_t to = found[i]->offset < 0 ? end : std::clamp(found[i]->offset, from, end);
    behind[i]->next = {to, found[i]->timestamp};
    passed += to - from;
  }
  return passed;
}

}  // namespace

Result<ThroughputSample> sample_throughput(Task& task, Inquiry& inquiry, Duration time) {
  Runtime& runtime = inquiry.cluster().runtime();
  const std::vector<client::TopicView> topics = TRY(survey_topics(task, inquiry));
  const std::vector<SurveyedPartition> partitions = partitions_of_clients(topics);
  const Instant begin = runtime.now();
  const auto before =
      survey_offsets(task, inquiry, partitions, protocol::ListOffsetsTimestamp::kLatest);
  TRY(runtime.sleep_until(task, begin + time));
  ThroughputSample sample{runtime.now() - begin, std::nullopt, {}};
  const auto after =
      survey_offsets(task, inquiry, partitions, protocol::ListOffsetsTimestamp::kLatest);
  // Offsets are asked for by name, and the name may belong to another topic by now.
  std::set<TopicId> remaining;
  for (const client::TopicView& topic : TRY(survey_topics(task, inquiry)))
    remaining.insert(topic.id);

  if (partitions.empty()) sample.records = 0;
  for (size_t i = 0; i < partitions.size(); ++i) {
    const client::TopicView& topic = *partitions[i].topic;
    if (!before[i] || !after[i] || after[i]->offset < before[i]->offset) continue;
    const int64_t added = after[i]->offset - before[i]->offset;
    if (added > 0 && !remaining.contains(topic.id)) continue;
    sample.records = sample.records.value_or(0) + added;
    if (added == 0) continue;
    if (sample.topics.empty() || sample.topics.back().first != topic.name)
      sample.topics.emplace_back(topic.name, 0);
    sample.topics.back().second += added;
  }
  std::ranges::stable_sort(sample.topics,
                           [](const auto& a, const auto& b) { return a.second > b.second; });
  return sample;
}

Result<ThroughputHistory> throughput_history(Task& task, Inquiry& inquiry, Duration time) {
  Runtime& runtime = inquiry.cluster().runtime();
  const std::vector<client::TopicView> topics = TRY(survey_topics(task, inquiry));
  std::vector<SurveyedPartition> partitions = partitions_of_clients(topics);
  add_offsets(task, inquiry, partitions);
  // The clock is read after the ends, so that the records before the ends are in the past.
  ThroughputHistory history{WallTime{runtime.wall_now().ms + 1 - time.ms()}, time, {}};
  const Instant give_up = runtime.now() + kHistoryTimeMax;
  const auto unknown = [&](std::string why) {
    inquiry.missing.insert(fmt::format("The past throughput is unknown, because {}.", why));
    history.records.clear();
    return history;
  };

  std::vector<HistoryCursor> cursors;
  bool knows_any = partitions.empty();
  for (const SurveyedPartition& p : partitions) {
    knows_any = knows_any || p.end;
    if (p.end > p.begin) cursors.push_back({p, {*p.begin, INT64_MIN}});
  }
  if (!knows_any) return unknown("no partition reported its offsets");
  if (cursors.size() > kSearchedPartitionsMax)
    return unknown(fmt::format("{} partitions hold records, and at most {} are searched",
                               cursors.size(), kSearchedPartitionsMax));
  // A negative time has another meaning in ListOffsets.
  const auto advance = [&](int64_t to) {
    return advance_cursors(task, inquiry, cursors, std::max<int64_t>(to, 0));
  };
  if (!advance(history.begin.ms)) return unknown("a search by time failed");
  std::erase_if(cursors, [](const HistoryCursor& cursor) { return cursor.is_done(); });

  int64_t steps = 0;
  for (const size_t count : {6, 12, 20, 30, 60})
    if (count * cursors.size() <= kTimeSearchesMax) steps = static_cast<int64_t>(count);
  history.step = time / steps;
  for (int64_t i = 1; i <= steps; ++i) {
    const std::optional<int64_t> passed = advance(history.begin.ms + time.ms() * i / steps);
    if (!passed) return unknown("a search by time failed");
    if (runtime.now() > give_up) return unknown("the searches by time take too long");
    history.records.push_back(*passed);
  }
  for (const HistoryCursor& cursor : cursors)
    history.records_ahead += *cursor.partition.end - cursor.next.offset;
  return history;
}

}  // namespace taffrail::admin
