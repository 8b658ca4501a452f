#include "sim/kafka/outside/faults.h"

#include "base/text/strings.h"

namespace taffrail::sim::outside {
namespace {

// `refuse` is left out, because clients do not retry after it.
std::string draw_fault_line(Random& random) {
  constexpr std::string_view kLines[] = {"kill node={0} for={1}ms",
                                         "power_cut node={0} for={1}ms",
                                         "pause node={0} for={1}ms",
                                         "isolate node={0} for={1}ms",
                                         "restart node={0}",
                                         "lose_response on=produce#{0}",
                                         "lose_response on={2}#{0}",
                                         "move_leader on={2}#{0}",
                                         "lose_leader on=produce#{0}",
                                         "delay on={2}#{0} for={1}ms",
                                         "evict on={2}#{0}"};
  const std::string_view line = kLines[random.below(std::size(kLines))];
  const int64_t number = random.between(1, kBrokers);
  const int64_t length_ms = random.between(3, 30) * 100;
  const auto aim = static_cast<Aim>(random.below(static_cast<uint64_t>(Aim::kJoin)));
  return fmt::format(fmt::runtime(line), number, length_ms, aim_name(aim));
}

bool is_counted_by(const FaultLine& fault, const Request& request) {
  const bool is_its_moment =
      fault.awaits_response() ? request.succeeded() : request.answered == Instant::never();
  return fault.aim == request.aim && is_its_moment &&
         (fault.name.empty() || std::ranges::count(request.names(), fault.name) > 0);
}

}  // namespace

Faults::Faults(Stage& stage, Processes& processes, Traffic& traffic, Bridge& bridge)
    : stage_(stage),
      processes_(processes),
      traffic_(traffic),
      bridge_(bridge),
      brokers_(stage, bridge) {
  bridge.intercept = [this](Task& task, const RequestPtr& request) {
    return intercept(task, request);
  };
}

Result<uint32_t> Faults::arm(std::string_view line) {
  const FaultLine fault = TRY(parse_fault_line(line, !stage_.spec.command.empty()));
  if (armed_.size() + active_ + lasting_ >= kPendingMax)
    return fail(Errc::kTooLarge,
                fmt::format("{} faults are armed or in effect; heal them first", kPendingMax));
  const auto number = static_cast<uint32_t>(statuses_.size() + 1);
  statuses_.push_back({number, shown(trimmed(line), SIZE_MAX)});
  if (fault.aim != Aim::kNone) statuses_.back().detail = "no such request has come";
  add(std::make_shared<Armed>(Armed{number, statuses_.back().line, fault}));
  return number;
}

void Faults::add(const ArmedPtr& armed) {
  armed_.push_back(armed);
  if (armed->fault.aim != Aim::kNone) return;
  stage_.spawn("fault", [this, armed](Task& task) {
    // Such faults strike in the order in which they were armed.
    stage_.await(task, kForever, [&] {
      for (const ArmedPtr& other : armed_)
        if (other->fault.aim == Aim::kNone && other->number < armed->number) return false;
      return is_enabled_;
    });
    if (std::ranges::count(armed_, armed) > 0) strike(task, *armed, nullptr);
    std::erase(armed_, armed);
  });
}

void Faults::heal() {
  for (const ArmedPtr& armed : std::exchange(armed_, {}))
    set_state(*armed, FaultStatus::State::kCancelled);
  end_effects();
}

void Faults::end_effects() {
  ++heals_;
  brokers_.heal();
}

void Faults::draw(Task& task, uint64_t seed) {
  CounterRandom random(seed);
  while (hold(task, Duration::from_ms(random.between(500, 2500)))) {
    const std::string line = draw_fault_line(random);
    const auto armed = std::make_shared<Armed>(Armed{0, line, *parse_fault_line(line, false)});
    add(armed);
    const bool goes_on = hold(task, 2_s, [&] { return std::ranges::count(armed_, armed) == 0; });
    std::erase(armed_, armed);
    if (!goes_on || !hold(task, kForever, [&] { return !is_active(); })) return;
  }
}

void Faults::end_ambush() {
  std::erase_if(armed_, [this](const ArmedPtr& armed) {
    if (armed->fault.effect != Effect::kAmbush) return false;
    set_state(*armed, FaultStatus::State::kMissed, "the application does not commit by a timer");
    return true;
  });
}

bool Faults::has_armed() const { return std::ranges::count(armed_, 0U, &Armed::repetition) > 0; }

bool Faults::has_armed(Effect effect) const {
  for (const ArmedPtr& armed : armed_)
    if (armed->fault.effect == effect) return true;
  return false;
}

// A fault that meets an obstacle stays armed for the next request.
const char* Faults::obstacle(const FaultLine& fault, const Request& request) const {
  const Child& application = processes_.application();
  if (fault.strikes_application() && (holds_application_ || application.id != request.process ||
                                      application.status || application.is_signalled()))
    return "the application was already ending";
  if (fault.effect == Effect::kAmbush && !is_sprung_) return "it needs the records of --input";
  if (fault.effect == Effect::kRefuse && is_refusing_) return "writes were already being refused";
  if (fault.effect == Effect::kEvict && traffic_.members.empty())
    return "the application was not a member of a group";
  if ((fault.effect == Effect::kMoveLeader || fault.effect == Effect::kLoseLeader) &&
      brokers_.led_partitions(request).empty())
    return "the request did not go to a leader";
  return nullptr;
}

bool Faults::intercept(Task& task, const RequestPtr& request) {
  if (!is_enabled_) return true;
  std::vector<ArmedPtr> due;
  for (const ArmedPtr& armed : armed_) {
    if (!is_counted_by(armed->fault, *request)) continue;
    if (++armed->seen >= armed->fault.count)
      due.push_back(armed);
    else
      set_state(*armed, FaultStatus::State::kArmed,
                fmt::format("only {} came", count_of(armed->seen, "such request")));
  }
  for (const ArmedPtr& armed : due) {
    if (std::ranges::count(armed_, armed) == 0) continue;
    if (const char* reason = obstacle(armed->fault, *request)) {
      set_state(*armed, FaultStatus::State::kArmed, reason);
      continue;
    }
    std::erase(armed_, armed);
    ++active_;
    const bool passes = strike(task, *armed, request);
    --active_;
    if (!passes) return false;
  }
  return true;
}

void Faults::set_state(const Armed& armed, FaultStatus::State state, std::string detail) {
  if (armed.number == 0) return;
  FaultStatus& status = statuses_[armed.number - 1];
  if (status.state != FaultStatus::State::kArmed) return;
  status.state = state;
  status.detail = std::move(detail);
}

void Faults::report_strike(const Armed& armed, const RequestPtr& request) {
  set_state(armed, FaultStatus::State::kStruck);
  stage_.say("struck: " + armed.line);
  if (stage_.oracles.is_checking())
    stage_.story.strikes.push_back({stage_.now(), armed.fault, request});
}

void Faults::in_background(std::function<void(Task&)> effect) {
  ++active_;
  stage_.spawn("fault", [this, run = std::move(effect)](Task& task) {
    run(task);
    --active_;
  });
}

bool Faults::hold(Task& task, Duration limit, const std::function<bool()>& done) {
  const uint64_t heals = heals_;
  stage_.await(task, limit, [&] { return heals_ != heals || (done && done()); });
  return heals_ == heals;
}

}  // namespace taffrail::sim::outside
