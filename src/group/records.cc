#include "group/records.h"

#include <fmt/core.h>

#include "group/mirror_mark.h"
#include "protocol/limits.h"
#include "protocol/records/prefixed.h"

namespace taffrail::group {

using protocol::with_prefix;

namespace {

constexpr int16_t kLegacyOffsetType = 0;
constexpr int16_t kOffsetType = 1;
constexpr int16_t kStateType = 2;
constexpr int16_t kOffsetValueVersion = 4;
constexpr int16_t kOffsetValueWithExpiry = 1;
constexpr int16_t kStateValueVersion = 3;
/// Kafka's layouts have an expiry time or a topic id, never both. This tagged field, far above
/// Kafka's own, adds the time to the layout with the id. Other readers pass over it.
constexpr uint32_t kExpiryTag = 10'000;
/// Likewise, the time at which a consumer group became empty, in the record of its epoch.
constexpr uint32_t kEmptySinceTag = 10'000;

Slice encode_offset(const protocol::OffsetCommitValue& value) {
  if (value.expire_timestamp < 0)
    return with_prefix(kOffsetValueVersion, value, kOffsetValueVersion);
  if (value.topic_id.is_zero())
    return with_prefix(kOffsetValueWithExpiry, value, kOffsetValueWithExpiry);
  ByteWriter time;
  time.i64(value.expire_timestamp);
  protocol::OffsetCommitValue tagged = value;
  tagged.unknown_tags = {};
  MirrorMark::in(value.unknown_tags).add_to(tagged.unknown_tags);
  tagged.unknown_tags.add(kExpiryTag, std::string(time.view().begin(), time.view().end()));
  return with_prefix(kOffsetValueVersion, tagged, kOffsetValueVersion);
}

Result<protocol::OffsetCommitValue> decode_offset(ByteView bytes, protocol::Origin origin) {
  auto value = TRY(protocol::decode_versioned<protocol::OffsetCommitValue>(bytes, origin));
  if (!value.unknown_tags.contains(kExpiryTag)) return value;
  const protocol::UnknownTags tags = std::exchange(value.unknown_tags, {});
  for (const auto& tag : tags.all()) {
    if (tag.number != kExpiryTag) {
      value.unknown_tags.add(tag.number, tag.data);
      continue;
    }
    const Slice data(tag.data);
    ByteReader in(data);
    value.expire_timestamp = in.i64();
    if (!in.done()) return fail(Errc::kCorrupt, "an offset's expiry time is not 8 bytes long");
  }
  return value;
}

template <int16_t type, class K>
struct KeyLayout {
  static constexpr int16_t kType = type;
  using Key = K;
};

// The type number and key of each record of a consumer, share or streams group.
template <class R>
struct Layout;
template <>
struct Layout<EpochRecord> : KeyLayout<3, protocol::GroupRecordKey> {};
template <>
struct Layout<MemberRecord> : KeyLayout<5, protocol::MemberRecordKey> {};
template <>
struct Layout<TargetEpochRecord> : KeyLayout<6, protocol::GroupRecordKey> {};
template <>
struct Layout<TargetRecord> : KeyLayout<7, protocol::MemberRecordKey> {};
template <>
struct Layout<CurrentRecord> : KeyLayout<8, protocol::MemberRecordKey> {};
template <>
struct Layout<ShareMemberRecord> : KeyLayout<10, protocol::MemberRecordKey> {};
template <>
struct Layout<ShareEpochRecord> : KeyLayout<11, protocol::GroupRecordKey> {};
template <>
struct Layout<ShareTargetEpochRecord> : KeyLayout<12, protocol::GroupRecordKey> {};
template <>
struct Layout<ShareTargetRecord> : KeyLayout<13, protocol::MemberRecordKey> {};
template <>
struct Layout<ShareCurrentRecord> : KeyLayout<14, protocol::MemberRecordKey> {};
template <>
struct Layout<ShareQueuesRecord> : KeyLayout<15, protocol::GroupRecordKey> {};
template <>
struct Layout<RegexRecord> : KeyLayout<16, protocol::ConsumerGroupRegularExpressionKey> {};

template <>
struct Layout<StreamsEpochRecord> : KeyLayout<17, protocol::GroupRecordKey> {};
template <>
struct Layout<StreamsMemberRecord> : KeyLayout<19, protocol::MemberRecordKey> {};
template <>
struct Layout<StreamsTargetEpochRecord> : KeyLayout<20, protocol::GroupRecordKey> {};
template <>
struct Layout<StreamsTargetRecord> : KeyLayout<21, protocol::MemberRecordKey> {};
template <>
struct Layout<StreamsCurrentRecord> : KeyLayout<22, protocol::MemberRecordKey> {};
template <>
struct Layout<StreamsTopologyRecord> : KeyLayout<23, protocol::GroupRecordKey> {};

template <class R>
std::pair<Slice, std::optional<Slice>> encode_consumer(const R& record) {
  typename Layout<R>::Key key;
  key.group_id = record.group;
  if constexpr (requires { record.name; }) {
    if constexpr (requires { key.member_id; })
      key.member_id = record.name;
    else
      key.regular_expression = record.name;
  }
  std::pair<Slice, std::optional<Slice>> out{with_prefix(Layout<R>::kType, key, 0), {}};
  if (record.value) out.second = with_prefix(0, *record.value, 0);
  return out;
}

template <class R>
Result<std::optional<Record>> decode_consumer(const Slice& body,
                                              const std::optional<ByteView>& value,
                                              protocol::Origin origin) {
  auto key = TRY(protocol::decode<typename Layout<R>::Key>(body, 0));
  R record;
  record.group = std::move(key.group_id);
  if constexpr (requires { record.name; }) {
    if constexpr (requires { key.member_id; })
      record.name = std::move(key.member_id);
    else
      record.name = std::move(key.regular_expression);
  }
  if (value)
    record.value = TRY(
        protocol::decode_versioned<typename decltype(record.value)::value_type>(*value, origin));
  return record;
}

}  // namespace

const std::string& group_of(const Record& record) {
  return std::visit([](const auto& r) -> const std::string& { return r.group; }, record);
}

std::pair<Slice, std::optional<Slice>> encode(const Record& record) {
  if (const auto* offset = std::get_if<OffsetRecord>(&record)) {
    const protocol::OffsetCommitKey key{offset->group, offset->at.topic, offset->at.partition, {}};
    std::pair<Slice, std::optional<Slice>> out{with_prefix(kOffsetType, key, 0), {}};
    if (offset->value) out.second = encode_offset(*offset->value);
    return out;
  }
  const auto* found = std::get_if<StateRecord>(&record);
  if (found == nullptr) {
    return std::visit(
        []<class R>(const R& r) -> std::pair<Slice, std::optional<Slice>> {
          if constexpr (requires { Layout<R>::kType; })
            return encode_consumer(r);
          else
            return {};
        },
        record);
  }
  const StateRecord& state = *found;
  std::pair<Slice, std::optional<Slice>> out{
      with_prefix(kStateType, protocol::GroupMetadataKey{state.group, {}}, 0), {}};
  if (state.value) out.second = with_prefix(kStateValueVersion, *state.value, kStateValueVersion);
  return out;
}

Result<std::optional<Record>> decode(ByteView key, const std::optional<ByteView>& value,
                                     protocol::Origin origin) {
  ByteReader in(key);
  const int16_t type = in.i16();
  if (!in.ok())
    return fail(Errc::kCorrupt, fmt::format("the record's key is too short: {} bytes", key.size()));
  const Slice body(key.subspan(2));
  if (type == kLegacyOffsetType || type == kOffsetType) {
    auto found = TRY(protocol::decode<protocol::OffsetCommitKey>(body, 0));
    OffsetRecord record{std::move(found.group), {std::move(found.topic), found.partition}, {}};
    if (value) record.value = TRY(decode_offset(*value, origin));
    return record;
  }
  if (type == kStateType) {
    auto found = TRY(protocol::decode<protocol::GroupMetadataKey>(body, 0));
    StateRecord record{std::move(found.group), {}};
    if (value)
      record.value = TRY(protocol::decode_versioned<protocol::GroupMetadataValue>(*value, origin));
    return record;
  }
  switch (type) {
    case Layout<EpochRecord>::kType:
      return decode_consumer<EpochRecord>(body, value, origin);
    case Layout<MemberRecord>::kType:
      return decode_consumer<MemberRecord>(body, value, origin);
    case Layout<TargetEpochRecord>::kType:
      return decode_consumer<TargetEpochRecord>(body, value, origin);
    case Layout<TargetRecord>::kType:
      return decode_consumer<TargetRecord>(body, value, origin);
    case Layout<CurrentRecord>::kType:
      return decode_consumer<CurrentRecord>(body, value, origin);
    case Layout<ShareMemberRecord>::kType:
      return decode_consumer<ShareMemberRecord>(body, value, origin);
    case Layout<ShareEpochRecord>::kType:
      return decode_consumer<ShareEpochRecord>(body, value, origin);
    case Layout<ShareTargetEpochRecord>::kType:
      return decode_consumer<ShareTargetEpochRecord>(body, value, origin);
    case Layout<ShareTargetRecord>::kType:
      return decode_consumer<ShareTargetRecord>(body, value, origin);
    case Layout<ShareCurrentRecord>::kType:
      return decode_consumer<ShareCurrentRecord>(body, value, origin);
    case Layout<ShareQueuesRecord>::kType:
      return decode_consumer<ShareQueuesRecord>(body, value, origin);
    case Layout<RegexRecord>::kType:
      return decode_consumer<RegexRecord>(body, value, origin);
    case Layout<StreamsEpochRecord>::kType:
      return decode_consumer<StreamsEpochRecord>(body, value, origin);
    case Layout<StreamsMemberRecord>::kType:
      return decode_consumer<StreamsMemberRecord>(body, value, origin);
    case Layout<StreamsTargetEpochRecord>::kType:
      return decode_consumer<StreamsTargetEpochRecord>(body, value, origin);
    case Layout<StreamsTargetRecord>::kType:
      return decode_consumer<StreamsTargetRecord>(body, value, origin);
    case Layout<StreamsCurrentRecord>::kType:
      return decode_consumer<StreamsCurrentRecord>(body, value, origin);
    case Layout<StreamsTopologyRecord>::kType:
      return decode_consumer<StreamsTopologyRecord>(body, value, origin);
    default:
      return std::nullopt;
  }
}

int64_t empty_since(const protocol::UnknownTags& tags) {
  for (const auto& tag : tags.all())
    if (tag.number == kEmptySinceTag && tag.data.size() == sizeof(int64_t))
      return ByteReader(as_bytes(tag.data)).i64();
  return -1;
}

void set_empty_since(protocol::UnknownTags& tags, int64_t time_ms) {
  ByteWriter time;
  time.i64(time_ms);
  tags.add(kEmptySinceTag, std::string(as_text(time.view())));
}

Result<> check_new_record(ByteView key, ByteView value) {
  TRY(decode(key, value, protocol::Origin::kNew));
  return {};
}

}  // namespace taffrail::group
