#include "sim/kafka/queues/queue_configs.h"

#include <algorithm>
#include <utility>

#include "controller/configs/group_configs.h"
#include "controller/controller.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/queues/queue_watch.h"

namespace taffrail::sim {
namespace {

constexpr std::string_view kConfigsAdvance = "I-Q8 configs advance";
/// The bit of taffrail.share.headers in a digest (docs/internals/formats.md, "Queues").
constexpr uint64_t kHeadersBit = 32;

std::string digest_text(uint64_t digest) {
  constexpr std::string_view kBits[] = {"dead letters",   "copies",   "order per key",
                                        "read_committed", "a filter", "headers"};
  std::string text = fmt::format("a delivery limit of {}", (digest >> 6 & 0xffff) ^ 5);
  for (size_t bit = 0; bit < std::size(kBits); ++bit)
    if ((digest >> bit & 1) != 0) text += fmt::format(", {}", kBits[bit]);
  return text;
}

}  // namespace

QueueConfigWatch::QueueConfigWatch(SimCluster& cluster, const AppliedLogs& applied,
                                   const QueueOptions& options)
    : cluster_(cluster), applied_(applied), requested_{options.config} {
  configs_.add(options.config, queue::digest_of(options.config), {});
  headers_.add(options.obeys_headers, options.obeys_headers ? kHeadersBit : 0, {});
  cluster_.on_metadata = [this, other = cluster_.on_metadata](uint32_t broker, const Entry* entry) {
    if (other) other(broker, entry);
    if (entry == nullptr || entry->meta.index <= metadata_read_ || cluster_.node(broker) == nullptr)
      return;
    metadata_read_ = entry->meta.index;
    read_metadata(cluster_.node(broker)->controller()->image());
  };
}

// A request without a response may act late, or twice, so only the metadata has the true order.
void QueueConfigWatch::read_metadata(const ClusterImage& image) {
  const TopicRecord* topic = image.find_topic(kJobsTopic);
  if (topic == nullptr) return;
  topic_ = topic->id;
  const Instant now = cluster_.world().now();
  const queue::Config config = queue_config(
      image, kSteadyGroup,
      {.lock_duration = requested_[0].lock_duration, .locks_max = requested_[0].locks_max});
  if (std::ranges::count(requested_, config) == 0 && !wrong_)
    wrong_ = violated(kConfigsAdvance, "group {} has configs that no request has set: {}",
                      kSteadyGroup, digest_text(queue::digest_of(config)))
                 .about(subject::group(kSteadyGroup));
  configs_.add(config, queue::digest_of(config), now);
  const auto headers = topic->configs.find(kShareHeadersConfig);
  const bool obeys_headers = headers != topic->configs.end() && headers->second == "true";
  headers_.add(obeys_headers, obeys_headers ? kHeadersBit : 0, now);
}

std::optional<Violation> QueueConfigWatch::check_now() {
  for (const auto& [key, log] : applied_) {
    if (topic_.is_zero() || key.topic != topic_) continue;
    LogIndex& read = positions_[key.partition].read;
    for (auto entry = log.upper_bound(read); entry != log.end(); ++entry) {
      read = entry->first;
      const std::optional<queue::Change> change = queue_change_in(entry->second);
      if (change && change->group == kSteadyGroup && change->makes_queue())
        follow(key, entry->second.meta, change->configs);
    }
  }
  return wrong_;
}

// A shard takes the configs of a group and those of a topic one after the other, so each has a
// track of its own.
void QueueConfigWatch::follow(const PartitionKey& key, const EntryMeta& entry, uint64_t digest) {
  Position& position = positions_[key.partition];
  const EntryId stated = std::exchange(position.stated, entry.id());
  const uint64_t before = std::exchange(position.digest, digest);
  if (stated != EntryId{} && digest != before) ++changes_;
  const bool has_new_leader = entry.term != stated.term;
  const Instant now = cluster_.world().now();
  if (wrong_ || (configs_.follow(key.partition, digest & ~kHeadersBit, has_new_leader, now) &&
                 headers_.follow(key.partition, digest & kHeadersBit, has_new_leader, now)))
    return;
  wrong_ = in_partition(
      violated(kConfigsAdvance,
               "entry {} gives the queue of group {} configs that were not set after those of "
               "entry {}",
               entry.index.value, kSteadyGroup, stated.index.value)
          .about(entry_at(entry.index.value))
          .about(subject::group(kSteadyGroup))
          .seen(fmt::format("the leader of term {}", stated.term.value),
                "states " + digest_text(before))
          .seen(fmt::format("the leader of term {}", entry.term.value),
                "states " + digest_text(digest)),
      key.text());
}

bool QueueConfigWatch::is_current(int32_t partition) const {
  const auto position = positions_.find(partition);
  return position != positions_.end() &&
         position->second.digest == (configs_.newest_digest() | headers_.newest_digest());
}

// A reset opens a queue with whatever its leader has, so no value ends for the other groups.
void QueueConfigWatch::complete(QueueHistory& history) const {
  history.obeys_headers = headers_.settings();
  if (history.group == kSteadyGroup)
    history.configs = configs_.settings();
  else
    for (QueueSetting<bool>& setting : history.obeys_headers) setting.until.clear();
}

}  // namespace taffrail::sim
