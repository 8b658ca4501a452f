// The routes for the workers of a queue: take, accept, release, reject and renew.
#include <fmt/core.h>

#include "client/share/consumer.h"
#include "gateway/jobs/desk.h"
#include "gateway/records/read_request.h"

namespace taffrail::gateway {
namespace job_api {
namespace {

using protocol::AcknowledgeType;

constexpr int64_t kJobsMax = 100;
constexpr int64_t kWaitMaxMs = 60'000;
/// How often one take goes on behind jobs that exceed the memory. Each time costs a session.
constexpr size_t kPassesMax = 16;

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

Outcome<> append_job(Task& task, Decoder& decoder, const Job& job, const Showing& showing,
                     std::string& text) {
  const size_t before = text.size();
  if (!text.ends_with('[')) text += ',';
  text += fmt::format(R"({{"receipt":"{}","delivery_count":{},"lock_ms":{},"topic":)", job.receipt,
                      job.delivery_count, job.lock.ms());
  json::write_string(text, job.from.topic);
  const size_t brace = text.size();
  Outcome<> shown = decoder.describe_record(task, job.from.partition, job.record, showing, text);
  if (shown)
    text[brace] = ',';  // The record's members continue the job's object.
  else
    text.resize(before);
  return shown;
}

// Leaves in `jobs` those that the text has. A schema can decode a few bytes to megabytes, so the
// limit on a take applies to the text too.
Outcome<std::string> jobs_as_json(Task& task, Decoder& decoder, std::vector<Job>& jobs,
                                  const Showing& showing) {
  if (!jobs.empty() && jobs.front().too_large)
    return std::unexpected(*std::exchange(jobs, {}).front().too_large);
  std::string text = R"({"jobs":[)";
  Outcome<> shown;
  size_t count = 0;
  while (count < jobs.size() && text.size() < JobDesk::kTakeBytesMax) {
    shown = append_job(task, decoder, jobs[count], showing, text);
    if (shown)
      ++count;
    else
      jobs.resize((count + jobs.size()) / 2);  // The later jobs may hold the memory that it needs.
  }
  jobs.resize(count);
  if (count == 0) TRY(shown);
  return std::move(text.append("]}"));
}

/// The dispatcher and the server may refuse a streamed response after its handler has returned.
struct UnsentJobs {
  UnsentJobs(JobDesk& its_desk, JobDesk::Take take) : desk(its_desk), asked(std::move(take)) {}
  UnsentJobs(const UnsentJobs&) = delete;
  ~UnsentJobs() {
    if (!receipts.empty()) desk.give_back_later(std::move(asked), std::move(receipts));
  }

  JobDesk& desk;
  JobDesk::Take asked;
  std::vector<std::string> receipts;
};

// If the first job exceeds the memory, it stays locked, and `passed` gets its receipt.
Outcome<http::Response> deliver(Task& task, Call& call, const JobDesk::Take& asked,
                                std::vector<Job> jobs, const Showing& showing,
                                std::vector<std::string>& passed) {
  Services& services = call.services;
  std::vector<std::string> receipts;
  for (const Job& job : jobs) receipts.push_back(job.receipt);
  Decoder decoder(services.runtime, services.registry, call.caller);
  decoder.set_waits_for_memory(false);
  Outcome<std::string> text = jobs_as_json(task, decoder, jobs, showing);
  if (!text && text.error().code == 413) {
    passed.push_back(receipts.front());
    receipts.erase(receipts.begin());
  }
  services.jobs.give_back(task, asked, {receipts.begin() + std::ssize(jobs), receipts.end()});
  receipts.resize(jobs.size());
  http::Response response = call.reply_text(TRY(std::move(text)));
  response = with_charge(services.runtime, std::move(response), decoder.take_charge());
  if (!response.stream) return response;
  const auto unsent = std::make_shared<UnsentJobs>(services.jobs, asked);
  unsent->receipts = std::move(receipts);
  response.stream = [unsent, send = std::move(response.stream)](Task& t, http::BodyWriter& out) {
    unsent->receipts.clear();
    return send(t, out);
  };
  return response;
}

// A leader offers its oldest free job, so those that exceed the memory stay locked while the take
// asks again. They are reported only if no other job is found.
Outcome<http::Response> take_first_fitting(Task& task, Call& call, JobDesk::Take asked,
                                           const Showing& showing,
                                           std::vector<std::string>& passed) {
  std::optional<Refusal> too_large;
  while (passed.size() <= kPassesMax) {
    Outcome<std::vector<Job>> jobs;
    call.request.watch->while_connected(
        task, [&](Task& inner) { jobs = call.services.jobs.take(inner, asked); });
    if (too_large && (!jobs || jobs->empty())) break;
    if (!jobs) return std::unexpected(jobs.error());
    const size_t passed_before = passed.size();
    Outcome<http::Response> response =
        deliver(task, call, asked, *std::move(jobs), showing, passed);
    if (passed.size() == passed_before) return response;
    if (!too_large) too_large = response.error();
    asked.until = call.services.runtime.now();
  }
  return std::unexpected(*too_large);
}

Outcome<http::Response> take(Task& task, Call& call) {
  Showing showing;
  TRY(records::read_showing(call, showing));
  const int64_t limit = TRY(integer_within(call, "limit", 1, kJobsMax));
  const int64_t wait_ms = TRY(integer_within(call, "wait_ms", 0, kWaitMaxMs));
  const JobDesk::Take asked{call.caller, call.user, call.part("queue"), static_cast<int32_t>(limit),
                            call.services.runtime.now() + Duration::from_ms(wait_ms)};
  std::vector<std::string> passed;
  Outcome<http::Response> response = take_first_fitting(task, call, asked, showing, passed);
  call.services.jobs.give_back(task, asked, passed);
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
