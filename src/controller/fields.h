// The bytes of commands and records by lists of their fields, as messages of Kafka's have them
// (protocol/fields.h): one list writes, and reads. Layouts in docs/internals/formats.md, "Metadata
// records".
//
//     [](auto& self, auto& walk) {
//       walk("topic", self.topic);
//       walk("partition", self.partition);
//     }
#pragma once

#include <bit>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "consensus/raft/configuration.h"
#include "controller/image/encoding.h"
#include "protocol/errors.h"

namespace taffrail {

class FieldWriter {
 public:
  explicit FieldWriter(ByteWriter& out) : out_(out) {}

  void operator()(const char*, const auto& value) { put(value); }
  /// An enumeration, of which a reader takes the values from `first` to `last`.
  template <class E>
  void one_of(const char*, E value, E, E) {
    out_.i8(static_cast<int8_t>(value));
  }
  /// An enumeration of which a reader takes any value, because it is checked later.
  void number(const char*, auto value) { out_.i8(static_cast<int8_t>(value)); }
  /// Two maps whose readers know what belongs together.
  void quota(const char*, const QuotaEntity& entity, const QuotaValues& values) {
    write_quota(out_, entity, values);
  }
  /// An optional field that this kind of record always has.
  void present(const char*, const auto& value) { put(*value); }
  /// At least one.
  void disks(const char*, const std::vector<DiskId>& disks) { write_disks(out_, disks); }
  template <class T>
  void each(const char*, const std::vector<T>& list, auto fields) {
    out_.u32(static_cast<uint32_t>(list.size()));
    for (const T& element : list) fields(element, *this);
  }

 private:
  void put(bool flag) { write_flag(out_, flag); }
  void put(int8_t number) { out_.i8(number); }
  void put(int16_t number) { out_.i16(number); }
  void put(int32_t number) { out_.i32(number); }
  void put(int64_t number) { out_.i64(number); }
  void put(uint64_t number) { out_.u64(number); }
  void put(double number) { out_.u64(std::bit_cast<uint64_t>(number)); }
  void put(const std::string& text) { out_.sized(text); }
  void put(protocol::ErrorCode code) { out_.i16(static_cast<int16_t>(code)); }
  void put(BrokerId id) { out_.i32(id.value); }
  void put(WallTime time) { out_.i64(time.ms); }
  void put(const security::ScramKeys& keys) {
    out_.i64(keys.incarnation);
    out_.i32(keys.iterations);
    for (const std::string* bytes : {&keys.salt, &keys.stored_key, &keys.server_key}) put(*bytes);
  }
  void put(const Uuid& id) { write_uuid(out_, id); }
  void put(const ReplicaId& replica) { write_replica(out_, replica); }
  void put(const ConfigMap& configs) { write_configs(out_, configs); }
  void put(const BrokerRecord& broker) { write_broker(out_, broker); }
  void put(const TopicRecord& topic) { write_topic(out_, topic); }
  void put(const std::vector<PartitionRecord>& partitions) { write_partitions(out_, partitions); }
  template <class T>
  void put(const std::optional<T>& value) {
    write_flag(out_, value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& list) {
    out_.u32(static_cast<uint32_t>(list.size()));
    for (const T& element : list) put(element);
  }
  template <class A, class B>
  void put(const std::pair<A, B>& pair) {
    put(pair.first);
    put(pair.second);
  }

  ByteWriter& out_;
};

/// Reads bytes that cannot be trusted: what is wrong leaves the ByteReader not ok().
class FieldReader {
 public:
  explicit FieldReader(ByteReader& in) : in_(in) {}

  void operator()(const char*, auto& value) { take(value); }
  template <class E>
  void one_of(const char*, E& value, E first, E last) {
    const int8_t number = in_.i8();
    if (number < static_cast<int8_t>(first) || number > static_cast<int8_t>(last)) spoil(in_);
    value = static_cast<E>(number);
  }
  template <class E>
  void number(const char*, E& value) {
    value = static_cast<E>(in_.i8());
  }
  void quota(const char*, QuotaEntity& entity, QuotaValues& values) {
    std::tie(entity, values) = read_quota(in_);
  }
  void present(const char*, auto& value) { take(value.emplace()); }
  void disks(const char*, std::vector<DiskId>& disks) {
    disks = read_disks(in_);
    if (disks.empty()) spoil(in_);
  }
  template <class T>
  void each(const char*, std::vector<T>& list, auto fields) {
    const T least = emptiest<T>();
    const uint32_t count = count_of([&](FieldWriter& walk) { fields(least, walk); });
    for (uint32_t i = 0; i < count && in_.ok(); ++i) fields(list.emplace_back(), *this);
  }

 private:
  template <class T>
  static T emptiest() {
    T least{};
    // The default host of a rule is not empty.
    if constexpr (std::is_same_v<T, security::Rule>) least.host.clear();
    return least;
  }
  /// `write_least` writes an element with nothing in it, which is the shortest.
  uint32_t count_of(auto write_least) {
    ByteWriter bytes;
    FieldWriter walk(bytes);
    write_least(walk);
    return read_count(in_, bytes.size());
  }

  void take(bool& flag) { flag = read_flag(in_); }
  void take(int8_t& number) { number = in_.i8(); }
  void take(int16_t& number) { number = in_.i16(); }
  void take(int32_t& number) { number = in_.i32(); }
  void take(int64_t& number) { number = in_.i64(); }
  void take(uint64_t& number) { number = in_.u64(); }
  void take(double& number) { number = std::bit_cast<double>(in_.u64()); }
  void take(std::string& text) { text = in_.sized_text(); }
  void take(protocol::ErrorCode& code) { code = static_cast<protocol::ErrorCode>(in_.i16()); }
  void take(BrokerId& id) { id = BrokerId(in_.i32()); }
  void take(WallTime& time) { time.ms = in_.i64(); }
  void take(security::ScramKeys& keys) {
    keys.incarnation = in_.i64();
    keys.iterations = in_.i32();
    for (std::string* bytes : {&keys.salt, &keys.stored_key, &keys.server_key}) take(*bytes);
  }
  void take(Uuid& id) { id = read_uuid(in_); }
  void take(ReplicaId& replica) { replica = read_replica(in_); }
  void take(ConfigMap& configs) { configs = read_configs(in_); }
  void take(BrokerRecord& broker) { broker = read_broker(in_); }
  void take(TopicRecord& topic) { topic = read_topic(in_); }
  void take(std::vector<PartitionRecord>& partitions) { partitions = read_partitions(in_); }
  template <class T>
  void take(std::optional<T>& value) {
    if (read_flag(in_)) take(value.emplace());
  }
  template <class T>
  void take(std::vector<T>& list) {
    const T least{};
    const uint32_t count = count_of([&](FieldWriter& walk) { walk("", least); });
    for (uint32_t i = 0; i < count && in_.ok(); ++i) take(list.emplace_back());
  }
  template <class A, class B>
  void take(std::pair<A, B>& pair) {
    take(pair.first);
    take(pair.second);
  }

  ByteReader& in_;
};

}  // namespace taffrail
