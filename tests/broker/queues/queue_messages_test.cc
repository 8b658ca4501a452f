// Goal: the messages about queues survive their bytes, and damaged bytes are refused. Method: one
// envelope with every kind of message is decoded whole, cut short, and with each byte changed.
#include "node/exchange/queue_messages.h"

#include <gtest/gtest.h>

namespace taffrail::test {
namespace {

Slice every_queue_message() {
  const PartitionKey key{{1, 2}, 3};
  const group::QueueOrder order{7, false, group::QueueStart::kAtOffset, Offset(9), /*adopts=*/true};
  group::QueueReport report{.start_offset = Offset(4), .leader_epoch = 5, .lag = 6};
  report.error_message = "why";
  report.queue = {1, 2, 3, 4, 5, "locks"};
  QueueEnvelope envelope{ShardId(1), ShardId(2), {}};
  envelope.messages = {{1, QueueOrderMessage{key, "g", order, {key, {LogIndex(11), Term(12)}}}},
                       {2, QueueQuestion{key, "g", true}},
                       {3, DeadLettersMessage{key, Slice("batch")}},
                       {4, QueueVerdict{QueueVerdict::Kind::kRefused, "full"}},
                       {5, report},
                       {6, QueueCensus{key, {{4, 5}, 6}, {7, 8}}},
                       {7, QueueUse{key, {{4, 5}, 6}, "g", 7}}};
  return encode_envelope(envelope);
}

TEST(QueueMessages, DecodeToWhatWasEncoded) {
  const Slice bytes = every_queue_message();
  EXPECT_EQ(as_text(encode_envelope(decode_queue_envelope(bytes).value())), as_text(bytes));
}

TEST(QueueMessages, AreRefusedOrKeptExactlyWhenDamaged) {
  const std::string whole(as_text(every_queue_message()));
  EXPECT_FALSE(decode_queue_envelope(as_bytes(whole + "x")));
  for (size_t at = 0; at < whole.size(); ++at) {
    EXPECT_FALSE(decode_queue_envelope(as_bytes(whole.substr(0, at))));
    std::string changed = whole;
    changed[at] = '\xff';
    if (const auto decoded = decode_queue_envelope(as_bytes(changed))) {
      EXPECT_EQ(as_text(encode_envelope(*decoded)), changed) << at;
    }
  }
}

}  // namespace
}  // namespace taffrail::test
