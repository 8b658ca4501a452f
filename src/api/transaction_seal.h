// Keeps __transaction_state from being deleted under an unfinished transaction, which might then
// commit in only some of its partitions (I-T14).
//
// The broker that gets the request asks every coordinator. Each confirms that it has no unfinished
// transaction, and begins none for a while. Neither do its followers, if they begin to lead.
#pragma once

#include <string_view>

#include "api/context.h"
#include "net/peer_channel.h"

namespace taffrail::handlers {

inline constexpr std::string_view kSealService = "seal-transactions";
/// The deletion has to be submitted with at most this timeout, which is far below a seal's length.
inline constexpr Duration kSealedDeletionMax = 10_s;

enum class SealStep : uint8_t { kLift, kConfirm, kSeal };

/// Answers kSealService for any shard of this broker.
Result<Chain> serve_seal(Task& task, BrokerContext& broker, const Slice& body);

class TransactionSeal {
 public:
  /// `topic` is __transaction_state.
  TransactionSeal(BrokerContext& broker, const TopicRecord& topic);
  /// Errors: kRefused, with the reason and the remedy for the client. Nothing is sealed then.
  Result<> set(Task& task);
  /// Lets transactions begin again, after a deletion that has certainly had no effect.
  void lift(Task& task);

 private:
  /// Returns the id of an unfinished transaction, or nothing.
  Result<Slice> seal(Task& task, int32_t partition);
  Result<Slice> ask(Task& task, BrokerId node, int32_t partition, SealStep step);

  BrokerContext& broker_;
  const TopicId topic_;
  const uint64_t token_;
  std::vector<std::vector<ReplicaId>> replicas_;  ///< By partition.
  int32_t sealed_ = 0;                            ///< So many partitions may have the seal.
};

}  // namespace taffrail::handlers
