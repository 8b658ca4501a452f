// Goal: the messages between brokers keep their bytes, and damaged ones are refused or read as what
// they say. Method: one envelope with every kind, cut and changed at each byte.
#include "txn/messages.h"

#include <gtest/gtest.h>

namespace taffrail::txn {
namespace {

Slice envelope_of_every_kind() {
  const PartitionKey key{TopicId{}, 3};
  const TransactionMark mark{ProducerId(7), ProducerEpoch(2), true, 2, 1000, Term(4), Term(5)};
  return encode_envelope(
      {ShardId(1),
       ShardId(2),
       {{1, JoinMessage{key, key, "t", {"tx", ProducerId(7), ProducerEpoch(1), 2}}},
        {2, Joined{JoinVerdict::kFenced, 1000, Term(4)}},
        {3, MarkMessage{key, mark}},
        {4, Marked::kReplaced}}});
}

TEST(TransactionMessages, HaveTheSizesThatTheManualGives) {
  const Slice bytes = envelope_of_every_kind();
  EXPECT_EQ(bytes.size(), 9u + 4 * 9 + 62 + 17 + 56 + 1);
  EXPECT_EQ(encode_envelope(decode_envelope(bytes).value()), bytes);
}

TEST(TransactionMessages, DamagedOnesAreRefusedOrReadAsTheyStand) {
  const Slice bytes = envelope_of_every_kind();
  for (size_t at = 0; at < bytes.size(); ++at) {
    EXPECT_FALSE(decode_envelope(bytes.view().first(at))) << at;
    std::string changed(as_text(bytes));
    changed[at] = '\xff';
    const Result<Envelope> read = decode_envelope(as_bytes(changed));
    if (!read) continue;
    EXPECT_EQ(as_text(encode_envelope(*read)), changed) << at;
  }
}

}  // namespace
}  // namespace taffrail::txn
