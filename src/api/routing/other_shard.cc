#include "api/routing/other_shard.h"

#include "base/check.h"
#include "runtime/work_meter.h"

namespace taffrail::handlers {
namespace {

/// A call with all that it needs on the other shard.
struct VisitingCall {
  JobId id;
  ConnectionInfo connection;  ///< The call may refer to it, and is therefore destroyed first.
  int16_t version = 0;
  ShardCallPtr call;
  ShardReply reply;
};

void answer_other_shard(BrokerContext& broker, const std::shared_ptr<VisitingCall>& visit) {
  Jobs& jobs = broker.jobs();
  // A stopping shard need not answer: the connection is closing too.
  if (!jobs.admit(visit->id)) return;
  Runtime& runtime = broker.runtime();
  const bool counted = !broker.controller().image().settings().quotas.empty();
  const Instant began = counted ? runtime.fine_now() : Instant{};
  visit->connection.close_because.clear();
  const bool waits =
      visit->call->begin({broker, visit->connection, visit->version, &jobs.nudge_of(visit->id)});
  if (counted) visit->call->worked = runtime.fine_now() - began;
  if (!waits) {
    jobs.done(visit->id);
    return visit->reply(runtime, std::move(visit->call));
  }
  jobs.run(visit->id, "broker/piece", [visit, &runtime, counted](Task& task) {
    std::optional<WorkMeter> meter;
    if (counted) meter.emplace(runtime, task);
    ShardCall& call = *visit->call;
    call.finish(task);
    if (counted) call.worked = call.worked + meter->worked();
    call.close_because = std::move(visit->connection.close_because);
    visit->reply(runtime, std::move(visit->call));
  });
}

}  // namespace

void ask_other_shard(const Request& request, ShardId shard, const JobId& id, ShardCallPtr call,
                     ShardReply reply) {
  Runtime& runtime = request.broker.runtime();
  CHECK(shard.value < runtime.shard_count(), "a request goes to a shard of this node");
  CHECK(id.first == runtime.shard(), "a job's id names the shard that waits for it");
  if (call->api.key != protocol::ApiKey::kFetch) note_crossing(runtime, call->api.name, shard, id);
  auto visit = std::make_shared<VisitingCall>(id, request.connection, request.version,
                                              std::move(call), std::move(reply));
  request.broker.post(shard, [visit = std::move(visit)](BrokerContext& there) {
    answer_other_shard(there, visit);
  });
}

Forwarded::Forwarded(const Request& request, ShardId to, ShardCallPtr call)
    : broker_(request.broker),
      connection_(request.connection),
      to_(to),
      job_(broker_.jobs().next_id()) {
  auto reply = [anchor = anchor_.from(job_.first)](Runtime& there, ShardCallPtr finished) {
    anchor.post(there, [finished = std::move(finished)](Forwarded& f) mutable {
      CHECK(!f.finished_, "a shard answers a request once");
      f.finished_ = std::move(finished);
      f.arrived_.set();
    });
  };
  ask_other_shard(request, to, job_, std::move(call), std::move(reply));
}

ShardCall* Forwarded::wait(Task& task) {
  if (!arrived_.wait(task)) {
    broker_.post(to_, [id = job_](BrokerContext& there) { there.jobs().cancel(id); });
    return nullptr;
  }
  connection_.worked_elsewhere = connection_.worked_elsewhere + finished_->worked;
  if (!finished_->close_because.empty()) connection_.close_because = finished_->close_because;
  return finished_.get();
}

}  // namespace taffrail::handlers
