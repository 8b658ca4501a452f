// A single-threaded load generator. It costs little CPU because requests are built in advance.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "record/compression.h"
#include "wire.h"

namespace taffrail::bench {

/// Frames of Produce v7, one for each partition, with one batch each and acks=all.
struct Requests {
  std::vector<std::string> frames;
  uint32_t batch_bytes = 0;
  uint32_t records = 0;
};
/// Batches of at most `batch_bytes` of records of `record_bytes`, at least one. With a codec the
/// records are text that compresses to about half, and `batch_bytes` is their size before that.
Requests build_produces(const std::string& topic, int32_t partitions, uint32_t batch_bytes,
                        uint32_t record_bytes, Codec codec = Codec::kNone);

/// Seconds, each the time one request took.
struct Latencies {
  std::vector<float> all;
  double quantile(double q);
};

struct Outcome {
  uint64_t requests = 0;
  uint64_t bytes = 0;  ///< Batch bytes, sent or received.
  double began = 0;    ///< When the first request of produce_open() was due.
  double seconds = 0;
  Latencies latency;
};

/// Sends until `bytes` of batches are acknowledged: `connections`, each with `depth` requests on
/// the way. Connection i sends to partitions i, i + connections... `on_sent` hears of each batch's
/// size.
Outcome produce_closed(
    const Leaders& leaders, const Requests& requests, int connections, int depth, uint64_t bytes,
    const std::function<void(uint32_t)>& on_sent = [](uint32_t) {});

/// One request every 1/`rate` seconds, whatever the answers do; latency counts from when it should
/// have been sent.
Outcome produce_open(const Leaders& leaders, const Requests& requests, int connections, double rate,
                     double seconds);

/// Reads from offset 0 of each partition on, and again, until `bytes` have come; one partition per
/// connection, depth 1. With `bytes_per_second` it pauses so that it reads no faster.
Outcome fetch_closed(const Leaders& leaders, const std::string& topic, int connections,
                     uint32_t max_bytes, uint64_t bytes,
                     std::optional<double> bytes_per_second = {});

struct Sample {
  double due = 0;
  float latency = 0;
};

/// Runs a producer and a consumer for each partition of an empty topic, and returns the time from
/// when each batch was due until its consumer had it. `rate` batches are due each second, whatever
/// the broker does. Without a rate, each producer keeps five requests in flight. The producers stop
/// when `goes_on`, which gets the number of batches sent, returns false.
std::vector<Sample> deliver(const Leaders& leaders, const std::string& topic,
                            const Requests& requests, std::optional<double> rate,
                            const std::function<bool(uint64_t)>& goes_on);

}  // namespace taffrail::bench
