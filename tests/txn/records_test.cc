// Goal: what stands in __transaction_state can be read by Kafka's own tools, and says everything
// that a coordinator knows. Method: there and back for each state; the bytes of a record by hand.
// The layouts themselves are compared in tests/protocol/golden_test.cc.
#include "txn/records.h"

#include <gtest/gtest.h>

#include "protocol/codec.h"
#include "protocol/records/transaction_records.h"
#include "record/builder.h"
#include "txn/table.h"

namespace taffrail::txn {
namespace {

Transaction example(Status status) {
  Transaction t;
  t.status = status;
  t.producer = {ProducerId(5), ProducerEpoch(2)};
  t.timeout_ms = 60'000;
  t.updated_ms = 1000;
  t.start_ms = 900;
  if (status == Status::kOngoing || t.is_being_ended())
    t.partitions = {{{{1, 1}, 0}, "a"}, {{{1, 1}, 3}, "a"}, {{{1, 2}, 0}, "b"}};
  return t;
}

TEST(TransactionRecords, SayAllThatIsKnown) {
  for (int status = 0; status <= 5; ++status) {
    Transaction t = example(static_cast<Status>(status));
    for (const Identity last : {Identity{}, Identity{ProducerId(5), ProducerEpoch(1)},
                                Identity{ProducerId(4), ProducerEpoch(32'766)}}) {
      t.last = last;
      t.next_producer = t.is_being_ended() ? ProducerId(9) : kNoProducer;
      const auto [key, value] = encode("id", t);
      const auto record = decode(key, value->view());
      ASSERT_TRUE(record.has_value() && record->has_value()) << status;
      EXPECT_EQ((*record)->id, "id");
      EXPECT_EQ((*record)->transaction, t) << status_name(t.status);
    }
  }
}

TEST(TransactionRecords, AreThoseOfKafka) {
  const auto [key, value] = encode("id", example(Status::kOngoing));
  EXPECT_EQ(to_hex(key), "000000026964");
  const auto read =
      protocol::decode<protocol::TransactionLogValue>(Slice(value->view().subspan(2)), 1);
  ASSERT_TRUE(read.has_value());
  EXPECT_EQ(read->transaction_status, 1);
  EXPECT_EQ(read->client_transaction_version, 2);
  ASSERT_EQ(read->transaction_partitions->size(), 2u);
  EXPECT_EQ(read->transaction_partitions->at(0).partition_ids, (std::vector<int32_t>{0, 3}));
  const auto empty = encode("id", example(Status::kEmpty)).second;
  EXPECT_EQ(protocol::decode<protocol::TransactionLogValue>(Slice(empty->view().subspan(2)), 1)
                ->transaction_partitions,
            std::nullopt);
}

TEST(TransactionRecords, HaveTheLayoutThatKafkaWrites) {
  const Slice bytes(from_hex(
      "c18b9e4fa4343de37fff00004000450208f09f9a807800790234cb71a3009d4ea25491d09c6d2478189fd7"
      "6be20c05000800000001000000000108bbc89772c48ab8b8020200ff030200005e01a7"));
  const auto read = protocol::decode<protocol::TransactionLogValue>(bytes, 1);
  ASSERT_TRUE(read.has_value()) << read.error().text();
  EXPECT_EQ(read->producer_id, ProducerId(-4500329337732186653));
  EXPECT_EQ(read->previous_producer_id, ProducerId(4294967296));
  EXPECT_EQ(read->next_producer_id, ProducerId(-4915512474095404872));
  EXPECT_EQ(read->next_producer_epoch, ProducerEpoch(0));
  EXPECT_EQ(read->client_transaction_version, 255);
  EXPECT_EQ(read->transaction_start_timestamp_ms, 2627877457363722764);
  EXPECT_EQ(to_hex(protocol::encode(*read, 1)->flat()), to_hex(bytes));
}

TEST(TransactionRecords, MalformedRecordsAreErrors) {
  const auto [key, value] = encode("id", example(Status::kEmpty));
  EXPECT_FALSE(decode(ByteView(), std::nullopt).has_value());
  EXPECT_FALSE(decode(key, value->view().subspan(0, 9)).has_value());
  EXPECT_FALSE(decode(key, Slice(from_hex("0002")).view()).has_value()) << "a newer version";
  const auto other = decode(Slice(from_hex("000100")).view(), std::nullopt);
  ASSERT_TRUE(other.has_value());
  EXPECT_FALSE(other->has_value()) << "a newer type of record";
}

TEST(TransactionTable, TheLastRecordOfAnIdCounts) {
  BatchBuilder batch;
  const auto add = [&](const std::string& id, const std::optional<Transaction>& transaction) {
    const auto [key, value] = encode(id, transaction);
    batch.add(1000, key.view(), value ? std::optional<ByteView>(value->view()) : std::nullopt);
  };
  add("a", example(Status::kEmpty));
  add("a", example(Status::kOngoing));
  add("b", example(Status::kEmpty));
  add("b", std::nullopt);
  const Slice bytes = batch.finish();
  Table table;
  ASSERT_TRUE(table.apply(*BatchView::parse(bytes)).has_value());
  ASSERT_EQ(table.all().size(), 1u);
  EXPECT_EQ(*table.find("a"), example(Status::kOngoing));
  const auto loaded = Table::load(table.save());
  ASSERT_TRUE(loaded.has_value());
  EXPECT_EQ(*loaded, table);
  EXPECT_FALSE(Table::load(table.save().view().subspan(0, 9)).has_value());
}

}  // namespace
}  // namespace taffrail::txn
