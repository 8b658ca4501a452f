// The mirrors of one shard, as handlers and metrics see them. mirror/service.h implements this.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "runtime/scheduler.h"

namespace taffrail {

struct MirrorReply;
struct MirrorRequest;
template <class Request, class Reply>
struct PrivateRequests;
using MirrorRequests = PrivateRequests<MirrorRequest, MirrorReply>;

/// One mirror's figures, over the partitions that a shard leads.
struct MirrorFigures {
  int64_t partitions = 0;
  int64_t stopped = 0;
  int64_t lag_records = 0;  ///< The sum.
  int64_t lag_ms = 0;       ///< The maximum.
  uint64_t copied_bytes = 0;
  int64_t round_age_ms = -1;  ///< Only the shard that runs the rounds knows it.
};

class Mirrors {
 public:
  virtual ~Mirrors() = default;
  virtual const MirrorRequests& requests() const = 0;
  /// Takes the request to the shards and brokers that it concerns. The caller checks the rights.
  virtual MirrorReply serve(Task& task, const MirrorRequest& request) = 0;
  /// By the mirror's name.
  virtual std::map<std::string, MirrorFigures> figures() const = 0;
};

}  // namespace taffrail
