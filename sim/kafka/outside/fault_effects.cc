// What each kind of fault does once its request has come.
#include "base/text/strings.h"
#include "controller/controller.h"
#include "sim/kafka/outside/errands.h"
#include "sim/kafka/outside/faults.h"

namespace taffrail::sim::outside {
namespace {

constexpr const char* kNetwork = "net";
/// The time between SIGTERM and SIGKILL in Kubernetes.
constexpr Duration kTerminationGrace = 30_s;
/// A fiber that was spawned has begun after this time.
constexpr Duration kHeadStart = 1_ms;
constexpr uint32_t kCrashCount = 8;

std::string held_frame(const Request& request) {
  return request.answered == Instant::never() ? request.text()
                                              : "the response to " + request.text();
}

}  // namespace

bool Faults::strike(Task& task, const Armed& armed, const RequestPtr& request) {
  using enum Effect;
  const Effect effect = armed.fault.effect;
  const bool may_miss = effect == kRefuse || effect == kEvict || effect == kMoveLeader;
  if (!may_miss) report_strike(armed, request);
  switch (effect) {
    case kLoseResponse:
      stage_.tell('*', kNetwork, "loses " + held_frame(*request) + ", and the connection closes");
      return false;
    case kCrash:
      crash("loses power before " + held_frame(*request) + " arrives");
      return false;
    case kCrashes:
    case kTerminations:
      end_soon(armed);
      break;
    // The kernel still delivers the bytes of a process that is killed.
    case kAmbush:
      stage_.tell('*', kApp, "is killed while " + request->text() + " is under way");
      processes_.signal(processes_.application(), Order::Kind::kKill);
      arm_again(armed);
      break;
    case kOvertake:
      return overtake(task, armed, *request);
    case kTerminate:
      terminate(task, armed, *request);
      break;
    case kRefuse:
      refuse(task, armed, request);
      break;
    case kEvict:
      evict(task, armed, request);
      break;
    case kMoveLeader:
      if (brokers_.move_leaders(task, *request)) {
        stage_.tell('*', node_name(request->broker),
                    "hands its leadership over before " + held_frame(*request) + " arrives");
        report_strike(armed, request);
      } else {
        set_state(armed, FaultStatus::State::kMissed, "no other replica could take over");
      }
      break;
    case kLoseLeader:
      in_background([this, request](Task& other) { brokers_.lose_leader(other, *request); });
      stage_.sleep(task, kHeadStart);
      break;
    case kDelay:
      stage_.tell('*', kNetwork,
                  "delays " + held_frame(*request) + " for " + print_time(*armed.fault.length));
      hold(task, *armed.fault.length);
      break;
    case kZombie:
      make_zombie(task, armed, *request);
      break;
    default:
      strike_broker(task, armed, request);
  }
  return true;
}

void Faults::strike_broker(Task& task, const Armed& armed, const RequestPtr& request) {
  const uint32_t broker = armed.fault.broker ? *armed.fault.broker : request->broker;
  size_t* count = armed.fault.length ? &active_ : &lasting_;
  ++*count;
  stage_.spawn("fault", [this, fault = armed.fault, broker, count, heals = heals_](Task& other) {
    if (heals == heals_)
      brokers_.strike(other, fault.effect, broker, fault.length.value_or(kForever));
    --*count;
  });
  stage_.sleep(task, kHeadStart);
}

void Faults::crash(std::string text) {
  stage_.tell('*', kApp, std::move(text));
  processes_.signal(processes_.application(), Order::Kind::kKill);
  bridge_.cut_off(processes_.application().id);
}

void Faults::arm_again(const Armed& armed) {
  armed_.push_back(std::make_shared<Armed>(
      Armed{armed.number, armed.line, armed.fault, armed.fault.count - 1, armed.repetition + 1}));
}

// The delays fall evenly on a logarithmic scale, because the length of the work is not known.
void Faults::end_soon(const Armed& armed) {
  constexpr int64_t kHundredths[kCrashCount] = {25, 60, 10, 40, 16, 100, 6, 32};
  const Duration delay = *armed.fault.length * kHundredths[armed.repetition] / 100;
  holds_application_ = true;
  in_background([this, armed, delay, victim = &processes_.application()](Task& task) {
    stage_.sleep(task, delay);
    holds_application_ = false;
    if (victim->status || victim->is_signalled()) return;
    if (armed.repetition + 1 < kCrashCount) arm_again(armed);
    if (armed.fault.effect == Effect::kCrashes)
      return crash(fmt::format("loses power {} after a fetch", print_time(delay)));
    stage_.tell('*', kApp, fmt::format("gets SIGTERM {} after a fetch", print_time(delay)));
    processes_.stop(task, *victim, kTerminationGrace);
  });
}

bool Faults::overtake(Task& task, const Armed& armed, const Request& request) {
  const Child& victim = processes_.application();
  const uint64_t commits = traffic_.stored_commits;
  stage_.tell('*', kNetwork, "delays " + request.text());
  holds_application_ = true;
  const bool is_due = hold(task, *armed.fault.length,
                           [&] { return traffic_.stored_commits != commits || victim.status; });
  holds_application_ = false;
  // The kernel still delivers the bytes of a process that has exited.
  if (!is_due || victim.status) return true;
  crash("loses power, and the delayed write is lost");
  return false;
}

// The request is held so that the signal arrives in the middle of the work, however slow it is.
void Faults::terminate(Task& task, const Armed& armed, const Request& request) {
  const Child* victim = &processes_.application();
  stage_.tell('*', kApp, "gets SIGTERM while " + held_frame(request) + " is under way");
  holds_application_ = true;
  in_background([this, victim](Task& other) {
    processes_.stop(other, *victim, kTerminationGrace);
    holds_application_ = false;
  });
  hold(task, *armed.fault.length, [&] { return victim->status.has_value(); });
}

void Faults::refuse(Task& task, const Armed& armed, const RequestPtr& request) {
  const std::string topic = armed.fault.name.empty() ? request->names()[0] : armed.fault.name;
  std::optional<std::string> before;
  if (const TopicRecord* record = stage_.find_topic(topic))
    if (const auto set = record->configs.find("max.message.bytes"); set != record->configs.end())
      before = set->second;
  is_refusing_ = true;
  const uint64_t heals = heals_;
  const Result<> lowered = set_message_limit(task, stage_, topic, "1");
  stage_.sleep(task, 150_ms);  // Each broker has heard of it after a heartbeat.
  const Duration length = lowered && heals == heals_ ? *armed.fault.length : Duration{};
  if (lowered) {
    stage_.tell('*', node_name(request->broker),
                fmt::format("has a tiny max.message.bytes for {} during the next {}", shown(topic),
                            print_time(length)));
    report_strike(armed, request);
  } else {
    set_state(armed, FaultStatus::State::kMissed, shown(lowered.error().message, 300));
  }
  in_background([this, topic, before, length](Task& other) {
    hold(other, length);
    stage_.await(other, kForever, [&] {
      const bool is_deleted = stage_.do_all_brokers_serve() && stage_.find_topic(topic) == nullptr;
      if (is_deleted) return true;
      const Result<> restored = set_message_limit(other, stage_, topic, before);
      return restored || restored.error().code == Errc::kInvalid;
    });
    stage_.sleep(other, 150_ms);
    is_refusing_ = false;
  });
}

void Faults::evict(Task& task, const Armed& armed, const RequestPtr& request) {
  const std::set<std::string> groups = evict_members(task, stage_, traffic_, request->group, false);
  if (groups.empty())
    return set_state(armed, FaultStatus::State::kMissed, "the group had no member to remove");
  stage_.tell('*', kApp,
              fmt::format("is removed from group {} before {} arrives", shown(joined(groups)),
                          held_frame(*request)));
  report_strike(armed, request);
}

void Faults::make_zombie(Task& task, const Armed& armed, const Request& request) {
  const Child* zombie = &processes_.application();
  holds_application_ = true;
  stage_.tell('*', kApp, "is paused and evicted before " + held_frame(request) + " arrives");
  processes_.signal(*zombie, Order::Kind::kPause);
  stage_.sleep(task, 100_ms);
  evict_members(task, stage_, traffic_, "", true);
  if (!zombie->status) {
    const uint64_t commits = traffic_.stored_commits;
    stage_.tell(' ', kApp, "starts as a second instance");
    processes_.start(Program::kApplication);
    hold(task, *armed.fault.length, [&] { return traffic_.stored_commits != commits; });
    stage_.tell('*', kApp, "resumes as the first instance, beside the second");
    processes_.signal(*zombie, Order::Kind::kResume);
  }
  const std::vector<Member> successors = traffic_.members;
  in_background([this, zombie, successors](Task& other) {
    hold(other, 5_s, [&] { return zombie->status.has_value(); });
    processes_.stop(other, *zombie, kTerminationGrace);
    // The wire does not tell which instance a new member belongs to, so all have to join again.
    if (traffic_.members != successors) evict_members(other, stage_, traffic_, "", false);
    holds_application_ = false;
  });
}

}  // namespace taffrail::sim::outside
