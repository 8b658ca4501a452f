// The faults of a run: they wait for their requests, strike, and end. None forges a response.
#pragma once

#include "sim/kafka/outside/broker_faults.h"

namespace taffrail::sim::outside {

class Faults {
 public:
  /// So many faults may be armed or in effect at a time.
  static constexpr size_t kPendingMax = 100;

  Faults(Stage& stage, Processes& processes, Traffic& traffic, Bridge& bridge);

  /// As in LiveRun.
  Result<uint32_t> arm(std::string_view line);
  void heal();
  const std::vector<FaultStatus>& statuses() const { return statuses_; }

  /// Faults count requests and strike only while they are enabled, which at first they are not.
  void enable(bool is_on) { is_enabled_ = is_on; }
  /// Ends the effects of the faults that have struck.
  void end_effects();
  /// Draws one fault after another, until heal() is called.
  void draw(Task& task, uint64_t seed);

  /// An ambush strikes only while the feeder has sprung it, and again until it is ended.
  void spring_ambush(bool is_on) { is_sprung_ = is_on; }
  void end_ambush();

  /// The repetitions of a fault that has struck do not count.
  bool has_armed() const;
  bool has_armed(Effect effect) const;
  /// Whether a fault is in effect that will end by itself.
  bool is_active() const { return active_ > 0; }
  /// Whether a fault is in effect that lasts until it is healed.
  bool is_lasting() const { return lasting_ > 0; }
  bool is_refusing() const { return is_refusing_; }

 private:
  struct Armed {
    uint32_t number = 0;  ///< A drawn fault has 0, and no status.
    std::string line;
    FaultLine fault;
    uint32_t seen = 0;
    uint32_t repetition = 0;
  };
  using ArmedPtr = std::shared_ptr<Armed>;

  // faults.cc
  void add(const ArmedPtr& armed);
  bool intercept(Task& task, const RequestPtr& request);
  const char* obstacle(const FaultLine& fault, const Request& request) const;
  void set_state(const Armed& armed, FaultStatus::State state, std::string detail = {});
  void report_strike(const Armed& armed, const RequestPtr& request);
  void in_background(std::function<void(Task&)> effect);
  /// Waits for `limit`, or until `done` holds. False if the faults were healed first.
  bool hold(Task& task, Duration limit, const std::function<bool()>& done = nullptr);

  // fault_effects.cc
  /// False closes the request's connection. `request` is null for a fault without an aim.
  bool strike(Task& task, const Armed& armed, const RequestPtr& request);
  void strike_broker(Task& task, const Armed& armed, const RequestPtr& request);
  void crash(std::string text);
  void end_soon(const Armed& armed);
  void arm_again(const Armed& armed);
  bool overtake(Task& task, const Armed& armed, const Request& request);
  void terminate(Task& task, const Armed& armed, const Request& request);
  void refuse(Task& task, const Armed& armed, const RequestPtr& request);
  void evict(Task& task, const Armed& armed, const RequestPtr& request);
  void make_zombie(Task& task, const Armed& armed, const Request& request);

  Stage& stage_;
  Processes& processes_;
  Traffic& traffic_;
  Bridge& bridge_;
  BrokerFaults brokers_;
  std::vector<FaultStatus> statuses_;
  std::vector<ArmedPtr> armed_;
  size_t active_ = 0;
  size_t lasting_ = 0;  ///< The faults of brokers that last until they are healed.
  uint64_t heals_ = 0;
  bool is_enabled_ = false;
  bool is_refusing_ = false;
  bool is_sprung_ = false;
  bool holds_application_ = false;  ///< A fault is under way that will signal the application.
};

}  // namespace taffrail::sim::outside
