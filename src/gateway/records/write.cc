#include "gateway/records/write.h"

#include <fmt/core.h>

#include <algorithm>

#include "gateway/records/brokers.h"
#include "json/json.h"

namespace taffrail::gateway {
namespace {

/// A broker gives the same answer for a topic that it is creating and for one that it will not.
constexpr Duration kCreationTime = 3_s;
/// Lets the producer give up the batches that it never sent, which are then known not to be
/// written.
constexpr Duration kSettlingTime = 100_ms;

const NoteKind kNoteWritten("gateway.written");

// A random partition, and if possible one that has a leader.
int32_t partition_without_key(client::Cluster& cluster, const std::string& topic, size_t count) {
  const size_t first = cluster.runtime().random().below(count);
  const client::TopicView* view = cluster.find_topic(topic);
  for (size_t i = 0; view != nullptr && i < count; ++i) {
    const size_t index = (first + i) % count;
    if (index < view->partitions.size() && view->partitions[index].leader != kNoBroker)
      return static_cast<int32_t>(index);
  }
  return static_cast<int32_t>(first);
}

Written failure_of(const client::Delivery& delivery, const Error& why) {
  Written written{.partition = delivery.to().partition};
  // A batch that is not settled may be on its way. A refused retry does not prove that the first
  // attempt failed.
  written.may_be_in_log = !delivery.settled() || delivery.may_be_in_log();
  Refusal refusal = refusal_of(delivery.settled() ? why : delivery.last_error().value_or(why));
  if (written.may_be_in_log)
    refusal = {rest::kRetriable, "the record may or may not have been written: " + refusal.message};
  else if (delivery.failed_for_another())
    refusal = {rest::kRetriable,
               "another record of the same batch was refused: " + refusal.message};
  written.error = std::move(refusal);
  return written;
}

}  // namespace

void Written::write_error(std::string& out, std::string_view message_name) const {
  out += fmt::format(R"("error_code":{},"{}":)", error->code, message_name);
  json::write_string(out, error->message);
  out += may_be_in_log ? R"(,"outcome":"unknown")" : R"(,"outcome":"not_written")";
}

size_t size_of(const client::Record& record) {
  size_t size = (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
  for (const client::Header& header : record.headers)
    size += header.key.size() + (header.value ? header.value->size() : 0);
  return size;
}

Outcome<size_t> partitions_for_writing(Task& task, Caller& caller, const std::string& topic,
                                       int64_t highest, Instant deadline) {
  TRY(check_topic_name(topic));
  client::Cluster& cluster = caller.producer_cluster();
  // The caller may have seen that the topic has grown or was created again. Either view may be the
  // older, so both are renewed.
  const client::TopicView* seen = caller.cluster().find_topic(topic);
  const client::TopicView* own = cluster.find_topic(topic);
  if (seen != nullptr && own != nullptr &&
      (seen->id != own->id || seen->partitions.size() != own->partitions.size())) {
    cluster.forget_leader({topic, 0}, INT32_MAX);
    (void)caller.cluster().refresh(task, {topic},
                                   std::min(deadline, cluster.runtime().now() + 2_s));
  }
  Result<int32_t> count = cluster.partition_count(task, topic, deadline);
  if (!count && count.error().code == Errc::kNotFound) {
    const Instant created_by = std::min(deadline, cluster.runtime().now() + kCreationTime);
    count = cluster.partition_count(task, topic, created_by, true);
  }
  if (!count && count.error().code == Errc::kNotFound)
    return refuse(rest::kNotFound,
                  fmt::format("topic {} does not exist, and the brokers did not create it", topic));
  size_t known = static_cast<size_t>(TRY(from_brokers(std::move(count))));
  if (std::cmp_greater_equal(highest, known))
    known = TRY(current_topic(task, cluster, topic, deadline)).partitions.size();
  if (known == 0)
    return refuse(rest::kRetriable, fmt::format("topic {} has no partitions yet", topic));
  return known;
}

std::vector<Written> write_records(Task& task, Caller& caller, const std::string& topic,
                                   size_t partition_count, std::span<client::PlacedRecord> records,
                                   Instant deadline) {
  const int32_t without_key =
      partition_without_key(caller.producer_cluster(), topic, partition_count);
  for (auto& [partition, record] : records) {
    if (partition != kAnyPartition) continue;
    partition = record.key
                    ? client::partition_of_key(*record.key, static_cast<int32_t>(partition_count))
                    : without_key;
  }
  const auto deliveries = caller.producer().send_together(task, topic, records, deadline);
  std::vector<Written> all;
  all.reserve(records.size());
  if (!deliveries) {
    const Refusal why{rest::kRetriable,
                      "earlier records still wait for the brokers: " + deliveries.error().text()};
    for (const auto& each : records) all.push_back({.partition = each.partition, .error = why});
    return all;
  }
  for (const client::Delivery& delivery : *deliveries) {
    const Result<Offset> offset = delivery.wait(task, deadline + kSettlingTime);
    all.push_back(offset ? Written{delivery.to().partition, *offset}
                         : failure_of(delivery, offset.error()));
  }
  caller.cluster().runtime().note(kNoteWritten, [&](Note& note) {
    note.says("reports {} records for {}, of which {} failed and {} may be in the log", all.size(),
              topic,
              std::ranges::count_if(all, [](const Written& w) { return w.error.has_value(); }),
              std::ranges::count(all, true, &Written::may_be_in_log))
        .about(subject::topic(topic));
  });
  return all;
}

}  // namespace taffrail::gateway
