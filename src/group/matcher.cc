#include "group/matcher.h"

#include <algorithm>
#include <utility>

namespace taffrail::group {

void Matcher::want(const std::string& expression, TopicFilter filter) {
  if (std::ranges::none_of(waiting_, [&](const auto& one) { return one.first == expression; }))
    waiting_.emplace_back(expression, std::move(filter));
}

void Matcher::drop(const std::string& expression) {
  std::erase_if(waiting_, [&](const auto& one) { return one.first == expression; });
  if (match_.expression == expression) compiled_.reset();
  if (!is_busy()) *this = {};
}

std::vector<Matcher::Match> Matcher::take_turn(const Topics& topics) {
  std::vector<Match> done;
  for (int64_t work = 0; is_busy() && work < Regex::kWorkPerTurn;) {
    if (!compiled_) {
      if (std::exchange(names_version_, topics.version()) != topics.version())
        names_ = topics.names();
      match_ = {std::move(waiting_.front().first), {}, names_version_};
      filter_ = std::move(waiting_.front().second);
      waiting_.pop_front();
      next_name_ = 0;
      compiled_ = Regex::compile(match_.expression);
      work += compiled_ ? compiled_->work_to_compile() : Regex::kWorkPerTurn;
    } else if (next_name_ < names_.size()) {
      const std::string& name = names_[next_name_++];
      work += compiled_->work_to_match(name);
      if (compiled_->matches(name) && (!filter_ || filter_(name))) match_.topics.push_back(name);
    } else {
      done.push_back(std::move(match_));
      compiled_.reset();
    }
  }
  if (!is_busy()) *this = {};
  return done;
}

}  // namespace taffrail::group
