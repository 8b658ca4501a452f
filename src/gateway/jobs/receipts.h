// A receipt names one delivery of a job. Its first digits name the run of the gateway that holds
// the lock, and the rest is random, so a wrong receipt never settles another job.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>

#include "gateway/caller.h"
#include "runtime/runtime.h"

namespace taffrail::gateway {

struct JobHolder;

enum class JobEnd : uint8_t { kAccepted, kReleased, kRejected, kExpired, kLost };

class Receipts {
 public:
  /// So many receipts are remembered after their end, in order to say why they no longer work.
  static constexpr size_t kEndedMax = 20'000;

  /// `runtime` outlives it.
  explicit Receipts(Runtime& runtime) : runtime_(runtime) {}

  std::string issue(const CallerPtr& caller, std::shared_ptr<JobHolder> holder);
  /// It is called once for each receipt that was issued.
  void end(const std::string& receipt, JobEnd how);
  /// Errors: 400 if it is no receipt; 421 if another gateway issued it; 40301 if it is another
  /// principal's; 409 if its job was settled; 410 if its lock has ended otherwise, or long ago.
  Outcome<std::shared_ptr<JobHolder>> find(const CallerPtr& caller,
                                           const std::string& receipt) const;

 private:
  struct Entry {
    std::string principal;
    std::shared_ptr<JobHolder> holder;  ///< Null after the end.
    JobEnd how = JobEnd::kLost;
  };
  using Entries = std::map<std::string, Entry>;

  Runtime& runtime_;
  std::string prefix_;  ///< Empty before the first receipt.
  Entries entries_;
  std::deque<Entries::iterator> ended_;
};

}  // namespace taffrail::gateway
