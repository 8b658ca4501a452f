// Goal: a dead letter has Kafka's headers and its whole record, or is not made. Method:
// batches are built, and read back.
#include "queue/dead_letters.h"

#include <gmock/gmock.h>

#include "queue/support/queue_world.h"

namespace taffrail::queue::test {
namespace {

using testing::ElementsAre;
using enum DeadLetterBatch::Fit;

constexpr Status kRejectedOnce{State::kDying, Reason::kRejected, 1};

// "key|value" and then "name=value" for each header, for each letter.
std::vector<std::vector<std::string>> read_letters(const Slice& bytes) {
  const auto text = [](std::optional<ByteView> v) { return std::string(v ? as_text(*v) : "null"); };
  std::vector<std::vector<std::string>> letters;
  RecordWalk records = RecordWalk::open(BatchView::parse(bytes).value()).value();
  while (auto record = records.next().value()) {
    letters.push_back({text(record->key) + "|" + text(record->value)});
    while (const auto header = record->headers.next())
      letters.back().push_back(text(header->key) + "=" + text(header->value));
  }
  return letters;
}

DeadLetterBatch::Fit copy_into(DeadLetterBatch& letters, const Sent& sent, int64_t offset = 7) {
  const Slice batch = batch_of({sent}, 0, {.base_offset = Offset(offset)});
  return letters.add_copy(*RecordWalk::open(*BatchView::parse(batch))->next().value(),
                          kRejectedOnce);
}

TEST(DeadLetters, HaveKafkasSixHeaders) {
  DeadLetterBatch letters({"jobs", 3, "g", 1000, 1_MiB});
  ASSERT_EQ(letters.add(Offset(41), {State::kDying, Reason::kExhausted, 5}), kAdded);
  EXPECT_THAT(
      read_letters(letters.finish()).at(0),
      ElementsAre("null|null", "__dlq.errors.topic=jobs", "__dlq.errors.partition=3",
                  "__dlq.errors.offset=41", "__dlq.errors.group=g", "__dlq.errors.delivery.count=5",
                  "__dlq.errors.message=Offset delivery count exceeded the threshold."));
}

TEST(DeadLetters, ACopyKeepsItsOwnHeadersButNotThoseOfAnEarlierLetter) {
  DeadLetterBatch letters({"jobs", 3, "g", 1000, 1_MiB});
  copy_into(letters, {"k", {{"trace", "1"}, {"__dlq.errors.offset", "2"}}, "v"});
  const std::vector<std::string> letter = read_letters(letters.finish()).at(0);
  ASSERT_EQ(letter.size(), 8u);
  EXPECT_EQ(letter[0], "k|v");
  EXPECT_EQ(letter[1], "trace=1");
  EXPECT_EQ(letter[7], "__dlq.errors.message=Offset rejected by client.");
}

TEST(DeadLetters, ALargeLetterIsCompressedByItselfOrRefused) {
  const std::string large(5000, 'x');
  DeadLetterBatch letters({"jobs", 3, "g", 1000, 2000});
  ASSERT_EQ(copy_into(letters, {"k", {}, large}, 1), kAdded);
  EXPECT_EQ(copy_into(letters, {"k", {}, "v"}, 2), kBatchIsFull);
  EXPECT_EQ(read_letters(letters.finish()).at(0).front(), "k|" + large);
  DeadLetterBatch tiny({"jobs", 3, "g", 1000, 100});
  EXPECT_EQ(copy_into(tiny, {"k", {}, large}), kTooLarge);
  EXPECT_TRUE(tiny.offsets().empty());
}

TEST(DeadLetters, ABatchStaysWithinTheTopicsLimit) {
  for (size_t size = 0; size < 3000; size += 37) {
    DeadLetterBatch letters({"jobs", 3, "g", 1000, 2500});
    int64_t added = 0;
    while (copy_into(letters, {"k", {}, std::string(size, 'v')}, added) == kAdded) ++added;
    ASSERT_GT(added, 0);
    EXPECT_THAT(letters.offsets(), ElementsAre(Span{Offset(0), Offset(added)}));
    EXPECT_LE(letters.finish().size(), 2500u);
  }
}

}  // namespace
}  // namespace taffrail::queue::test
