#include "api/topic_checks.h"

namespace taffrail {

std::shared_ptr<TopicChecks::Round> TopicChecks::check(const TopicId& topic) {
  if (next_ == nullptr) next_ = std::make_shared<Round>();
  next_->asked.insert(topic);
  if (!std::exchange(running_, true)) broker_.run("topic-checks", [this](Task& t) { run(t); });
  return next_;
}

void TopicChecks::note_deleted(const std::set<TopicId>& topics) {
  reported_.insert(topics.begin(), topics.end());
  const ClusterImage& image = broker_.controller().image();
  std::erase_if(reported_, [&](const TopicId& id) { return image.find_topic(id) == nullptr; });
}

void TopicChecks::run(Task& task) {
  while (const std::shared_ptr<Round> round = std::exchange(next_, nullptr)) {
    round->deleted = ask_(task, round->asked);
    round->done.set();
  }
  running_ = false;
}

}  // namespace taffrail
