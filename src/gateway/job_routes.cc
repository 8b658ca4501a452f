// The routes for the workers of a queue: take, accept, release, reject and renew.
#include <fmt/core.h>

#include "client/share/consumer.h"
#include "gateway/jobs/desk.h"
#include "gateway/records/read_request.h"
#include "protocol/messages/unseen_release.h"

namespace taffrail::gateway {
namespace job_api {
namespace {

using protocol::AcknowledgeType;

constexpr int64_t kJobsMax = 100;
constexpr int64_t kWaitMaxMs = 60'000;
constexpr size_t kPlainResponseBytesMax = 1_MiB;

constexpr Field kTakeQuery[] = {
    {"wait_ms", Field::kInteger, "How long to wait for a job: from 0, the default, to 60000."},
    {"limit", Field::kInteger, "The most jobs to take: from 1, the default, to 100."},
    {"format", Field::kString, "How keys and values are shown: auto, json, text or base64."},
};
constexpr Field kReceiptField{"receipt", Field::kString, "The receipt that came with the job.",
                              Field::kRequired};
constexpr Field kReceiptQuery[] = {kReceiptField};
constexpr Field kReleaseQuery[] = {
    kReceiptField,
    {"delay_ms", Field::kInteger,
     "How long the job waits, up to 7 days. The default is the queue's back-off."},
};

// The default is `min`.
Outcome<int64_t> integer_within(const Call& call, std::string_view name, int64_t min, int64_t max) {
  const int64_t value = call.integer(name).value_or(min);
  if (value >= min && value <= max) return value;
  return refuse(400,
                fmt::format("The query parameter \"{}\" must be from {} to {}.", name, min, max));
}

// A schema can decode a few bytes to megabytes, so the limit on a take applies to the text too.
std::string jobs_as_json(Task& task, Call& call, std::vector<Job> jobs, const Showing& showing) {
  Decoder decoder(call.services.runtime, call.services.registry, call.caller);
  std::string text = R"({"jobs":[)";
  for (const Job& job : jobs) {
    if (text.size() >= JobDesk::kTakeBytesMax) {
      (void)call.services.jobs.acknowledge(
          task, {call.caller, call.part("queue"), job.receipt, AcknowledgeType::kRelease,
                 1_ms * protocol::kUnseenRelease});
      continue;
    }
    if (&job != jobs.data()) text += ',';
    text += fmt::format(R"({{"receipt":"{}","delivery_count":{},"lock_ms":{},"topic":)",
                        job.receipt, job.delivery_count, job.lock.ms());
    json::write_string(text, job.from.topic);
    const size_t brace = text.size();
    decoder.describe_record(task, job.from.partition, job.record, showing, text);
    text[brace] = ',';  // The record's members continue the job's object.
  }
  return std::move(text.append("]}"));
}

Outcome<http::Response> take(Task& task, Call& call) {
  Showing showing;
  TRY(records::read_showing(call, showing));
  const int64_t limit = TRY(integer_within(call, "limit", 1, kJobsMax));
  const int64_t wait_ms = TRY(integer_within(call, "wait_ms", 0, kWaitMaxMs));
  const JobDesk::Take asked{call.caller, call.user, call.part("queue"), static_cast<int32_t>(limit),
                            call.services.runtime.now() + Duration::from_ms(wait_ms)};
  Outcome<std::vector<Job>> jobs;
  call.request.watch->while_connected(
      task, [&](Task& inner) { jobs = call.services.jobs.take(inner, asked); });
  if (!jobs) return std::unexpected(jobs.error());
  http::Response response = call.reply_text(jobs_as_json(task, call, *std::move(jobs), showing));
  // The server may drop only a streamed response to a POST when unread ones use all its memory.
  if (response.body.size() > kPlainResponseBytesMax)
    response.stream = [text = std::exchange(response.body, {})](
                          Task& inner, http::BodyWriter& out) { return out.write(inner, text); };
  return response;
}

template <AcknowledgeType kType>
Outcome<http::Response> acknowledge(Task& task, Call& call) {
  JobDesk::Acknowledgement asked{call.caller, call.part("queue"), call.text("receipt").value_or(""),
                                 kType};
  if (call.text("delay_ms"))
    asked.delay =
        Duration::from_ms(TRY(integer_within(call, "delay_ms", 0, client::kReleaseDelayMax.ms())));
  TRY(call.services.jobs.acknowledge(task, asked));
  return http::Response{204};
}

}  // namespace
}  // namespace job_api

std::vector<Route> job_routes() {
  namespace api = job_api;
  using enum protocol::AcknowledgeType;
  constexpr Dialect kOwn = Dialect::kOwn;
  const Need login(Need::kBrokers);
  return {
      {"POST", "/api/v1/queues/{queue}/take", kOwn, login, api::take,
       "Locks jobs of a queue, and returns each with a receipt.", api::kTakeQuery},
      {"POST", "/api/v1/queues/{queue}/accept", kOwn, login, api::acknowledge<kAccept>,
       "Finishes a job.", api::kReceiptQuery},
      {"POST", "/api/v1/queues/{queue}/release", kOwn, login, api::acknowledge<kRelease>,
       "Gives a job back as a failed attempt.", api::kReleaseQuery},
      {"POST", "/api/v1/queues/{queue}/reject", kOwn, login, api::acknowledge<kReject>,
       "Makes a job a dead letter, or discards it if the queue keeps none.", api::kReceiptQuery},
      {"POST", "/api/v1/queues/{queue}/renew", kOwn, login, api::acknowledge<kRenew>,
       "Starts the time of a job's lock again.", api::kReceiptQuery},
  };
}

}  // namespace taffrail::gateway
