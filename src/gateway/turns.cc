#include "gateway/turns.h"

#include <fmt/core.h>

#include <set>

#include "runtime/sync.h"

namespace taffrail::gateway {

struct Turns::State {
  std::string_view what;
  size_t in_all = 0;
  size_t of_user = 0;
  std::multiset<Shares::User> running = {};
  WaitQueue ended = {};
};

Turns::Turns(std::string_view what, size_t in_all, size_t of_user)
    : state_(new State{what, in_all, of_user}) {}

Outcome<Turns::Held> Turns::take(Task& task, const Shares::User& user, Instant deadline) {
  const std::shared_ptr<State> state = state_;
  for (;;) {
    const bool has_share = state->running.count(user) < state->of_user;
    if (has_share && state->running.size() < state->in_all) break;
    if (state->ended.wait(task, deadline)) continue;
    return refuse(429, fmt::format("{} already runs {} {}, which is the limit. Try again later.",
                                   has_share ? "The gateway" : "This caller",
                                   has_share ? state->in_all : state->of_user, state->what));
  }
  return Held(state.get(), [state, turn = state->running.insert(user)](const void*) {
    state->running.erase(turn);
    state->ended.notify_all();
  });
}

}  // namespace taffrail::gateway
