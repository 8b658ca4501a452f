// Authorized operations in responses: one bit per Kafka AclOperation. There are no ACLs, so every
// operation on the resource type is allowed.
#pragma once

#include <cstdint>
#include <initializer_list>

namespace taffrail::handlers {

enum class Operation : uint8_t {
  kRead = 3,
  kWrite = 4,
  kCreate = 5,
  kDelete = 6,
  kAlter = 7,
  kDescribe = 8,
  kClusterAction = 9,
  kDescribeConfigs = 10,
  kAlterConfigs = 11,
  kIdempotentWrite = 12,
};

constexpr int32_t bits_of(std::initializer_list<Operation> operations) {
  int32_t bits = 0;
  for (const Operation operation : operations) bits |= 1 << static_cast<int>(operation);
  return bits;
}

inline constexpr int32_t kAllOnTopic = bits_of(
    {Operation::kRead, Operation::kWrite, Operation::kCreate, Operation::kDelete, Operation::kAlter,
     Operation::kDescribe, Operation::kDescribeConfigs, Operation::kAlterConfigs});
inline constexpr int32_t kAllOnGroup =
    bits_of({Operation::kRead, Operation::kDelete, Operation::kDescribe,
             Operation::kDescribeConfigs, Operation::kAlterConfigs});
inline constexpr int32_t kAllOnCluster =
    bits_of({Operation::kCreate, Operation::kAlter, Operation::kDescribe, Operation::kClusterAction,
             Operation::kDescribeConfigs, Operation::kAlterConfigs, Operation::kIdempotentWrite});

}  // namespace taffrail::handlers
