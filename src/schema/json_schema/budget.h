// Bounds the work that an untrusted schema or record can cause.
#pragma once

#include <cstddef>

namespace taffrail::schema::json_schema {

class Budget {
 public:
  explicit Budget(size_t steps) : left_(steps) {}

  /// False if these steps, or earlier steps, exceeded the budget.
  bool spend(size_t steps) {
    exceeded_ = exceeded_ || steps > left_;
    if (!exceeded_) left_ -= steps;
    return !exceeded_;
  }
  /// Charges for comparing or scanning a text.
  bool spend_on_bytes(size_t size_bytes) { return spend(1 + size_bytes / 32); }
  bool exceeded() const { return exceeded_; }

 private:
  size_t left_;
  bool exceeded_ = false;
};

}  // namespace taffrail::schema::json_schema
