#include "sim/world/tape.h"

#include <fmt/core.h>

namespace taffrail::sim {
namespace {

const char* kind_name(StreamKind kind) {
  switch (kind) {
    case StreamKind::kKnobs:
      return "knobs";
    case StreamKind::kWorkload:
      return "workload";
    case StreamKind::kLink:
      return "link";
    case StreamKind::kDisk:
      return "disk";
    case StreamKind::kClock:
      return "clock";
    case StreamKind::kScheduler:
      return "scheduler";
    case StreamKind::kOrder:
      return "order";
    case StreamKind::kNode:
      return "node";
    case StreamKind::kFaultPoint:
      return "fault_point";
    case StreamKind::kFaultPlan:
      return "fault_plan";
    case StreamKind::kFault:
      return "fault";
    case StreamKind::kSocket:
      return "socket";
    case StreamKind::kEntropy:
      return "entropy";
    case StreamKind::kVariation:
      return "variation";
    case StreamKind::kTest:
      return "test";
  }
  return "?";
}

}  // namespace

std::string StreamId::text() const {
  if (!name.empty()) return fmt::format("{}/{}", kind_name(kind), name);
  return fmt::format("{}/{}/{}", kind_name(kind), a, b);
}

uint64_t Stream::draw_by_habit(uint64_t bound, const char* label) {
  constexpr uint64_t kChoicesMax = 200;  // A wider range is a time, a size or a name.
  if (bound > kChoicesMax) return take(bound, label);
  const uint64_t habit = mix64(tape_.seed(), digest(std::string_view(label)));
  return habit % 2 == 0 && take(5, label) < 2 ? habit / 2 % bound : take(bound, label);
}

bool Stream::hits_by_habit(uint64_t numerator, uint64_t denominator, const char* label) {
  const uint64_t habit = mix64(tape_.seed(), digest(std::string_view(label))) % 6;
  if (numerator * 4 <= denominator && habit < 3) return habit == 0 && take(5, label) < 2;
  return take(denominator, label) + numerator >= denominator;
}

uint64_t Tape::key_of(uint64_t seed, const StreamId& id) {
  const uint64_t place = static_cast<uint64_t>(id.a) << 32 | id.b;
  const uint64_t kind = mix64(seed, static_cast<uint64_t>(id.kind));
  const uint64_t placed = mix64(kind, place);
  return id.name.empty() ? placed : mix64(placed, digest(id.name));
}

Stream& Tape::stream(const StreamId& id) {
  const uint64_t key = key_of(seed_, id);
  auto& slot = streams_[key];
  if (slot) return *slot;
  slot = std::unique_ptr<Stream>(new Stream(*this, key));
  slot->has_habits_ = forms_habits_ && id.kind == StreamKind::kWorkload;
  for (const uint64_t salt : salts_) slot->key_ = mix64(salt, slot->key_);
  return *slot;
}

void Tape::reseed(uint64_t salt) {
  salts_.push_back(salt);
  for (const auto& [first_key, stream] : streams_) stream->key_ = mix64(salt, stream->key_);
}

}  // namespace taffrail::sim
