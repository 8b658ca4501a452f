#include "txn/table.h"

#include <fmt/core.h>

#include <utility>

#include "record/records.h"

namespace taffrail::txn {
namespace {
constexpr uint16_t kTableFormat = 1;
}

void Table::apply(Record record) {
  if (record.transaction)
    all_.insert_or_assign(std::move(record.id), *std::move(record.transaction));
  else
    all_.erase(record.id);
}

Result<> Table::apply(const BatchView& batch) {
  if (batch.is_control()) return {};
  RecordWalk walk = TRY(RecordWalk::open(batch));
  while (const auto stored = TRY(walk.next())) {
    if (!stored->key)
      return fail(Errc::kCorrupt,
                  fmt::format("the record at offset {} has no key", stored->offset.value));
    auto record = TRY(decode(*stored->key, stored->value));
    if (record) apply(*std::move(record));
  }
  return {};
}

const Transaction* Table::find(std::string_view id) const {
  const auto it = all_.find(id);
  return it == all_.end() ? nullptr : &it->second;
}

Slice Table::save() const {
  ByteWriter out;
  out.u16(kTableFormat);
  out.u32(static_cast<uint32_t>(all_.size()));
  for (const auto& [id, transaction] : all_) {
    const auto [key, value] = encode(id, transaction);
    out.sized(key.view());
    out.sized(value->view());
  }
  return Slice(out.view());
}

Result<Table> Table::load(ByteView bytes) {
  ByteReader in(bytes);
  if (const uint16_t format = in.u16(); format != kTableFormat)
    return fail(
        Errc::kUnsupported,
        fmt::format(
            "the snapshot of the transactions has format {}, and this version reads format {}",
            format, kTableFormat));
  Table table;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const ByteView key = in.sized();
    const ByteView value = in.sized();
    if (!in.ok()) break;
    auto record = TRY(decode(key, value));
    if (record) table.apply(*std::move(record));
  }
  if (!in.done())
    return fail(Errc::kCorrupt,
                "the snapshot of the transactions is truncated or has trailing bytes");
  return table;
}

}  // namespace taffrail::txn
