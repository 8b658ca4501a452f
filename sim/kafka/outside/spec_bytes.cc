// Encodes and decodes RunSpec and Outcome. Each struct lists its fields once, for both directions.
#include <type_traits>

#include "base/bytes.h"
#include "sim/kafka/outside/spec.h"

namespace taffrail::sim::outside {
namespace {

template <class Struct>
void walk_fields(Struct& s, auto& walk) {
  using T = std::remove_const_t<Struct>;
  if constexpr (std::is_same_v<T, InputTopic>)
    walk(s.topic, s.lines, s.keys, s.schema);
  else if constexpr (std::is_same_v<T, Expectation>)
    walk(s.topic, s.promise, s.id, s.command);
  else if constexpr (std::is_same_v<T, Damage>)
    walk(s.kind, s.topic, s.id, s.count);
  else if constexpr (std::is_same_v<T, Behaviour>)
    walk(s.ids, s.read, s.written, s.requests, s.committed, s.exits, s.has_weak_acks,
         s.lacks_idempotence, s.dead_letters);
  else if constexpr (std::is_same_v<T, RunSpec>)
    walk(s.build, s.wall_start.ms, s.host, s.ports, s.spared_ports, s.is_test, s.command, s.faults,
         s.seed, s.inputs, s.topics, s.has_setup, s.has_feed, s.has_check, s.expectations,
         s.dead_letters, s.calm, s.settle.ns, s.timeout.ns, s.is_planned, s.first_output,
         s.stored_bytes_max);
  else if constexpr (std::is_same_v<T, FaultStatus>)
    walk(s.number, s.line, s.state, s.detail);
  else if constexpr (std::is_same_v<T, Step>)
    walk(s.at.ns, s.mark, s.who, s.text);
  else if constexpr (std::is_same_v<T, Outcome>)
    walk(s.status, s.summary, s.cause, s.steps, s.damage, s.conclusion, s.remarks, s.output,
         s.faults, s.behaviour, s.requests, s.restarts, s.length.ns, s.hash);
  else if constexpr (requires { s.first; })
    walk(s.first, s.second);
  else
    for (auto& element : s) walk(element);
}

struct FieldEncoder {
  void operator()(const auto&... fields) { (put(fields), ...); }

  template <class T>
  void put(const T& field) {
    if constexpr (std::is_scalar_v<T>) {
      out.u64(static_cast<uint64_t>(field));
    } else if constexpr (std::is_same_v<T, std::string>) {
      out.sized(field);
    } else if constexpr (requires { field.has_value(); }) {
      out.u8(field ? 1 : 0);
      if (field) put(*field);
    } else {
      if constexpr (requires { typename T::allocator_type; }) out.u64(field.size());
      walk_fields(field, *this);
    }
  }

  ByteWriter out;
};

struct FieldDecoder {
  void operator()(auto&... fields) { (get(fields), ...); }

  template <class T>
  void get(T& field) {
    if constexpr (std::is_scalar_v<T>) {
      field = static_cast<T>(in.u64());
    } else if constexpr (std::is_same_v<T, std::string>) {
      field = in.sized_text();
    } else if constexpr (requires { field.has_value(); }) {
      if (in.u8() != 0) get(field.emplace());
    } else if constexpr (requires { typename T::mapped_type; }) {
      for (uint64_t left = count(); left > 0 && in.ok(); --left) get(field[in.sized_text()]);
    } else if constexpr (requires { typename T::allocator_type; }) {
      for (uint64_t left = count(); left > 0 && in.ok(); --left) get(field.emplace_back());
    } else {
      walk_fields(field, *this);
    }
  }

  // An empty element takes many times its bytes in memory, so the elements have a limit too.
  uint64_t count() {
    const uint64_t elements = in.u64();
    if (elements > elements_left) in.fail();
    elements_left -= std::min(elements, elements_left);
    return elements;
  }

  ByteReader in;
  uint64_t elements_left = 2'000'000;
};

std::string encode_fields(const auto& whole) {
  FieldEncoder encoder;
  encoder(whole);
  return encoder.out.take();
}

bool decode_fields(std::string_view bytes, auto& whole) {
  FieldDecoder decoder{ByteReader(as_bytes(bytes))};
  decoder(whole);
  return decoder.in.done();
}

}  // namespace

std::string encode(const RunSpec& spec) { return encode_fields(spec); }
std::string encode(const Outcome& outcome) { return encode_fields(outcome); }

Result<RunSpec> decode_spec(std::string_view bytes) {
  constexpr int64_t kYear2200Ms = 7'258'118'400'000;
  RunSpec spec;
  bool is_valid = decode_fields(bytes, spec);
  is_valid &= spec.wall_start.ms >= 0 && spec.wall_start.ms < kYear2200Ms;
  for (const Expectation& one : spec.expectations) is_valid &= one.promise <= Promise::kLatest;
  if (!is_valid) return fail(Errc::kCorrupt, "the description of the run cannot be read");
  return spec;
}

Result<Outcome> decode_outcome(std::string_view bytes) {
  Outcome outcome;
  bool is_valid = decode_fields(bytes, outcome);
  for (const FaultStatus& one : outcome.faults)
    is_valid &= one.state <= FaultStatus::State::kCancelled;
  if (!is_valid) return fail(Errc::kCorrupt, "the result of the run cannot be read");
  return outcome;
}

}  // namespace taffrail::sim::outside
