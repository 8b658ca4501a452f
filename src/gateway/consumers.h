// The consumer instances of the v2 API that live in this gateway. Each principal has names of its
// own, so no user can use another's instance, or learn that it exists.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "gateway/caller.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail::registry {
class Registry;
}

namespace taffrail::gateway {

class ConsumerInstance;
struct ConsumerSettings;

/// Checks Read by the caller's own login. An instance's connections may have been opened by another
/// login of the user, whose groups give more rights. Errors: as Caller::require().
Outcome<> check_reader(Task& task, Caller& caller, const std::set<std::string>& topics);

class Consumers {
 public:
  static constexpr size_t kInstancesMax = 256;
  static constexpr size_t kInstancesPerCallerMax = 64;
  static constexpr Duration kIdleTime = 5_min;

  /// `runtime` outlives it.
  explicit Consumers(Runtime& runtime);
  ~Consumers();
  Consumers(const Consumers&) = delete;
  Consumers& operator=(const Consumers&) = delete;

  /// Errors: 40902 if the caller has an instance of this name in the group; 429 beyond a limit.
  Outcome<> create(registry::Registry& registry, CallerPtr caller,
                   const ConsumerSettings& settings);
  /// Counts as a use of the instance, which goes on with the caller's credentials. Errors: 40403;
  /// 40301 if logins share the instance, and this one may not read its group and its topics; 50003.
  Outcome<std::shared_ptr<ConsumerInstance>> find(Task& task, const CallerPtr& caller,
                                                  const std::string& group,
                                                  const std::string& name);
  /// Returns when the instance has left its group. Errors: as find(); those of its last
  /// auto-commit, after which it is gone all the same.
  Outcome<> remove(Task& task, const CallerPtr& caller, const std::string& group,
                   const std::string& name);
  /// Ends every instance. Call it after the last request has ended, and before callers are closed.
  void stop(Task& task);

 private:
  struct Slot;
  Outcome<std::shared_ptr<Slot>> slot_of(const CallerPtr& caller, const std::string& group,
                                         const std::string& name) const;
  Outcome<std::shared_ptr<Slot>> use_slot(Task& task, const CallerPtr& caller,
                                          const std::string& group, const std::string& name);
  void run_slot(Task& task, const std::shared_ptr<Slot>& slot);

  Runtime& runtime_;
  std::vector<std::shared_ptr<Slot>> slots_;
  Scope scope_;
};

}  // namespace taffrail::gateway
