#include "sim/kafka/queues/queue_options.h"

#include <fmt/core.h>

namespace taffrail::sim {
namespace {

// A broker whose clock is behind would refuse every record. Nothing is inherited from the brokers.
client::NewTopic lasting_topic(const char* name, int32_t partitions, int16_t replicas) {
  return {name,
          partitions,
          replicas,
          {{"retention.ms", "-1"},
           {"cleanup.policy", "delete"},
           {"message.timestamp.after.max.ms", std::to_string(INT64_MAX)}}};
}

}  // namespace

std::string filter_text(QueueFilter filter) {
  if (filter == QueueFilter::kNone) return {};
  return filter == QueueFilter::kKey ? "key=^k[0-9]*[02468]$" : "header.parity=^even$";
}

void set_backoff(queue::Config& config, Duration first) {
  config.backoff = first;
  config.backoff_max = first > Duration{} ? first * 3 : queue::Config().backoff_max;
}

std::map<std::string, std::optional<std::string>> share_group_configs(const queue::Config& config) {
  const queue::Config defaults;
  std::map<std::string, std::optional<std::string>> configs{
      {"share.delivery.count.limit", std::to_string(config.delivery_limit)}};
  const auto set = [&](bool differs, const char* name, std::string value) {
    configs[name] = differs ? std::optional(std::move(value)) : std::nullopt;
  };
  set(config.reset != defaults.reset, "share.auto.offset.reset",
      config.reset == queue::Config::Reset::kEarliest
          ? "earliest"
          : fmt::format("by_duration:PT{}S", config.reset_age.ms() / 1'000));
  set(config.read_committed, "share.isolation.level", "read_committed");
  set(!config.allows_renewal, "share.renew.acknowledge.enable", "false");
  set(!config.dead_letter_topic.empty(), "errors.deadletterqueue.topic.name",
      config.dead_letter_topic);
  set(config.copies_dead_records, "errors.deadletterqueue.copy.record.enable", "true");
  set(config.backoff != defaults.backoff, "taffrail.share.backoff.ms",
      std::to_string(config.backoff.ms()));
  set(config.backoff_max != defaults.backoff_max, "taffrail.share.backoff.max.ms",
      std::to_string(config.backoff_max.ms()));
  set(config.delay != defaults.delay, "taffrail.share.delay.ms", std::to_string(config.delay.ms()));
  set(config.waiting_max != defaults.waiting_max, "taffrail.share.max.waiting",
      std::to_string(config.waiting_max));
  set(config.orders_by_key, "taffrail.share.order", "key");
  set(!config.filter.empty(), "taffrail.share.filter", config.filter);
  // Below format level 5 these are refused, and no run changes them.
  if (config.limits_records) {
    configs["taffrail.share.acquire.mode"] = "record_limit";
    configs["taffrail.share.free.closes"] = std::to_string(config.free_closes);
  }
  return configs;
}

client::NewTopic jobs_topic(const QueueOptions& options) {
  using enum QueueCleanup;
  client::NewTopic topic = lasting_topic(kJobsTopic, options.partitions, options.replicas);
  std::map<std::string, std::string>& configs = topic.configs;
  if (options.obeys_headers) configs[kShareHeadersConfig] = "true";
  if (options.cleanup != kNone) configs["segment.ms"] = "100";
  if (options.cleanup == kTime || options.cleanup == kRetain) configs["retention.ms"] = "400";
  if (options.cleanup == kRetain) configs["taffrail.share.retain"] = "true";
  if (options.cleanup == kBytes) configs["retention.bytes"] = "600";
  if (options.cleanup == kCompact) {
    configs["cleanup.policy"] = "compact";
    configs["min.cleanable.dirty.ratio"] = "0";
    configs["delete.retention.ms"] = "300";
  }
  return topic;
}

client::NewTopic dead_jobs_topic(const QueueOptions& options) {
  client::NewTopic topic = lasting_topic(kDeadJobsTopic, 2, options.replicas);
  topic.configs["errors.deadletterqueue.group.enable"] = "true";
  if (options.small_dead_letters) topic.configs["max.message.bytes"] = "900";
  // A batch of letters has the base offset 0, so each partition then refuses all but its first.
  if (options.strict_dead_letter_topic) topic.configs["taffrail.check.offsets"] = "true";
  return topic;
}

}  // namespace taffrail::sim
