// A client's side of one share session (KIP-932): its epoch, its partitions, the records that it
// holds, and the acknowledgements that it has not sent yet. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"

namespace taffrail::client {

/// A topic's id and the index of a partition.
using ShareKey = std::pair<TopicId, int32_t>;
using AcknowledgementBatches = std::vector<protocol::AcknowledgementBatch>;
using Acknowledgements = std::map<ShareKey, AcknowledgementBatches>;

class ShareSession {
 public:
  bool is_open() const { return epoch_ != protocol::kOpenShareSession; }
  bool has_acknowledgements() const { return !outcomes_.empty() || !renewals_.empty(); }
  /// Renewals travel alone, so that a refused renewal does not void an acceptance. They take turns
  /// with the other acknowledgements.
  bool renews_next() const { return !renewals_.empty() && (!has_renewed_ || outcomes_.empty()); }

  /// The partitions in which it holds records.
  std::vector<ShareKey> held_partitions() const;
  /// The offsets from `first` up to, not including, `end` were acquired.
  void hold(const ShareKey& key, Offset first, Offset end);
  /// Notes `type` for the offsets of the range that are held, and returns their number.
  /// `delay_ms` is AcknowledgementBatch::release_delay_ms.
  int64_t acknowledge(const ShareKey& key, Offset first, Offset end, protocol::AcknowledgeType type,
                      int64_t delay_ms = -1);
  /// Notes a renewal for every offset that is held.
  void renew_all();
  /// Forgets a partition's locks. Returns the acknowledgements that can no longer be sent.
  Acknowledgements drop(const ShareKey& key);
  /// Forgets the session, so that the next fetch opens a new one. Returns the same as drop().
  Acknowledgements reset();

  // These set the epoch and the topics of the next request, and return its acknowledgements.

  /// `wanted` is sorted. The request names only the difference from the last fetch.
  Acknowledgements fill(protocol::ShareFetchRequest& request, std::vector<ShareKey> wanted);
  /// The session is open. With `closes`, this is its last request, and has no renewals.
  Acknowledgements fill(protocol::ShareAcknowledgeRequest& request, bool closes);

 private:
  int32_t next_epoch();

  int32_t epoch_ = protocol::kOpenShareSession;
  std::vector<ShareKey> fetched_;  ///< The partitions of the session, sorted.
  /// Each range's first offset, by its end. Acknowledging in order then changes no key.
  std::map<ShareKey, std::map<Offset, Offset>> held_;
  Acknowledgements outcomes_;
  Acknowledgements renewals_;
  bool has_renewed_ = false;  ///< The last request had renewals.
};

}  // namespace taffrail::client
