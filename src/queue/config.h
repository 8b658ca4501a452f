// What is set for the queues of one share group. The defaults are Kafka's, and everything beyond
// Kafka is off.
#pragma once

#include <cstdint>
#include <string>

#include "base/units.h"

namespace taffrail::queue {

struct Config {
  /// Where a queue begins when it is opened: share.auto.offset.reset.
  enum class Reset : uint8_t { kLatest = 0, kEarliest = 1, kByDuration = 2 };

  Reset reset = Reset::kLatest;
  Duration reset_age = {};        ///< With kByDuration.
  Duration lock_duration = 30_s;  ///< share.record.lock.duration.ms.
  int32_t delivery_limit = 5;     ///< share.delivery.count.limit.
  int32_t locks_max = 2000;       ///< share.partition.max.record.locks.
  bool read_committed = false;    ///< share.isolation.level.
  bool allows_renewal = true;     ///< share.renew.acknowledge.enable.

  /// errors.deadletterqueue.topic.name; empty if the group has no dead letters.
  std::string dead_letter_topic = {};
  bool copies_dead_records = false;  ///< errors.deadletterqueue.copy.record.enable.
  /// taffrail.share.copy.topics, separated by commas; empty allows copies from every topic.
  std::string copied_topics = {};

  Duration backoff = {};         ///< taffrail.share.backoff.ms; zero retries at once.
  Duration backoff_max = 900_s;  ///< taffrail.share.backoff.max.ms.
  Duration delay = {};           ///< taffrail.share.delay.ms.
  int32_t waiting_max = 10'000;  ///< taffrail.share.max.waiting.
  bool orders_by_key = false;    ///< taffrail.share.order is key.
  /// taffrail.share.filter: "key=EXPRESSION" or "header.NAME=EXPRESSION"; empty takes all records.
  std::string filter = {};
  bool limits_records = false;  ///< taffrail.share.acquire.mode is record_limit.
  int32_t free_closes = 0;      ///< taffrail.share.free.closes.

  bool operator==(const Config&) const = default;
};

}  // namespace taffrail::queue
