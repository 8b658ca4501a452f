#include "sim/kafka/outside/course.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "base/text/strings.h"
#include "record/batch.h"
#include "sim/explore/recording_text.h"

namespace taffrail::sim::outside {
namespace {

enum class Deed : uint8_t { kRead, kAcknowledged, kCommitted };
constexpr const char* kDeedNames[] = {"read", "acknowledged", "committed"};

/// The level of a curve is the sum over its partitions.
struct Move {
  Instant when;
  int32_t partition = 0;
  int64_t to = 0;
};
using Curves = std::map<std::pair<Deed, std::string>, std::vector<Move>>;

// The offsets of a transaction count once it is committed.
void add_commits(const Story& story, Curves& curves) {
  std::map<std::string, std::vector<RequestPtr>> staged;
  for (const RequestPtr& request : story.requests) {
    if (!request->succeeded()) continue;
    std::vector<RequestPtr>& own = staged[request->transactional_id];
    if (request->aim == Aim::kCommit) own.push_back(request);
    if (request->aim != Aim::kEndTxn && !request->transactional_id.empty()) continue;
    for (const RequestPtr& commit : std::exchange(own, {}))
      for (const Piece& piece : commit->pieces)
        if (!request->aborts)
          curves[{Deed::kCommitted, piece.at.topic + " by " + shown(commit->group)}].push_back(
              {request->answered, piece.at.partition, piece.end.value});
  }
}

Curves curves_of(const Story& story) {
  Curves curves;
  for (const Seek& seek : story.seeks)
    curves[{Deed::kRead, seek.at.topic}].push_back({seek.when, seek.at.partition, seek.to.value});
  for (const RequestPtr& request : story.requests)
    for (const Piece& piece : request->pieces) {
      if (request->aim == Aim::kFetch && request->told != Instant::never())
        curves[{Deed::kRead, piece.at.topic}].push_back(
            {request->told, piece.at.partition, piece.end.value});
      if (request->aim == Aim::kProduce && request->answered != Instant::never() &&
          piece.error == protocol::ErrorCode::kNone && !piece.batch.empty())
        curves[{Deed::kAcknowledged, piece.at.topic}].push_back(
            {request->answered, piece.at.partition, BatchView::of(piece.batch)->record_count()});
    }
  add_commits(story, curves);
  return curves;
}

std::string curve_as_json(Deed deed, const std::string& name, std::vector<Move> moves) {
  std::ranges::stable_sort(moves, {}, &Move::when);
  std::map<int32_t, int64_t> levels;
  int64_t sum = 0;
  std::string points;
  for (const Move& move : moves) {
    // Writes add up, and a client may name any offset.
    const int64_t to = std::clamp<int64_t>(move.to, 0, INT32_MAX);
    sum += deed == Deed::kAcknowledged ? to : to - std::exchange(levels[move.partition], to);
    append_item(points, fmt::format(R"({{"at_ns":{},"level":{}}})", move.when.ns, sum), ",");
  }
  return fmt::format(R"({{"deed":"{}","name":{},"points":[{}]}})",
                     kDeedNames[static_cast<size_t>(deed)], json_string(shown(name, 300)), points);
}

}  // namespace

std::string course_as_json(const Story& story, const Outcome& outcome) {
  std::string sentences, damage, curves;
  for (const std::string& sentence : outcome.conclusion)
    append_item(sentences, json_string(sentence), ",");
  for (const Damage& one : outcome.damage)
    append_item(damage,
                fmt::format(R"({{"kind":{},"name":{},"id":{},"count":{}}})", json_string(one.kind),
                            json_string(one.topic), json_string(one.id), one.count),
                ",");
  for (const auto& [key, moves] : curves_of(story))
    append_item(curves, curve_as_json(key.first, key.second, moves), ",");
  return fmt::format(R"({{"cause":{},"conclusion":[{}],"damage":[{}],"curves":[{}]}})",
                     json_string(outcome.cause), sentences, damage, curves);
}

}  // namespace taffrail::sim::outside
