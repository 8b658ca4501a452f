#include "broker/support/stored_body.h"

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "api/routing/leaders.h"
#include "base/check.h"
#include "consensus/raft/configuration.h"
#include "consensus/raft/heartbeat.h"
#include "consensus/raft/wire.h"
#include "controller/commands.h"
#include "controller/image/cluster_image.h"
#include "controller/mirror/messages.h"
#include "controller/tier/messages.h"
#include "controller/trash_messages.h"
#include "group/mirror_mark.h"
#include "group/table.h"
#include "net/peer_wire.h"
#include "node/startup/founding.h"
#include "node/startup/identity.h"
#include "partition/command.h"
#include "partition/mirror/history.h"
#include "partition/producers/producers.h"
#include "queue/table.h"
#include "storage/segment/segment.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

std::string_view text_of(ByteView bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
ByteView bytes_of(const Slice& slice) { return slice.view(); }
ByteView bytes_of(const std::string& text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

template <class Decode, class Encode>
bool goes_round(ByteView bytes, const Decode& decode, const Encode& encode) {
  const auto first = decode(bytes);
  if (!first) {
    CHECK(!first.error().text().empty(), "a refusal says why");
    return false;
  }
  const auto once = encode(*first);
  const auto second = decode(bytes_of(once));
  CHECK(second.has_value(), "what was written is read");
  CHECK(encode(*second) == once, "reading and writing change nothing");
  return true;
}
template <class Decode>
bool is_judged(ByteView bytes, const Decode& decode) {
  const auto read = decode(bytes);
  CHECK(read.has_value() || !read.error().text().empty(), "a refusal says why");
  return read.has_value();
}

template <class T>
bool tier_goes_round(ByteView bytes) {
  return goes_round(bytes, decode_tier<T>, encode_tier<T>);
}

const PartitionKey kKey{TopicId{1, 2}, 3};

struct Loader {
  bool (*exercise)(ByteView);  ///< Whether it was taken.
  Slice (*example)();
};

NodeIdentity known() {
  NodeIdentity identity;
  identity.replica = {BrokerId(1), DiskId{1, 2}};
  identity.voters = {{identity.replica, {"n1", 9}}};
  return identity;
}

Slice copy(const std::string& text) { return Slice(bytes_of(text)); }

queue::Change queue_update() {
  return {.group = "g",
          .next = Offset(9),
          .outcomes = {{{Offset(1), Offset(4)}, {queue::State::kWaiting, {}, 1, 1, 1000}},
                       {{Offset(5), Offset(6)}, {queue::State::kDying, queue::Reason::kRejected}},
                       {{Offset(6), Offset(9)}, {queue::State::kLocked, {}, 1, 0, 30'000}}}};
}

queue::Table one_queue() {
  queue::Table table;
  table.apply({.kind = queue::Change::Kind::kOpen, .group = "g", .serial = 1});
  table.apply(queue_update());
  return table;
}

bool applies_to_queues(ByteView bytes) {
  if (!goes_round(bytes, PartitionCommand::decode, [](const auto& v) { return v.encode(); }))
    return false;
  queue::Table table = one_queue();
  table.apply(PartitionCommand::decode(bytes)->change);
  const Result<queue::Table> loaded = queue::Table::decode(table.encode());
  CHECK(loaded && *loaded == table, "any change leaves a table that a snapshot can hold");
  return true;
}

MirrorChange mirror_round() {
  MirrorChange change{MirrorChange::Kind::kSync, {{"m", "s"}, {"c"}}, {{"t", {}, 1}}};
  change.groups.push_back({"g", {{"share.delivery.count.limit", "3"}}});
  change.access.rules.push_back({.name = "t", .principal = "User:u"});
  change.access.quotas.push_back({{{"user", "u"}}, {{"producer_byte_rate", 1}}});
  change.access.users.push_back({.user = "u", .keys = security::ScramKeys{}});
  return change;
}

Result<MirrorHistory> decode_mirror_history(ByteView bytes) {
  ByteReader in(bytes);
  MirrorHistory history = MirrorHistory::decode(in);
  if (!in.done()) return fail(Errc::kCorrupt, "malformed");
  return history;
}

Slice encode_mirror_history(const MirrorHistory& history) {
  ByteWriter out;
  history.encode(out);
  return Slice(out.view());
}

constexpr std::array kLoaders = {
    Loader{[](ByteView b) {
             return goes_round(
                 b, [](ByteView x) { return NodeIdentity::decode(text_of(x)); },
                 [](const auto& v) { return v.encode(); });
           },
           [] { return copy(known().encode()); }},
    Loader{[](ByteView b) { return goes_round(b, decode_hard_state, encode_hard_state); },
           [] { return copy(encode_hard_state({})); }},
    Loader{[](ByteView b) { return goes_round(b, decode_log_state, encode_log_state); },
           [] { return copy(encode_log_state({})); }},
    Loader{[](ByteView b) { return goes_round(b, decode_configuration, encode_configuration); },
           [] {
             return encode_configuration(
                 {.voters = {{BrokerId(1), DiskId{1, 2}}, {BrokerId(2), DiskId{1, 3}}}});
           }},
    Loader{[](ByteView b) { return goes_round(b, decode_heartbeat, encode_heartbeat); },
           [] { return copy(encode_heartbeat({})); }},
    Loader{
        [](ByteView b) { return goes_round(b, decode_heartbeat_answer, encode_heartbeat_answer); },
        [] { return copy(encode_heartbeat_answer({})); }},
    Loader{[](ByteView b) { return is_judged(b, decode_envelope); },
           [] { return copy(encode_envelope(RaftEnvelope{})); }},
    Loader{[](ByteView b) { return goes_round(b, decode_records, encode_records); },
           [] {
             return encode_records(
                 {CreateTopic{{TopicId{1, 2}, "t", {{}}, {{"retention.ms", "1"}}}},
                  DeleteTopic{TopicId{1, 2}}});
           }},
    Loader{[](ByteView b) {
             return goes_round(b, ClusterImage::decode,
                               [](const ClusterImage& v) { return v.encode(); });
           },
           [] { return ClusterImage().encode(); }},
    Loader{[](ByteView b) { return goes_round(b, decode_command, encode_command); },
           [] {
             return encode_command(CreateTopicsCommand{
                 {NewTopic{.name = "t", .partition_count = 3, .replication_factor = 1}}, false});
           }},
    Loader{[](ByteView b) { return goes_round(b, decode_reply, encode_reply); },
           [] { return encode_reply({}); }},
    Loader{[](ByteView b) { return goes_round(b, decode_trash_request, encode_trash_request); },
           [] { return encode_trash_request({}); }},
    Loader{[](ByteView b) { return goes_round(b, decode_trash_reply, encode_trash_reply); },
           [] { return encode_trash_reply({.logs = {ClosedLog{}}, .topics = {DeletedTopic{}}}); }},
    Loader{[](ByteView b) {
             return goes_round(b, PartitionCommand::decode,
                               [](const PartitionCommand& v) { return v.encode(); });
           },
           [] { return PartitionCommand().encode(); }},
    Loader{applies_to_queues,
           [] {
             PartitionCommand command;
             command.kind = PartitionCommand::Kind::kQueue;
             command.change = queue_update();
             return command.encode();
           }},
    Loader{[](ByteView b) {
             return goes_round(b, queue::Table::decode, [](const auto& v) { return v.encode(); });
           },
           [] { return one_queue().encode(); }},
    Loader{[](ByteView b) {
             ProducerTable producers;
             return is_judged(b, [&](ByteView x) { return producers.decode(x); });
           },
           [] { return ProducerTable().encode(); }},
    Loader{[](ByteView b) { return is_judged(b, group::Table::load); },
           [] { return group::Table().save(); }},
    Loader{[](ByteView b) { return is_judged(b, Leaders::decode); },
           [] { return Leaders::encode({}); }},
    Loader{[](ByteView b) { return goes_round(b, decode_addresses, encode_addresses); },
           [] { return encode_addresses({{BrokerId(1), {"n1", 9}}}); }},
    Loader{[](ByteView b) { return is_judged(b, decode_discover); },
           [] { return encode_discover({known(), {"n1", 9}, {{"n1", 9}, {"n2", 9}}}); }},
    Loader{[](ByteView b) {
             return is_judged(b, [](ByteView whole) { return decode_greeting(whole); });
           },
           [] { return encode_greeting({}).sub(4, encode_greeting({}).size() - 4); }},
    Loader{[](ByteView b) { return is_judged(b, decode_call_head); },
           [] { return encode_call_head(1, "log"); }},
    Loader{[](ByteView b) { return is_judged(b, decode_answer_head); },
           [] { return encode_answer_head(1, nullptr); }},
    Loader{[](ByteView b) {
             return is_judged(b, [](ByteView x) { return parse_segment_header(x, "f"); });
           },
           [] { return copy(encode_segment_header(kKey, LogIndex(1), Offset(0))); }},
    Loader{[](ByteView b) {
             (void)is_judged(b, [](ByteView x) { return chunk_header_bytes(kKey, 4096, x); });
             return is_judged(b, [](ByteView x) { return parse_chunk(kKey, 4096, Slice(x)); });
           },
           [] {
             Entry entry;
             entry.meta.index = LogIndex(1);
             entry.payload = Slice(bytes_of(std::string("payload")));
             const uint32_t crc = 7;
             return copy(encode_chunk(kKey, 4096, std::span(&entry, 1), std::span(&crc, 1)).header);
           }},
    Loader{[](ByteView b) {
             return is_judged(b, [](ByteView x) { return parse_chunk(kKey, 64, Slice(x)); });
           },
           [] {
             Entry entry;
             entry.meta.index = LogIndex(1);
             entry.meta.kind = EntryKind::kBatch;
             const uint32_t crc = 7;
             const DataPlace place{3, 64, 100};
             return copy(encode_chunk(kKey, 64, {&entry, 1}, {&crc, 1}, {}, {&place, 1}).header);
           }},
    Loader{[](ByteView b) { return PlacedBatch::decode(b).has_value(); },
           [] { return PlacedBatch{{3, 64, 100}, 7}.encode(); }},
    Loader{[](ByteView b) { return !find_runs(3, 0, b).empty(); },
           [] {
             ByteWriter out;
             encode_run_header(out, {{3, 64, 100}, kKey, LogIndex(1), LogIndex(2)});
             return Slice(out.view());
           }},
    Loader{[](ByteView b) {
             return is_judged(b, [](ByteView x) { return parse_wal_segment_header(x, "f"); });
           },
           [] {
             return copy(
                 encode_wal_segment_header({.number = 1, .owner = {{1, 2}}, .capacity = 65536}));
           }},
    Loader{[](ByteView b) {
             (void)is_older_wal_group({{1, 2}}, 1, 4096, b);
             WalGroupHeader header;
             header.log_count = static_cast<uint32_t>(b.size() / 16);
             (void)parse_wal_logs(header, b);
             (void)parse_wal_frame_header({{1, 2}}, 1, b);
             return parse_wal_group_header({{1, 2}}, 1, 4096, b).has_value();
           },
           [] {
             WalGroupHeader header;
             header.segment = 1;
             header.position = 4096;
             return copy(encode_wal_group_header({{1, 2}}, header));
           }},
    Loader{[](ByteView b) {
             return goes_round(
                 b, [](ByteView x) { return decode_mirror_change({std::string(text_of(x))}); },
                 [](const MirrorChange& v) { return make_mirror_command(v).change; });
           },
           [] { return copy(make_mirror_command(mirror_round()).change); }},
    Loader{[](ByteView b) { return goes_round(b, decode_mirror_request, encode_mirror_request); },
           [] {
             return copy(encode_mirror_request({.change = mirror_round(),
                                                .partitions = {MirrorPartition{}},
                                                .offsets = {MirrorOffset{}}}));
           }},
    Loader{[](ByteView b) { return goes_round(b, decode_mirror_reply, encode_mirror_reply); },
           [] {
             return copy(encode_mirror_reply({.mirrors = {MirrorStatus{}},
                                              .topics = {MirrorTopic{}},
                                              .partitions = {MirrorPartition{}},
                                              .remarks = {MirrorRemark{}}}));
           }},
    Loader{[](ByteView b) { return goes_round(b, decode_records, encode_records); },
           [] {
             return encode_records({mirror_round().mirror, RemoveMirror{"m"}, SetTopicMirror{},
                                    MirrorFloors{}, MirrorFindings{"m", {{"t", "x"}}},
                                    SetArchiveItem{"k", "v"}});
           }},
    Loader{[](ByteView b) {
             return goes_round(b, PartitionCommand::decode,
                               [](const PartitionCommand& v) { return v.encode(); });
           },
           [] {
             PartitionCommand command;
             command.kind = PartitionCommand::Kind::kMirror;
             command.mirror = std::make_shared<MirrorState>(MirrorState{.serial = 1});
             return command.encode();
           }},
    Loader{[](ByteView b) { return goes_round(b, decode_mirror_history, encode_mirror_history); },
           [] {
             MirrorHistory history;
             history.add(LogIndex(1), {.serial = 1}, false);
             return encode_mirror_history(history);
           }},
    Loader{[](ByteView b) {
             protocol::UnknownTags tags;
             tags.add(group::MirrorMark::kTag, std::string(text_of(b)));
             return group::MirrorMark::in(tags).since != 0;
           },
           [] { return copy(std::string(16, '\1')); }},
    Loader{tier_goes_round<TierRequest>,
           [] { return copy(encode_tier(TierRequest{.partitions = {TierPartition{}}})); }},
    Loader{tier_goes_round<TierReply>,
           [] {
             return copy(encode_tier(TierReply{.backups = {BackupRecord{}},
                                               .restores = {RestoreRecord{}},
                                               .topics = {TierTopic{}},
                                               .queues = {TierQueueStart{}},
                                               .findings = {TierFinding{}}}));
           }},
};

}  // namespace

size_t stored_kinds() { return kLoaders.size(); }

bool exercise_stored(ByteView bytes) {
  return !bytes.empty() && kLoaders[bytes[0] % kLoaders.size()].exercise(bytes.subspan(1));
}

Slice well_formed(size_t kind) { return kLoaders[kind].example(); }

}  // namespace taffrail
