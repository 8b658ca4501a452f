// The faults that strike connections: those between two machines, or those that one shard dials.
#include <set>

#include "sim/world/sim_net_state.h"

namespace taffrail::sim {

uint32_t SimNet::reset_connections(uint32_t a, uint32_t b, Stream& draws) {
  uint32_t count = 0;
  for (auto& [id, conn] : connections_) {
    const bool between = (conn->sides[0].node == a && conn->sides[1].node == b) ||
                         (conn->sides[0].node == b && conn->sides[1].node == a);
    if (!between || conn->sides[0].reset || conn->sides[1].reset) continue;
    ++count;
    const int first = static_cast<int>(draws.draw(2, "which side is reset"));
    reset_side(*conn, first);
    if (draws.draw(2, "the other side hears only when it writes") == 0)
      reset_side(*conn, 1 - first);
  }
  return count;
}

uint32_t SimNet::black_hole(uint32_t a, uint32_t b) {
  uint32_t count = 0;
  for (auto& [id, conn] : connections_) {
    const bool between = (conn->sides[0].node == a && conn->sides[1].node == b) ||
                         (conn->sides[0].node == b && conn->sides[1].node == a);
    if (!between || conn->black_hole) continue;
    ++count;
    conn->black_hole = true;
  }
  return count;
}

void SimNet::admit(const Dialler& dialler) {
  const auto found = rejected_.find(dialler);
  if (found != rejected_.end() && --found->second == 0) rejected_.erase(found);
}

// A side that is not reset hears of it when it writes. Until then it receives what was on its way.
uint32_t SimNet::reset_connections(const Dialler& dialler, Stream& draws) {
  uint32_t count = 0;
  for (auto& [id, conn] : connections_) {
    if (conn->dialler != dialler || conn->sides[0].reset || conn->sides[1].reset) continue;
    ++count;
    const uint64_t who = draws.draw(4, "both sides, the acceptor, or the dialler is reset");
    if (who != 1) reset_side(*conn, 0);
    if (who <= 1) reset_side(*conn, 1);
  }
  return count;
}

uint32_t SimNet::black_hole(const Dialler& dialler) {
  uint32_t count = 0;
  for (auto& [id, conn] : connections_)
    if (conn->dialler == dialler && !std::exchange(conn->black_hole, true)) ++count;
  return count;
}

uint32_t SimNet::hold(const Dialler& dialler) {
  ++held_[dialler];
  uint32_t count = 0;
  for (const auto& [id, conn] : connections_) count += conn->dialler == dialler ? 1 : 0;
  return count;
}

void SimNet::release(const Dialler& dialler) {
  const auto found = held_.find(dialler);
  if (found == held_.end() || --found->second > 0) return;
  held_.erase(found);
  for (auto& [id, conn] : connections_)
    for (int side = 0; side < 2; ++side)
      if (conn->dialler == dialler) retransmit(*conn, side, /*at_once=*/true);
}

std::vector<SimNet::Dialler> SimNet::diallers() const {
  std::set<Dialler> all;
  for (const auto& [id, conn] : connections_)
    if (conn->sides[0].state == State::kOpen && conn->sides[1].state == State::kOpen)
      all.insert(conn->dialler);
  return {all.begin(), all.end()};
}

}  // namespace taffrail::sim
