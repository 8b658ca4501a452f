#include "controller/configs/throttles.h"

#include <algorithm>

namespace taffrail {
namespace {

// Larger rates limit nothing, and would overflow the bucket's arithmetic.
constexpr ByteCount kThrottleRateMax = 1'000'000'000'000;
// A burst runs at the speed of the disk, and the syncs of other partitions wait behind it.
constexpr int64_t kThrottleBurstMs = 5;

bool lists_replica(const TopicRecord& topic, std::string_view config, int32_t partition,
                   BrokerId broker) {
  const auto set = topic.configs.find(config);
  if (set == topic.configs.end()) return false;
  return std::ranges::any_of(config_list(set->second), [&](std::string_view element) {
    const size_t colon = element.find(':');
    if (colon == std::string_view::npos) return element == "*";
    return config_number(element.substr(0, colon)) == partition &&
           config_number(element.substr(colon + 1)) == broker.value;
  });
}

std::optional<ByteCount> configured_rate(const ClusterImage& image, BrokerId broker,
                                         std::string_view config) {
  for (const ConfigMap* set : {&image.settings().configs_of(broker), &image.cluster_configs()})
    if (const auto at = set->find(config); at != set->end())
      return static_cast<ByteCount>(config_number(at->second));
  return std::nullopt;
}

}  // namespace

ThrottleRates throttle_rates(const ClusterImage& image, const PartitionKey& key, BrokerId leader,
                             BrokerId follower) {
  const PartitionRecord* partition = image.find_partition(key);
  if (partition == nullptr) return {};
  ThrottleRates rates;
  const bool is_resized = image.find_topic(key.topic)->replication_factor > 0 &&
                          partition->replicas.size() > partition->original.size();
  rates.is_for_balancer = partition->moving() && (partition->by_balancer || is_resized);
  const auto rate_of = [&](BrokerId broker, std::string_view rate_config, std::string_view list) {
    std::optional<ByteCount> rate = configured_rate(image, broker, rate_config);
    if (rates.is_for_balancer)
      rate = rate.value_or(kBalancerRateDefault);
    else if (rate && !lists_replica(*image.find_topic(key.topic), list, key.partition, broker))
      rate.reset();
    return rate > kThrottleRateMax ? std::nullopt : rate;
  };
  rates.leader =
      rate_of(leader, "leader.replication.throttled.rate", "leader.replication.throttled.replicas");
  rates.follower = rate_of(follower, "follower.replication.throttled.rate",
                           "follower.replication.throttled.replicas");
  return rates;
}

Duration ThrottleBucket::charge(Instant now, ByteCount rate, uint32_t bytes) {
  constexpr int64_t kOwedMax = INT64_MAX / 4;
  constexpr int64_t kElapsedMsMax = 1'000'000;
  const auto per_ms = static_cast<int64_t>(std::min(rate, kThrottleRateMax));
  const int64_t elapsed_ms = (now - drained_at_.value_or(now)).ms();
  drained_at_ = drained_at_.value_or(now) + Duration::from_ms(elapsed_ms);
  // The bytes are added first, so that the time which it took to read them counts in full.
  owed_millibytes_ = std::min(owed_millibytes_ + int64_t{bytes} * 1000, kOwedMax);
  owed_millibytes_ = std::max(owed_millibytes_ - per_ms * std::min(elapsed_ms, kElapsedMsMax),
                              -per_ms * kThrottleBurstMs);
  if (per_ms == 0) return 1_s;
  if (owed_millibytes_ <= 0) return {};
  return Duration::from_ms(std::min<int64_t>(owed_millibytes_ / per_ms + 1, 1000));
}

}  // namespace taffrail
