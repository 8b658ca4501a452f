// What an operator sets about transactions; the names are those of Kafka's broker configs.
#pragma once

#include <cstdint>

#include "base/units.h"

namespace taffrail::txn {

struct Options {
  int32_t partitions = 50;             ///< transaction.state.log.num.partitions.
  int16_t replicas = 3;                ///< transaction.state.log.replication.factor.
  Duration timeout_max = 900_s;        ///< transaction.max.timeout.ms.
  Duration id_expiration = 604'800_s;  ///< transactional.id.expiration.ms.
  /// transaction.remove.expired.transaction.cleanup.interval.ms.
  Duration expiration_check = 3600_s;
  /// The first epoch of a new transactional id. Tests raise it so that epochs run out soon.
  int16_t first_epoch = 0;
  bool operator==(const Options&) const = default;
};

}  // namespace taffrail::txn
