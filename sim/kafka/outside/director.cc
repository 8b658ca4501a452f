#include "sim/kafka/outside/director.h"

#include "base/text/strings.h"
#include "sim/kafka/outside/errands.h"
#include "sim/kafka/outside/promises.h"
#include "sim/kafka/outside/sinks.h"

namespace taffrail::sim::outside {
namespace {

constexpr uint64_t kRestartsMax = 10;
constexpr Duration kWatchInterval = 100_ms;
constexpr Duration kQuietTime = 2_s;
/// This suffices when further records could not change the verdict.
constexpr Duration kShortQuietTime = 500_ms;
/// Kafka Streams commits every 30 s, and a queue's locks last as long.
constexpr Duration kCommitTime = 35_s;
/// A consumer that runs sends a fetch or a heartbeat within this time.
constexpr Duration kSilenceMax = 6_s;

constexpr const char* kConnectAdvice =
    "If its address is fixed, such as localhost:9092, add --port 9092. Otherwise make it read "
    "KAFKA_BOOTSTRAP_SERVERS, or pass {brokers} as an argument. It must not use TLS.";

bool allows_duplicates(const RunSpec& spec) {
  return std::ranges::all_of(spec.expectations, [](const Expectation& one) {
    return one.promise == Promise::kAtLeastOnce;
  });
}

}  // namespace

Director::Director(Stage& stage, Processes& processes, Traffic& traffic, Bridge& bridge,
                   Faults& faults)
    : stage_(stage),
      spec_(stage.spec),
      processes_(processes),
      traffic_(traffic),
      bridge_(bridge),
      faults_(faults),
      feeder_(stage, processes, traffic, faults) {
  stage.spawn("director", [this](Task& task) { direct(task); });
}

void Director::direct(Task& task) {
  if (!prepare(task)) return;
  refuse_filled_sinks(task, stage_, processes_);
  if (stage_.is_over()) return;
  phase_ = nullptr;
  faults_.enable(true);
  if (spec_.seed) stage_.spawn("draws", [this](Task& other) { faults_.draw(other, *spec_.seed); });
  feeder_.start();
  if (spec_.command.empty()) return;
  deadline_ = stage_.now() + spec_.timeout;
  processes_.start(Program::kApplication);
  if (spec_.is_test)
    test(task);
  else
    supervise(task);
  judge_sinks(task);
  if (spec_.is_test && spec_.has_check && !stage_.is_over()) {
    phase_ = "running --check";
    check_ = run_helper(task, Program::kCheck, "--check");
  }
  stage_.end({});
}

// No request shows the work of a sink that commits no offsets, so it goes on while its rows change.
void Director::judge_sinks(Task& task) {
  for (;;) {
    phase_ = "running --sink";
    const auto before = std::exchange(stage_.sink_rows, {});
    read_sinks(task, stage_, processes_);
    compared_records_.reset();
    if (stage_.is_over() || !spec_.calm || spec_.calm->requests.contains("commit") ||
        spec_.calm->read.empty() || stage_.sink_rows == before || restarts_ == kRestartsMax ||
        !lacks_output())
      return;
    auto rows = std::exchange(stage_.sink_rows, {});
    compared_records_.reset();
    restart(task);
    test(task);
    stage_.sink_rows = std::move(rows);
  }
}

bool Director::prepare(Task& task) {
  const bool has_setup = spec_.is_test && spec_.has_setup;
  stage_.await(task, kForever, [&] { return stage_.do_all_brokers_serve(); });
  Result<> prepared = prepare_coordinators(task, stage_);
  if (prepared && !has_setup) prepared = create_named_topics(task, stage_);
  stage_.sleep(task, Instant{} + kBootTime - stage_.now());
  is_ready_ = true;
  if (prepared && has_setup) {
    phase_ = "running --setup";
    const Child* setup = run_helper(task, Program::kSetup, "--setup");
    if (setup != nullptr && setup->status != 0)
      stage_.end({spec_.calm ? Status::kNoVerdict : Status::kUnusable,
                  fmt::format("--setup has failed with status {}", *setup->status), "", setup->id});
    prepared = create_named_topics(task, stage_);
  }
  if (!prepared)
    stage_.end({Status::kNoVerdict,
                "the topics could not be created: " + shown(prepared.error().message, 300)});
  for (const InputTopic& input : spec_.inputs)
    if (!input.schema.empty() && !stage_.is_over())
      if (const Result<> added = register_schema(task, stage_, input); !added)
        stage_.end(
            {Status::kUnusable, fmt::format("--input-schema {} could not be registered: {}",
                                            input.topic, shown(added.error().message, 300))});
  return !stage_.is_over();
}

const Child* Director::run_helper(Task& task, Program program, std::string_view flag) {
  const Child& helper = processes_.start(program);
  if (stage_.await(task, spec_.timeout, [&] { return helper.status.has_value(); })) return &helper;
  stage_.end({Status::kUnended,
              fmt::format("{} has not ended after {}", flag, print_time(spec_.timeout)),
              "Make the command exit when it is done, or raise --timeout.", helper.id});
  return nullptr;
}

void Director::supervise(Task& task) {
  while (!stage_.is_over()) {
    stage_.await(task, kForever, [&] { return processes_.application().status.has_value(); });
    if (!processes_.application().is_signalled()) return;
    restart(task);
  }
}

void Director::test(Task& task) {
  while (!stage_.is_over()) {
    watch(task);
    if (stage_.is_over()) return;
    const Child& application = processes_.application();
    const bool has_failed =
        application.status && (application.status != 0 || application.is_signalled());
    requests_ = traffic_.behaviour.requests;
    if (!application.status) {
      phase_ = "stopping the application";
      faults_.enable(false);
      stage_.note({stage_.now(), ' ', kApp, "seems to be done, and gets SIGTERM"});
      const bool may_flush = !spec_.calm || spec_.is_judged_outside() || lacks_output();
      processes_.stop(task, application, may_flush ? std::max(spec_.settle, 15_s) : 3_s);
    }
    await_disconnection(task);
    if (!has_failed) drain(task);
    if (application.is_signalled() && application.status != 0 && may_lack_output())
      stage_.remarks.emplace_back(
          "The application had written fewer records than it read when SIGTERM ended it. Unless it "
          "filters or combines records, it loses some without any fault.");
    if (!spec_.calm && !conduct().groups.empty() && !conduct().reads_queue &&
        !requests_.contains("commit"))
      stage_.remarks.emplace_back(
          "The application committed no offset while it ran, so no fault is aimed at a commit. If "
          "it commits only rarely, raise --settle.");
    if (!spec_.calm) return reject_calm_exit();
    const Backlog left = backlog();
    const bool has_work = !feeder_.is_done() || left.owes_commit || !left.unfetched.empty();
    // Duplicates of uncommitted input would only appear at the next start.
    const bool may_repeat = left.owes_commit && restarts_ == 0 && !allows_duplicates(spec_);
    if (!has_failed && !may_repeat && !(has_work && (spec_.is_judged_outside() || lacks_output())))
      return;
    restart(task);
  }
}

void Director::watch(Task& task) {
  Duration quiet;
  uint64_t steps = traffic_.steps;
  const auto has_exited = [&] { return processes_.application().status || stage_.is_over(); };
  while (!stage_.await(task, kWatchInterval, has_exited)) {
    if (stage_.now() >= deadline_) return stage_.end(timeout_ending());
    const Conduct& own = conduct();
    // Periodic writes to other topics must not prolong the wait for late output.
    const bool has_worked = std::exchange(steps, traffic_.steps) != traffic_.steps &&
                            records_at_rest_ != promised_records();
    if (has_worked || !own.heard || !feeder_.is_done() || faults_.is_active() ||
        bridge_.has_pending_change() || processes_.application().is_signalled()) {
      quiet = {};
      continue;
    }
    // A silent consumer is more likely to be stalled than to be done.
    const bool is_stalled = stage_.now() > *own.heard + kSilenceMax && own.fetches();
    quiet = quiet + (is_stalled ? kWatchInterval / 5 : kWatchInterval);
    if (quiet >= kShortQuietTime && seems_done(quiet)) return;
  }
}

bool Director::seems_done(Duration quiet) {
  const Backlog left = backlog();
  if (!left.unfetched.empty()) return false;
  const Duration settled = kQuietTime + spec_.settle;
  const Duration longest = std::max(settled, kCommitTime);
  const bool is_lacking = lacks_output();
  const bool is_complete = spec_.calm && !spec_.is_judged_outside() && !is_lacking;
  if (stage_.oracles.has_open_transaction() && !(is_complete && quiet >= settled)) return false;
  uint64_t input_records = 0;
  for (const std::string& topic : left.topics)
    input_records += stage_.oracles.committed_records(topic);
  if (input_records == 0) {
    // Without input, only its exit tells for certain that it is done.
    if (spec_.calm && spec_.calm->exits) return false;
    if (is_complete || has_repeated_output()) return quiet >= kQuietTime;
    return quiet >= (!spec_.calm && promised_records() > 0 ? settled : longest);
  }
  if (is_complete && !faults_.has_armed() && allows_duplicates(spec_)) return true;
  const bool awaits_more =
      is_lacking || (may_lack_output() && !has_repeated_output() && stage_.now() + 1_s < deadline_);
  if ((!spec_.calm || is_lacking) && left.uncommitted.empty() && quiet >= kQuietTime)
    records_at_rest_ = promised_records();
  if (left.uncommitted.empty()) return quiet >= (awaits_more ? settled : kQuietTime);
  if (is_complete) return quiet >= (left.owes_commit || faults_.has_armed() ? settled : kQuietTime);
  const bool may_commit =
      spec_.calm ? left.owes_commit : !conduct().groups.empty() && may_write_at_commit();
  const bool is_due = conduct().reads_queue || (may_commit && traffic_.has_uncommitted_fetch);
  return quiet >= (is_due ? longest : settled);
}

uint64_t Director::promised_records() {
  uint64_t records = 0;
  for (const Expectation& one : spec_.expectations)
    records += stage_.oracles.committed_records(one.topic);
  return records;
}

bool Director::has_repeated_output() {
  return !spec_.calm && !spec_.is_judged_outside() && spec_.first_output > 0 &&
         promised_records() >= spec_.first_output;
}

bool Director::may_write_at_commit() {
  if (traffic_.stored_commits > 0 || spec_.is_judged_outside() || may_lack_output()) return true;
  return std::ranges::any_of(spec_.expectations, [&](const Expectation& one) {
    return one.promise == Promise::kLatest || stage_.oracles.committed_records(one.topic) == 0;
  });
}

bool Director::lacks_output() {
  if (!spec_.calm) return false;
  const uint64_t records = promised_records();
  if (std::exchange(compared_records_, records) == records) return lacks_output_;
  lacks_output_ = false;
  // The verdict reports an expression that fails.
  if (const auto comparisons = compare_output(stage_))
    for (const Comparison& one : *comparisons) lacks_output_ |= !one.missing.empty();
  return lacks_output_;
}

bool Director::may_lack_output() {
  if (spec_.calm || spec_.expectations.empty()) return false;
  for (const Expectation& one : spec_.expectations)
    if (one.promise == Promise::kLatest || one.is_sink()) return false;
  uint64_t input = 0, output = 0;
  for (const std::string& topic : traffic_.fetched)
    input += stage_.oracles.committed_records(topic);
  for (const std::string& topic : traffic_.written)
    output += stage_.oracles.committed_records(topic);
  return output > 0 && output < input;
}

// The last writes and the markers of the last transaction may not be committed yet.
void Director::drain(Task& task) {
  stage_.await(task, 10_s, [&] { return !faults_.is_active(); });
  faults_.end_effects();
  stage_.await(task, 60_s, [&] { return !faults_.is_active() && stage_.do_all_brokers_serve(); });
  stage_.sleep(task, 100_ms);
  stage_.await(task, 3_s, [&] { return !lacks_output(); });
  stage_.await(task, 3_s, [&] { return !stage_.oracles.has_open_transaction(); });
}

void Director::await_disconnection(Task& task) {
  const uint64_t id = processes_.application().id;
  // The connections of a zombie count as those of its successor.
  const auto is_gone = [&] { return !bridge_.is_connected(id); };
  stage_.await(task, 60_s, [&] { return is_gone() || !faults_.is_active(); });
  if (stage_.await(task, 10_s, is_gone)) return;
  stage_.end({Status::kNoVerdict, "a connection of the application has outlived its process",
              "Signals do not reach a program behind `docker run` or a daemon. Run it directly."});
}

void Director::restart(Task& task) {
  records_at_rest_.reset();
  const Child& ended = processes_.application();
  if (stage_.is_over()) return;
  if (!ended.is_killed)
    stage_.tell(' ', kApp,
                fmt::format("exits with status {}{}", *ended.status,
                            ended.is_signalled() ? " after SIGTERM" : ""));
  if (spec_.is_test && restarts_ == kRestartsMax)
    return stage_.end(
        {Status::kUnended,
         fmt::format("the application has not finished its work in {} starts", kRestartsMax + 1),
         "It does not recover from the fault. Its output may tell why."});
  phase_ = "restarting the application";
  // An application that starts quickly must not use up its restarts during one fault.
  stage_.await(task, kForever, [&] { return !faults_.is_refusing() || stage_.now() >= deadline_; });
  stage_.sleep(task, 100_ms + 300_ms * static_cast<int64_t>(std::min(restarts_, kRestartsMax)));
  evict_members(task, stage_, traffic_, "", true);
  ++restarts_;
  deadline_ = std::max(deadline_, stage_.now() + spec_.timeout / 2);
  phase_ = nullptr;
  faults_.enable(true);
  stage_.tell(' ', kApp, "starts again");
  processes_.start(Program::kApplication);
}

void Director::reject_calm_exit() {
  const Child& application = processes_.application();
  if (application.is_signalled()) return;
  const std::string exited =
      fmt::format("the application has exited with status {}", *application.status);
  if (!conduct().heard && application.could_not_start())
    stage_.end({Status::kUnusable, "the application could not be started",
                "After --, give an executable program and each of its arguments as a word."});
  else if (!conduct().heard)
    stage_.end({Status::kUnusable, exited + ", and never connected",
                std::string("Its output may tell why. ") + kConnectAdvice});
  else if (application.status != 0)
    stage_.end({Status::kUnusable, exited + " without any fault",
                "Run it under `taffrail sim serve` to find the reason."});
  else if (!feeder_.is_done() || (!spec_.inputs.empty() && !backlog().unfetched.empty()))
    stage_.end({Status::kUnusable, exited + " before it had read all input",
                "Input arrives while it runs. Make it wait, or write the input with --setup."});
}

std::string Director::describe_unread_feed() const {
  if (!spec_.has_feed || !spec_.inputs.empty() || traffic_.spared_written.empty() ||
      traffic_.fetched.empty())
    return "";
  for (const std::string& topic : traffic_.spared_written)
    if (traffic_.fetched.contains(topic)) return "";
  return fmt::format("--feed wrote to {}, but the application reads {}.",
                     joined_up_to(5, traffic_.spared_written), joined_up_to(5, traffic_.fetched));
}

Ending Director::timeout_ending() {
  const auto unended = [&](const std::string& what, std::string advice) {
    if (faults_.is_lasting()) advice = "A fault of a broker is still in effect. End it with for=.";
    return Ending{Status::kUnended, what + " within " + print_time(spec_.timeout), advice};
  };
  if (!conduct().heard && restarts_ == 0)
    return unended("the application never connected", kConnectAdvice);
  const std::string asked = traffic_.looked_up.empty()
                                ? ""
                                : " It asked for " + joined_up_to(5, traffic_.looked_up) + ".";
  for (const InputTopic& input : spec_.inputs)
    if (!traffic_.fetched.contains(input.topic) && !conduct().reads_queue)
      return unended("the application never fetched from " + input.topic,
                     "Check that --input names the topic that it reads." + asked);
  if (feeder_.is_command_running())
    return unended("--feed has not ended", "Make it exit when it is done, or raise --timeout.");
  if (const std::string unread = describe_unread_feed(); !unread.empty())
    return unended("the application got no input", unread);
  if (const Backlog left = backlog(); !left.unfetched.empty())
    return unended("the application has not read all of " + joined_up_to(3, left.unfetched),
                   "It may be stuck, or skip partitions. If it is only slow, raise --timeout.");
  if (stage_.oracles.has_open_transaction())
    return unended("a transaction has not ended",
                   "Keep the transactional.id across restarts, or raise --timeout.");
  std::set<std::string> recent;
  for (const RequestPtr& request : stage_.story.requests)
    if (request->aim == Aim::kProduce && request->sent + kQuietTime + spec_.settle > stage_.now())
      for (const Piece& piece : request->pieces)
        if (traffic_.written.contains(piece.at.topic)) recent.insert(piece.at.topic);
  const std::string topics = recent.empty() ? "" : " to " + joined_up_to(5, recent);
  return unended("the application has not ended",
                 "It must exit with 0, or commit all input and stop writing" + topics +
                     ". If it is only slow, raise --timeout.");
}

std::string Director::progress() const {
  if (phase_ != nullptr) return phase_;
  const auto own = traffic_.conduct.find(processes_.application().id);
  if (own == traffic_.conduct.end() || !own->second.heard) return std::string(kAwaitingConnection);
  size_t lines = 0;
  for (const InputTopic& input : spec_.inputs) lines += input.lines.size();
  if (lines == 0) return count_of(traffic_.acknowledged_records, "record") + " written";
  return fmt::format("{} of {} fed, {} written", feeder_.fed_records(), count_of(lines, "record"),
                     traffic_.acknowledged_records);
}

Behaviour Director::behaviour() {
  Behaviour seen = traffic_.behaviour;
  if (spec_.is_test) seen.requests = requests_;
  seen.exits = !processes_.application().is_signalled();
  const Backlog left = backlog();
  for (const std::string& topic : left.topics) {
    const uint64_t records = stage_.oracles.committed_records(topic);
    if (records == 0 || (!left.unfetched.empty() && left.uncommitted.contains(topic))) continue;
    seen.read[topic] = records;
    if (!left.uncommitted.contains(topic)) seen.committed.push_back(topic);
  }
  for (const std::string& topic : traffic_.written)
    seen.written[topic] = stage_.oracles.committed_records(topic);
  return seen;
}

}  // namespace taffrail::sim::outside
