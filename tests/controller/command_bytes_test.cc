// Goal: commands and records are the bytes that the first release writes and reads, in either
// direction. Method: one of each with something in every field, and what that release makes of it.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "controller/commands.h"

namespace taffrail {
namespace {

std::string hex_of(const Slice& bytes) {
  std::string out;
  for (const uint8_t byte : bytes.view()) out += fmt::format("{:02x}", byte);
  return out;
}

const TopicId kTopicId{0x0102030405060708, 0x1112131415161718};
const ReplicaId kFirst{BrokerId(1), {0x21, 0x22}};
const ReplicaId kSecond{BrokerId(2), {0x31, 0x32}};

BrokerRecord broker() {
  BrokerRecord broker;
  broker.replica = kFirst;
  broker.incarnation = 7;
  broker.internal = {"in", 1};
  broker.listeners = {{"A", {"a", 2}}, {"B", {"b", 3}}};
  broker.rack = "r";
  return broker;
}
BrokerRecord broker_of_two_disks() {
  BrokerRecord two = broker();
  two.more_disks = {{0x41, 0x42}};
  return two;
}
PartitionRecord partition() {
  PartitionRecord partition;
  partition.replicas = {kFirst, kSecond};
  partition.revision = 9;
  return partition;
}

std::vector<ControllerCommand> commands() {
  using Op = AlterConfigsCommand::Op;
  using Type = UpdateFeaturesCommand::Type;
  return {
      CreateTopicsCommand{{{"t", 3, 2, {{0, {BrokerId(1), BrokerId(2)}}}, {{"k", "v"}}}}, true},
      DeleteTopicsCommand{{{"t", {}}, {std::nullopt, kTopicId}}},
      CreatePartitionsCommand{{{"t", 5, {{{BrokerId(1)}, {BrokerId(2)}}}}, {"u", 6, {}}}, true},
      AlterConfigsCommand{
          {{2, "t", {{"k", Op::kSet, "v"}, {"l", Op::kSubtract, std::nullopt}}}, {4, "", {}}},
          true},
      RegisterBrokerCommand{broker()},
      RegisterBrokerCommand{broker_of_two_disks()},
      AllocateProducerIdsCommand{BrokerId(3)},
      MovePartitionsCommand{{{"t", 1, {{BrokerId(2), BrokerId(1)}}}, {"u", 2, {}}}, false},
      FinishMoveCommand{kTopicId, 4, 11},
      DescribeQuorumCommand{},
      UnregisterBrokerCommand{BrokerId(4), true},
      UpdateFeaturesCommand{{{"f", 1, Type::kUnsafeDowngrade}}, true},
      ChangeVoterCommand{kSecond, true},
      AlterQuotasCommand{{{{{"user", "u"}, {"client-id", std::nullopt}}, {{"q", 1.5, true}}}},
                         true},
  };
}

std::vector<MetadataRecord> records() {
  return {
      RegisterBroker{broker()},
      CreateTopic{{kTopicId, "t", {partition()}, {{"k", "v"}}}},
      DeleteTopic{kTopicId},
      AddPartitions{kTopicId, {partition()}},
      SetConfigs{kTopicId, {{"k", "v"}}},
      AllocateProducerIds{BrokerId(3), 1000},
      MovePartition{kTopicId, 1, {kSecond, kFirst}},
      FinishMove{kTopicId, 1, 12},
      UnregisterBroker{BrokerId(4)},
      SetMetadataVote{BrokerId(1), true},
      SetMetadataVote{BrokerId(1), std::nullopt},
      SetFeature{"f", 2},
      SetBrokerConfigs{BrokerId(1), {{"k", "v"}}},
      SetGroupConfigs{"g", {{"k", "v"}}},
      SetQuotas{{{"user", "u"}, {"client-id", std::nullopt}}, {{"q", 2.5}}},
      RegisterBroker{broker_of_two_disks()},
  };
}

ControllerReply reply() {
  ControllerReply reply;
  reply.items = {{protocol::ErrorCode::kInvalidRequest, "m", "n", kTopicId, 3, 2}};
  reply.first_producer_id = 5;
  reply.producer_id_count = 6;
  return reply;
}
ControllerReply reply_of_quorum() {
  ControllerReply out = reply();
  out.quorum = QuorumView{BrokerId(1), 2, 3, {{kFirst, true, 4, 5, 6}}};
  return out;
}

const char* const kCommands[] = {
    "010101000000010000000174000000030002000000010000000000000002000000010000000200000001"
    "000000016b0000000176",
    "010200000002010000000174000000000000000000000000000000000001020304050607081112131415"
    "161718",
    "010301000000020000000174000000050100000002000000010000000100000001000000020000000175"
    "0000000600",
    "0104010000000202000000017400000002000000016b00010000000176000000016c0300040000000000"
    "000000",
    "01050000000100000000000000210000000000000022000000000000000700000002696e000100000002"
    "000000014100000001610002000000014200000001620003010000000172",
    "010e0000000100000000000000210000000000000022000000000000000700000002696e000100000002"
    "000000014100000001610002000000014200000001620003010000000172010000000000000041000000"
    "0000000042",
    "010600000003",
    "010700000000020000000174000000010100000002000000020000000100000001750000000200",
    "01080102030405060708111213141516171800000004000000000000000b",
    "0109",
    "010a0000000401",
    "010b01000000010000000166000103",
    "010c000000020000000000000031000000000000003201",
    "010d010000000100000002000000047573657201000000017500000009636c69656e742d696400000000"
    "0100000001713ff800000000000001",
};
const char* const kRecords[] = {
    "010000000101000000460000000100000000000000210000000000000022000000000000000700000002"
    "696e000100000002000000014100000001610002000000014200000001620003010000000172",
    "0100000001020000005b0102030405060708111213141516171800000001740000000100000002000000"
    "010000000000000021000000000000002200000002000000000000003100000000000000320000000000"
    "00000900000001000000016b0000000176",
    "0100000001030000001001020304050607081112131415161718",
    "010000000104000000480102030405060708111213141516171800000001000000020000000100000000"
    "00000021000000000000002200000002000000000000003100000000000000320000000000000009",
    "0100000001050000001e0102030405060708111213141516171800000001000000016b0000000176",
    "0100000001060000000c0000000300000000000003e8",
    "020000000107000000400102030405060708111213141516171800000001000000020000000200000000"
    "0000003100000000000000320000000100000000000000210000000000000022",
    "0200000001080000001c0102030405060708111213141516171800000001000000000000000c",
    "0300000001090000000400000004",
    "03000000010a00000006000000010101",
    "03000000010a000000050000000100",
    "03000000010b0000000700000001660002",
    "03000000010c000000120000000100000001000000016b0000000176",
    "03000000010d00000013000000016700000001000000016b0000000176",
    "03000000010e000000310000000200000009636c69656e742d6964000000000475736572010000000175"
    "0000000100000001714004000000000000",
    "04000000010f000000570000000100000000000000210000000000000022000000000000000700000002"
    "696e00010000000200000001410000000161000200000001420000000162000301000000017201000000"
    "00000000410000000000000042",
};
const char* const kReplies[] = {
    "010000000000000005000000000000000600000001002a000000016d000000016e010203040506070811"
    "12131415161718000000030002",
    "020000000000000005000000000000000600000001002a000000016d000000016e010203040506070811"
    "121314151617180000000300020000000100000000000000020000000000000003000000010000000100"
    "00000000000021000000000000002201000000000000000400000000000000050000000000000006",
};

Slice bytes_of(std::string_view hex) {
  ByteWriter out;
  for (size_t i = 0; i < hex.size(); i += 2)
    out.u8(static_cast<uint8_t>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16)));
  return Slice(out.view());
}

TEST(CommandBytes, AreThoseOfTheFirstRelease) {
  const std::vector<ControllerCommand> all = commands();
  ASSERT_EQ(all.size(), std::size(kCommands));
  for (size_t i = 0; i < all.size(); ++i) {
    EXPECT_EQ(hex_of(encode_command(all[i])), kCommands[i]) << "command " << i;
    const auto read = decode_command(bytes_of(kCommands[i]));
    ASSERT_TRUE(read) << "command " << i << ": " << read.error().text();
    EXPECT_EQ(read->index(), all[i].index());
    EXPECT_EQ(hex_of(encode_command(*read)), kCommands[i]) << "command " << i;
  }
}

TEST(CommandBytes, RecordsMatchTheFirstRelease) {
  const std::vector<MetadataRecord> all = records();
  ASSERT_EQ(all.size(), std::size(kRecords));
  for (size_t i = 0; i < all.size(); ++i) {
    EXPECT_EQ(hex_of(encode_records({all[i]})), kRecords[i]) << "record " << i;
    const auto read = decode_records(bytes_of(kRecords[i]));
    ASSERT_TRUE(read) << "record " << i << ": " << read.error().text();
    EXPECT_EQ(*read, std::vector{all[i]}) << "record " << i;
  }
}

TEST(CommandBytes, RepliesMatchTheFirstRelease) {
  const ControllerReply all[] = {reply(), reply_of_quorum()};
  for (size_t i = 0; i < std::size(all); ++i) {
    EXPECT_EQ(hex_of(encode_reply(all[i])), kReplies[i]) << "reply " << i;
    const auto read = decode_reply(bytes_of(kReplies[i]));
    ASSERT_TRUE(read) << "reply " << i << ": " << read.error().text();
    EXPECT_EQ(*read, all[i]) << "reply " << i;
  }
}

// A count may claim more than the bytes hold, and an enumeration a value that is none.
TEST(CommandBytes, ThatLieAreRefused) {
  EXPECT_FALSE(decode_command(bytes_of("010100ffffffff")));
  EXPECT_FALSE(decode_command(bytes_of("0163")));
  std::string update = kCommands[11];
  update.replace(update.size() - 2, 2, "07");
  EXPECT_FALSE(decode_command(bytes_of(update)));
}

}  // namespace
}  // namespace taffrail
