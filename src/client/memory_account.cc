#include "client/memory_account.h"

#include <fmt/core.h>

namespace taffrail::client {

std::shared_ptr<MemoryAccount> MemoryAccount::share_of(const std::string& user) {
  if (const auto known = shares_.find(user); known != shares_.end()) return known->second;
  std::erase_if(shares_, [](const auto& each) {
    return each.second.use_count() == 1 && each.second->used_bytes_ == 0;
  });
  const auto share = std::make_shared<MemoryAccount>(limit_bytes_ / 2, setting_);
  share->whole_ = this;
  return shares_[user] = share;
}

Result<> MemoryAccount::change(size_t before, size_t after) {
  const size_t of_others = used_bytes_ - before;
  if (after > limit_bytes_ - of_others) [[unlikely]] {
    const bool fits_later = after <= limit_bytes_;
    return std::unexpected(
        Error{fits_later ? Errc::kBusy : Errc::kTooLarge,
              fmt::format("{} bytes of memory are needed, and {} allows {} for {}{}", after,
                          setting_, limit_bytes_, whole_ == nullptr ? "all users" : "one user",
                          fits_later ? fmt::format(", of which {} are in use", of_others) : ""),
              Cause::kMemoryLimit});
  }
  if (whole_ != nullptr) TRY(whole_->change(before, after));
  used_bytes_ = of_others + after;
  if (after < before && !freed_.empty()) freed_.notify_all();
  return {};
}

Result<> MemoryCharge::resize(size_t bytes) {
  if (account_ == nullptr) return {};
  TRY(account_->change(bytes_, bytes));
  bytes_ = bytes;
  return {};
}

Result<> MemoryCharge::resize(Task& task, size_t bytes, Instant deadline) {
  for (;;) {
    Result<> done = resize(bytes);
    if (done || done.error().code != Errc::kBusy || !account_->freed().wait(task, deadline))
      return done;
  }
}

Result<> check_fits_alone(MemoryAccount* account, size_t bytes) {
  Result<> tried = MemoryCharge(account).resize(bytes);
  return tried || tried.error().code == Errc::kBusy ? Result<>() : tried;
}

}  // namespace taffrail::client
