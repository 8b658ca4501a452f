// An extension of DescribeCluster: the broker responds only once its metadata has every change that
// was acknowledged before the request. Kafka and earlier versions ignore the tagged field.
#pragma once

#include <cstdint>

namespace taffrail::protocol {

inline constexpr uint32_t kCatchUpTag = 10042;

}  // namespace taffrail::protocol
