// Requests that were decided, and whose answers come once what they depend on is committed.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "runtime/sync.h"

namespace taffrail::coordinator {

/// Identifies the request that a response belongs to.
using Token = uint64_t;

/// Lives on when its coordinator is gone.
template <class Answer>
struct Asked {
  Event done;
  Answer answer;
};

/// The requests that wait during one leader term.
template <class Answer>
class Askers {
 public:
  /// `kind` is an answer of the kind that is due, for when it has to be a refusal.
  std::pair<Token, std::shared_ptr<Asked<Answer>>> add(Answer kind) {
    auto asked = std::make_shared<Asked<Answer>>();
    asked->answer = std::move(kind);
    const Token token = next_++;
    waiting_[token] = asked;
    return {token, std::move(asked)};
  }
  /// The first answer counts.
  void answer(Token to, Answer answer) {
    const auto it = waiting_.find(to);
    if (it == waiting_.end()) return;
    it->second->answer = std::move(answer);
    it->second->done.set();
    waiting_.erase(it);
  }
  /// The leadership is over: `refuse(Answer&)` makes a refusal of each kind.
  template <class Refuse>
  void refuse_all(Refuse refuse) {
    for (auto& [token, asked] : std::exchange(waiting_, {})) {
      refuse(asked->answer);
      asked->done.set();
    }
  }

 private:
  Token next_ = 1;
  std::map<Token, std::shared_ptr<Asked<Answer>>> waiting_;
};

}  // namespace taffrail::coordinator
