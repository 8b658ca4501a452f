#include "pipe/output.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/utf8.h"
#include "pipe/errors.h"

namespace taffrail::pipe {
namespace {

constexpr size_t kReasonBytesMax = 1000;
constexpr size_t kBookkeepingBytes = 64;  // For each record of an open transaction.

size_t payload_bytes(const client::Record& record) {
  size_t bytes = 1;  // Every record takes some space.
  if (record.key) bytes += record.key->size();
  if (record.value) bytes += record.value->size();
  for (const client::Header& header : record.headers)
    bytes += 1 + header.key.size() + (header.value ? header.value->size() : 0);
  return bytes;
}

// A reason may quote the record, and must not make it too large for the topic for errors.
std::string shortened_reason(std::string_view reason) { return shortened(reason, kReasonBytesMax); }

}  // namespace

Result<> Output::open(Task& task, const std::string& id) {
  (void)abandon(task);
  const Duration step = options_.request_timeout;
  client::TransactionalOptions settings{.id = id};
  settings.timeout = options_.commit_interval + std::min<Duration>(step, 60_s) * 3;
  settings.producer = {.codec = options_.codec,
                       .linger = std::min<Duration>(options_.commit_interval / 4, 100_ms),
                       .batch_bytes = batch_bytes_,
                       .buffer_bytes = 16_MiB,
                       .request_timeout = step / 2,
                       .delivery_timeout = step,
                       .create_topics = false};
  auto producer = std::make_unique<client::TransactionalProducer>(cluster_, std::move(settings));
  if (const Result<> taken = producer->init(task, deadline()); !taken) {
    producer->close(task);
    return taken;
  }
  producer_ = std::move(producer);
  id_ = id;
  is_unfinished_ = false;
  return {};
}

void Output::close(Task& task) {
  (void)abandon(task);
  if (!is_unfinished_) return;
  client::TransactionalProducer last(cluster_, {.id = id_});
  (void)last.init(task, cluster_.runtime().now() + 2_s);
  last.close(task);
}

Result<> Output::send_to(Task& task, const std::string& topic, int32_t partition, Offset offset,
                         client::Record record) {
  if (!producer_->in_transaction()) TRY(producer_->begin());
  is_unfinished_ = true;
  std::optional<int32_t> to;
  if (options_.keep_partitions && topic == options_.output)
    to = partition;
  else if (!record.key)
    to = partition % std::max(TRY(cluster_.partition_count(task, topic, deadline())), 1);
  const size_t bytes = payload_bytes(record);
  sent_bytes_ += bytes + kBookkeepingBytes;
  sent_.push_back({TRY(producer_->send(task, topic, to, std::move(record), 0, deadline())),
                   partition, offset, bytes >= batch_bytes_});
  return {};
}

Result<> Output::send(Task& task, int32_t partition, Offset offset, client::Record record) {
  return send_to(task, options_.output, partition, offset, std::move(record));
}

// The record gets the current time, because its own timestamp may be what was refused.
Result<> Output::send_error(Task& task, int32_t partition, client::ConsumedRecord original,
                            std::string_view reason) {
  client::Record record{std::move(original.key), std::move(original.value),
                        std::move(original.headers)};
  record.headers.push_back({"pipe.error", shortened_reason(reason)});
  record.headers.push_back({"pipe.topic", options_.input});
  record.headers.push_back({"pipe.partition", std::to_string(partition)});
  record.headers.push_back({"pipe.offset", std::to_string(original.offset.value)});
  record.headers.push_back({"pipe.timestamp", std::to_string(original.timestamp_ms)});
  return send_to(task, options_.errors, partition, original.offset, std::move(record));
}

Result<> Output::check(Task& task) {
  for (; !sent_.empty() && sent_.front().delivery.settled(); sent_.pop_front())
    TRY(sent_.front().delivery.wait(task));
  return {};
}

Result<> Output::commit(Task& task, const client::GroupPlace& place, TopicId topic,
                        const Positions& offsets) {
  if (!producer_->in_transaction()) TRY(producer_->begin());
  is_unfinished_ = true;
  std::map<client::TopicPartition, Offset> named;
  for (const auto& [partition, offset] : offsets) named[{options_.input, partition}] = offset;
  TRY(producer_->send_offsets(task, options_.group, place, named, deadline(),
                              offset_metadata(topic, options_.output)));
  TRY(producer_->commit(task, deadline()));
  is_unfinished_ = false;
  sent_.clear();
  sent_bytes_ = 0;
  for (const auto& [partition, offset] : offsets)
    refusals_.erase(refusals_.lower_bound({partition, Offset(0)}),
                    refusals_.lower_bound({partition, offset}));
  return {};
}

Output::Abandoned Output::abandon(Task& task) {
  Abandoned result;
  bool is_batch_too_large = false;
  for (const Sent& sent : sent_) {
    if (!sent.delivery.settled() || sent.delivery.failed_for_another()) continue;
    const Result<Offset> delivered = sent.delivery.wait(task);
    if (delivered) continue;
    const Error& error = delivered.error();
    const std::string& topic = sent.delivery.to().topic;
    if (error.code == Errc::kTooLarge && !sent.has_own_batch) {
      is_batch_too_large = result.has_learned = true;
    } else if (error.code == Errc::kTooLarge || is_invalid_record(error)) {
      Refusal& refusal = refusals_[{sent.partition, sent.offset}];
      (topic == options_.output ? refusal.by_output : refusal.by_errors) =
          fmt::format("topic {} refused it: {}", topic, error.message);
      result.has_learned = true;
    } else if (!result.error || (is_final(error) && !is_final(*result.error))) {
      result.error =
          error.retold(error.code, fmt::format("{} (writing to {})", error.message, topic));
    }
  }
  // The topic's limit is below the size of a batch. A record is at fault only if it was alone.
  if (is_batch_too_large) batch_bytes_ = std::max<ByteCount>(batch_bytes_ / 4, 1);
  sent_.clear();
  sent_bytes_ = 0;
  if (producer_) producer_->close(task);
  producer_.reset();
  return result;
}

const Refusal* Output::refusal_of(int32_t partition, Offset offset) const {
  const auto found = refusals_.find({partition, offset});
  return found == refusals_.end() ? nullptr : &found->second;
}

}  // namespace taffrail::pipe
