#include "gateway/jobs/receipts.h"

#include "base/bytes.h"
#include "base/check.h"
#include "runtime/entropy.h"

namespace taffrail::gateway {
namespace {

constexpr size_t kReceiptPrefixBytes = 4;
constexpr size_t kReceiptRandomBytes = 16;

std::unexpected<Refusal> refuse_after(JobEnd how) {
  switch (how) {
    case JobEnd::kAccepted:
      return refuse(409, "The job was already accepted.");
    case JobEnd::kReleased:
      return refuse(409, "The job was already released.");
    case JobEnd::kRejected:
      return refuse(409, "The job was already rejected.");
    case JobEnd::kExpired:
      return refuse(410,
                    "The job's lock has expired, so this attempt has failed. Renew the lock during "
                    "a long job.");
    case JobEnd::kLost:
      break;
  }
  return refuse(410, "The job's lock was lost, so the job may be delivered again.");
}

}  // namespace

std::string Receipts::issue(const CallerPtr& caller, std::shared_ptr<JobHolder> holder) {
  const auto draw = [this](size_t count) {
    return to_hex(as_bytes(runtime_.entropy().bytes(count)));
  };
  if (prefix_.empty()) prefix_ = draw(kReceiptPrefixBytes);
  std::string receipt = prefix_ + draw(kReceiptRandomBytes);
  entries_.emplace(receipt, Entry{caller->principal(), std::move(holder)});
  return receipt;
}

void Receipts::end(const std::string& receipt, JobEnd how) {
  const auto entry = entries_.find(receipt);
  CHECK(entry != entries_.end() && entry->second.holder != nullptr, "a receipt ends once");
  entry->second.holder = nullptr;
  entry->second.how = how;
  ended_.push_back(entry);
  if (ended_.size() <= kEndedMax) return;
  entries_.erase(ended_.front());
  ended_.pop_front();
}

Outcome<std::shared_ptr<JobHolder>> Receipts::find(const CallerPtr& caller,
                                                   const std::string& receipt) const {
  if (receipt.size() != 2 * (kReceiptPrefixBytes + kReceiptRandomBytes) ||
      receipt.find_first_not_of("0123456789abcdef") != std::string::npos)
    return refuse(
        400, "The receipt is malformed. Send the member \"receipt\" of a job, without quotes.");
  if (prefix_.empty() || !receipt.starts_with(prefix_))
    return refuse(421,
                  "The receipt is from another gateway, or this gateway has restarted. Send a "
                  "receipt to the gateway that issued it.");
  const auto found = entries_.find(receipt);
  if (found == entries_.end())
    return refuse(410, "The receipt is unknown, or its lock ended long ago.");
  if (found->second.principal != caller->principal()) {
    caller->audit_refusal("a receipt of its own", "another user has taken the job");
    return refuse(rest::kForbidden, "The receipt works only for the user who took the job.");
  }
  if (found->second.holder == nullptr) return refuse_after(found->second.how);
  return found->second.holder;
}

}  // namespace taffrail::gateway
