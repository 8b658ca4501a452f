#include "api/routing/jobs.h"

#include "base/check.h"

namespace taffrail {
namespace {
const NoteKind kNoteCrossShards("api.cross_shards");
}

void note_crossing(Runtime& runtime, std::string_view api, ShardId to, const JobId& id) {
  runtime.note(kNoteCrossShards, [&](Note& note) {
    note.says("passes {} from shard {} to shard {} as job {}", api, id.first.value, to.value,
              id.second);
  });
}

bool Jobs::admit(const JobId& id) {
  if (stopped_) return false;
  sweep();
  const bool fresh = jobs_.emplace(id, std::make_unique<Job>()).second;
  CHECK(fresh, "a shard gives each job an id of its own");
  return true;
}

void Jobs::run(const JobId& id, std::string name, std::function<void(Task&)> body) {
  CHECK(jobs_.contains(id) && jobs_.at(id)->scope.empty(), "an admitted job gets one fiber");
  runtime_.spawn(jobs_.at(id)->scope, std::move(name),
                 [this, id, body = std::move(body)](Task& task) {
                   body(task);
                   ended_.push_back(id);
                 });
}

void Jobs::nudge(const JobId& id) {
  const auto it = jobs_.find(id);
  if (it != jobs_.end()) it->second->nudge.give();
}

void Jobs::cancel(const JobId& id) {
  const auto it = jobs_.find(id);
  if (it != jobs_.end()) it->second->scope.cancel();
}

void Jobs::sweep() {
  std::erase_if(ended_, [this](const JobId& id) {
    const auto it = jobs_.find(id);
    if (it != jobs_.end() && !it->second->scope.empty()) return false;
    if (it != jobs_.end()) jobs_.erase(it);
    return true;
  });
}

size_t Jobs::count() {
  sweep();
  return jobs_.size();
}

void Jobs::stop(Task& task) {
  stopped_ = true;
  for (const auto& [id, job] : jobs_) job->scope.cancel();
  // No jobs are added or swept now, so the map is stable during the waits.
  for (const auto& [id, job] : jobs_) job->scope.join(task);
  jobs_.clear();
}

}  // namespace taffrail
