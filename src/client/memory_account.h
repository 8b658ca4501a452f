// The memory of a process that reads and writes records for several users, and each user's share.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/memory_charge.h"
#include "runtime/sync.h"

namespace taffrail::client {

/// For one thread. The account of the whole outlives its shares and all charges.
class MemoryAccount {
 public:
  /// `setting` is the name by which errors refer to the limit.
  MemoryAccount(size_t limit_bytes, std::string setting)
      : limit_bytes_(limit_bytes), setting_(std::move(setting)) {}

  /// The account of `user`, which may hold half of this one. It lasts while a pointer to it is
  /// kept, or while anything is charged to it.
  std::shared_ptr<MemoryAccount> share_of(const std::string& user);
  size_t used_bytes() const { return used_bytes_; }

 private:
  friend class MemoryCharge;
  /// Replaces a charge of `before` bytes by one of `after`.
  Result<> change(size_t before, size_t after);
  WaitQueue& freed() { return whole_ == nullptr ? freed_ : whole_->freed(); }

  const size_t limit_bytes_;
  const std::string setting_;
  MemoryAccount* whole_ = nullptr;
  size_t used_bytes_ = 0;
  std::map<std::string, std::shared_ptr<MemoryAccount>> shares_;
  WaitQueue freed_;
};

}  // namespace taffrail::client
