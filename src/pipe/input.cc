#include "pipe/input.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "client/admin/admin.h"
#include "client/consumer/topic_watch.h"
#include "query/hidden_records.h"

namespace taffrail::pipe {
namespace {

const NoteKind kNotePipeSkip("pipe.skip");

// The memory of larger fetches would go back to the system each time, and cause page faults.
client::ConsumerOptions options_of_fetches(const Options& options) {
  return {.isolation = protocol::IsolationLevel::kReadCommitted,
          .wait_max = 250_ms,
          .max_bytes = 1 << 20,
          .reset = client::ResetTo::kFail,
          .request_timeout = options.request_timeout,
          .held_bytes_max = 16 << 20};
}

}  // namespace

std::string place_of_record(const Options& options, int32_t partition, Offset offset) {
  return fmt::format("the record at offset {} of {}-{}", offset.value, options.input, partition);
}

Input::Input(client::Cluster& cluster, const Options& options)
    : cluster_(cluster),
      options_(options),
      fetches_(cluster.runtime(), cluster.options()),
      consumer_(fetches_, options_of_fetches(options)) {}

void Input::close(Task& task) {
  consumer_.close(task);
  fetches_.close(task);
}

Result<> Input::open(Task& task) {
  const auto deadline = [this] { return cluster_.runtime().now() + options_.request_timeout; };
  const client::TopicView topic = TRY(cluster_.topic(task, options_.input, deadline()));
  topic_id_ = topic.id;
  if (!options_.until_end) return {};
  client::Admin admin(cluster_, protocol::IsolationLevel::kReadCommitted);
  constexpr int64_t kEnd = protocol::ListOffsetsTimestamp::kLatest;
  std::vector<query::Unread> unread;
  for (const client::PartitionView& p : topic.partitions) {
    const client::TopicPartition at{options_.input, p.index};
    const Offset written = TRY(client::Admin(cluster_).find_offset(task, at, kEnd, deadline()));
    const Offset end = ends_[p.index] = TRY(admin.find_offset(task, at, kEnd, deadline()));
    if (end < written) unread.push_back({at, end, written});
  }
  if (const std::string text = query::describe_hidden(task, cluster_, unread, deadline());
      !text.empty())
    options_.report(task, text);
  return {};
}

Result<> Input::check_topic_id() const {
  for (const client::Cluster* cluster : {&std::as_const(cluster_), &fetches_}) {
    const client::TopicView* topic = cluster->find_topic(options_.input);
    if (topic != nullptr && !topic->id.is_zero() && topic->id != topic_id_)
      return fail(Errc::kInvalid, fmt::format("topic {} was deleted and created again; start the "
                                              "pipe again to read the new topic",
                                              options_.input));
  }
  return {};
}

int32_t Input::partition_count() const {
  const client::TopicView* topic = cluster_.find_topic(options_.input);
  return topic == nullptr ? 0 : static_cast<int32_t>(topic->partitions.size());
}

Result<Positions> Input::first_positions(Task& task) {
  Runtime& runtime = cluster_.runtime();
  const int32_t count =
      TRY(cluster_.partition_count(task, options_.input, runtime.now() + options_.request_timeout));
  client::Admin admin(cluster_);
  Positions first;
  for (int32_t p = 0; p < count; ++p) {
    const client::TopicPartition at{options_.input, p};
    first[p] = TRY(options_.first_offset
                       ? options_.first_offset(task, at)
                       : admin.find_offset(task, at, protocol::ListOffsetsTimestamp::kEarliest,
                                           runtime.now() + options_.request_timeout));
  }
  return first;
}

// A partition that was added after the start has the end 0.
Offset Input::end_of(int32_t partition) const {
  if (!options_.until_end) return Offset(INT64_MAX);
  const auto end = ends_.find(partition);
  return end == ends_.end() ? Offset(0) : end->second;
}

Result<> Input::assign(Task& task, const Positions& from) {
  fetched_.clear();
  index_ = 0;
  postponed_.reset();
  is_oversized_ = false;
  for (const auto& [partition, offset] : positions_)
    consumer_.unassign({options_.input, partition});
  positions_ = from;
  std::vector<client::TopicPartition> partitions;
  for (const auto& [partition, offset] : from) {
    if (offset >= end_of(partition)) continue;
    partitions.push_back({options_.input, partition});
    consumer_.assign(partitions.back(), client::StartAt::offset(offset));
  }
  return client::learn_partitions(task, fetches_, partitions);
}

Result<> Input::poll(Task& task, Instant deadline) {
  auto polled = consumer_.poll(task, deadline);
  TRY(check_topic_id());
  for (client::Polled& part : TRY(std::move(polled))) {
    if (const Offset end = end_of(part.from.partition); part.position >= end) {
      std::erase_if(part.records, [end](const auto& record) { return record.offset >= end; });
      part.position = end;
    }
    if (!part.records.empty()) fetched_.push_back(std::move(part));
  }
  return {};
}

Result<> Input::fetch(Task& task, Instant deadline) {
  Result<> polled;
  const bool was_postponed = postponed_.has_value();
  if (was_postponed)
    polled = std::unexpected(*std::exchange(postponed_, std::nullopt));
  else
    polled = poll(task, deadline);
  if (!polled && polled.error().code == Errc::kOutOfRange)
    return handle_out_of_range(task, polled.error());
  if (!polled && polled.error().code == Errc::kTooLarge) {
    // Without a partition, a postponed error was about one that has reached its end since.
    if (const auto at = consumer_.oversized())
      pass_oversized(*at);
    else if (!was_postponed)
      return polled;
    return {};
  }
  if (!polled || !has_record()) return polled;
  // This sends the next fetches, so that the brokers read while the records are processed.
  if (const Result<> more = poll(task, Instant()); !more) postponed_ = more.error();
  return {};
}

void Input::pass_oversized(const client::TopicPartition& at) {
  const Offset offset = consumer_.position(at);
  if (offset >= end_of(at.partition)) return;
  const Offset next(offset.value + 1);
  fetched_.push_back({at, {client::ConsumedRecord{offset, -1, {}, {}, {}}}, next, next});
  is_oversized_ = true;
  consumer_.assign(at, client::StartAt::offset(next));
}

Result<> Input::handle_out_of_range(Task& task, const Error& error) {
  // After an unclean election, the offsets that the pipe has passed may hold other records.
  if (error.cause == Cause::kLogTruncated) return std::unexpected(error);
  client::Admin admin(cluster_);
  bool has_skipped = false;
  for (const auto& [partition, position] : Positions(positions())) {
    if (position >= end_of(partition)) continue;
    const client::TopicPartition at{options_.input, partition};
    const auto [begin, end] =
        TRY(admin.offsets(task, at, cluster_.runtime().now() + options_.request_timeout));
    if (position > end)
      return fail(Errc::kOutOfRange,
                  fmt::format("{} ends at offset {}, but the pipe is at offset {}; set the group's "
                              "offsets with `taffrail group seek`",
                              at.text(), end.value, position.value));
    if (position >= begin) continue;
    const std::string gap = fmt::format("offsets {} to {} of {} were deleted before they were read",
                                        position.value, begin.value - 1, at.text());
    if (!options_.skip_deleted)
      return fail(Errc::kOutOfRange, gap + "; --skip-deleted continues without them");
    cluster_.runtime().note(kNotePipeSkip, [&](Note& note) {
      note.says("continues although {}", gap).about(subject::group(options_.group));
    });
    options_.report(task, gap + "; continuing without them");
    positions_[partition] = begin;
    consumer_.assign(at, client::StartAt::offset(begin));
    has_skipped = true;
  }
  // The error was about a partition that is no longer read, or came from a former leader.
  if (!has_skipped) return fail(Errc::kUnavailable, error);
  return {};
}

void Input::pop() {
  is_oversized_ = false;
  const client::Polled& part = fetched_.front();
  if (++index_ < part.records.size()) return;
  positions_[part.from.partition] = part.position;
  fetched_.pop_front();
  index_ = 0;
}

const Positions& Input::positions() {
  if (has_record()) {
    positions_[partition()] = record().offset;
    return positions_;
  }
  for (auto& [partition, position] : positions_) {
    const client::TopicPartition at{options_.input, partition};
    position = std::max(position, std::min(consumer_.position(at), end_of(partition)));
    if (position >= end_of(partition)) consumer_.unassign(at);
  }
  return positions_;
}

bool Input::is_at_end() {
  return options_.until_end && !has_record() &&
         std::ranges::all_of(positions(),
                             [this](const auto& at) { return at.second >= end_of(at.first); });
}

std::optional<int64_t> Input::lag() const {
  int64_t sum = 0;
  for (const auto& [partition, position] : positions_) {
    const Offset end = options_.until_end ? end_of(partition)
                                          : consumer_.high_watermark({options_.input, partition});
    if (end == kNoOffset) return std::nullopt;
    sum += std::max<int64_t>(end.value - position.value, 0);
  }
  return sum;
}

}  // namespace taffrail::pipe
