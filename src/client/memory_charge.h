// Memory that counts against an account (memory_account.h) for as long as its owner lives.
#pragma once

#include <cstddef>
#include <utility>

#include "base/result.h"
#include "base/units.h"

namespace taffrail {
class Task;
}

namespace taffrail::client {

class MemoryAccount;

/// It is no part of its owner's value: a copy is empty, and all charges are equal.
class MemoryCharge {
 public:
  MemoryCharge() = default;
  /// Without an account, every size is granted.
  explicit MemoryCharge(MemoryAccount* account) : account_(account) {}
  MemoryCharge(const MemoryCharge&) {}
  MemoryCharge(MemoryCharge&& o) noexcept
      : account_(o.account_), bytes_(std::exchange(o.bytes_, 0)) {}
  MemoryCharge& operator=(MemoryCharge o) noexcept {
    std::swap(account_, o.account_);
    std::swap(bytes_, o.bytes_);
    return *this;
  }
  ~MemoryCharge() { clear(); }
  bool operator==(const MemoryCharge&) const { return true; }

  /// Call it before the memory is allocated. Errors, which change nothing and have the cause
  /// kMemoryLimit: kTooLarge if `bytes` alone exceed the limit; kBusy if others hold the memory.
  Result<> resize(size_t bytes);
  /// The same, but it waits until `deadline` for others to free memory.
  Result<> resize(Task& task, size_t bytes, Instant deadline);
  void clear() {
    if (bytes_ > 0) (void)resize(0);
  }
  size_t size_bytes() const { return bytes_; }

 private:
  MemoryAccount* account_ = nullptr;
  size_t bytes_ = 0;
};

/// Fails with kTooLarge if `bytes` exceed the limit of `account`, which may be null. The holder of
/// several charges asks about their sum, so that it does not wait for its own memory.
Result<> check_fits_alone(MemoryAccount* account, size_t bytes);

}  // namespace taffrail::client
