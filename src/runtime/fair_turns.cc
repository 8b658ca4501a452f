#include "runtime/fair_turns.h"

#include <algorithm>
#include <list>
#include <map>

#include "runtime/sync.h"

namespace taffrail {

struct FairTurns::State {
  struct User {
    size_t held = 0;
    uint64_t place = 0;  ///< A user goes to the end of the line when it arrives or ends a turn.
    size_t turns = 0;    ///< They are granted or waiting.
    std::list<Turn*> waiting;
  };
  using Users = std::map<std::string, User>;

  void grant();

  const size_t in_all;
  const size_t of_user;
  size_t held = 0;
  uint64_t last_place = 0;
  Users users = {};
};

class FairTurns::Turn {
 public:
  Turn(std::shared_ptr<State> state, const std::string& user, size_t its_units)
      : units(its_units), state_(std::move(state)), user_(state_->users.try_emplace(user).first) {
    if (user_->second.turns++ == 0) user_->second.place = ++state_->last_place;
    user_->second.waiting.push_back(this);
  }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;
  ~Turn() {
    if (granted.is_set())
      user_->second.place = ++state_->last_place;
    else
      user_->second.waiting.remove(this);
    give_back(granted.is_set() ? units : 0);
    if (--user_->second.turns == 0) state_->users.erase(user_);
  }

  void give_back(size_t count) {
    units -= count;
    user_->second.held -= count;
    state_->held -= count;
    state_->grant();
  }

  size_t units;
  Event granted;

 private:
  const std::shared_ptr<State> state_;
  const State::Users::iterator user_;
};

void FairTurns::State::grant() {
  for (;;) {
    User* next = nullptr;
    for (auto& [name, user] : users) {
      if (user.waiting.empty() || user.waiting.front()->units > of_user - user.held) continue;
      if (next == nullptr || std::pair(user.held, user.place) < std::pair(next->held, next->place))
        next = &user;
    }
    // Smaller requests do not overtake this request, since it might then never fit.
    if (next == nullptr || next->waiting.front()->units > in_all - held) return;
    Turn& turn = *next->waiting.front();
    next->waiting.pop_front();
    next->held += turn.units;
    held += turn.units;
    turn.granted.set();
  }
}

FairTurns::FairTurns(size_t in_all, size_t of_user) : state_(new State{in_all, of_user}) {}

Result<FairTurns::Held> FairTurns::take(Task& task, const std::string& user, Instant deadline,
                                        size_t units) {
  CHECK(units <= std::min(state_->in_all, state_->of_user), "a turn can be granted");
  Held turn = std::make_shared<Turn>(state_, user, units);
  state_->grant();
  TRY(turn->granted.wait(task, deadline));
  return turn;
}

void FairTurns::shrink(const Held& turn, size_t units) {
  if (units < turn->units) turn->give_back(turn->units - units);
}

size_t FairTurns::held_by(const std::string& user) const {
  const auto found = state_->users.find(user);
  return found == state_->users.end() ? 0 : found->second.held;
}

}  // namespace taffrail
