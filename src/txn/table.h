// The last record of each transactional id in one partition of __transaction_state.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "record/batch.h"
#include "txn/records.h"

namespace taffrail::txn {

class Table {
 public:
  using Transactions = std::map<std::string, Transaction, std::less<>>;

  void apply(Record record);
  /// Each record of a batch, in order. Errors: as decode(), and then the table is what it was
  /// before that record.
  Result<> apply(const BatchView& batch);

  const Transaction* find(std::string_view id) const;
  const Transactions& all() const { return all_; }

  Slice save() const;
  /// Errors: kCorrupt, kUnsupported; then nothing changes.
  static Result<Table> load(ByteView bytes);
  bool operator==(const Table&) const = default;

 private:
  Transactions all_;
};

}  // namespace taffrail::txn
