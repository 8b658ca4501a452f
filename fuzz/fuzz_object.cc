// What a broker reads from a bucket: names, objects and backups.
#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "record/builder.h"
#include "tier/backup/manifest.h"
#include "tier/object/writer.h"

namespace taffrail::tier {
namespace {

void read_object(ByteView bytes) {
  const Result<Footer> parsed = parse_object(bytes);
  if (!parsed) return;
  const auto footer = std::make_shared<const Footer>(*parsed);
  for (const Block& block : footer->blocks) {
    const auto batches = split_block(block, Slice(bytes.subspan(block.position, block.size_bytes)));
    CHECK(batches && !batches->empty(), "a checked object can be read");
    (void)footer->aborted.within(block.base, block.end);
  }
  for (const TierRow& row : footer->rows) {
    const auto found = find_row(footer->rows, row.base, [&](const ObjectId&) { return footer; });
    CHECK(found.has_value() == (row.level == 0), "a footer cannot unfold its own rows");
  }
}

// Mutations would never get past the checksums, so each input is also read with correct ones.
void read_all(ByteView bytes) {
  (void)parse_key(as_text(bytes));
  (void)split_block({0, bytes.size(), Offset(0), Offset(3), 0, crc32c(bytes)}, Slice(bytes));
  read_object(bytes);
  (void)decode_manifest(bytes);
  if (bytes.size() < 12) return;

  ByteWriter object;
  object.bytes(bytes);
  const size_t size = std::min<size_t>(ByteReader(bytes.last(12)).u32(), bytes.size() - 12);
  object.patch_u32(bytes.size() - 8, crc32c(bytes.last(size + 12).first(size)));
  read_object(object.view());

  ByteReader in(bytes);
  ByteWriter backup;
  backup.u32(in.u32());
  for (int section = 0; section < 2; ++section, (void)in.u32()) {
    backup.sized(in.sized());
    backup.u32(crc32c(backup.view()));
  }
  (void)decode_manifest(backup.view());
}

Slice sample(unsigned kind) {
  if (kind == 0)
    return encode_manifest({.topics = {{"t", {1, 2}, 1, 1, true, {{"a", "b"}}}},
                            .partitions = {{.key = {{1, 2}, 0}}},
                            .queues = {{"g"}}});
  TierState table{.line = 1};
  AbortedRanges aborted;
  aborted.add({ProducerId(1), Offset(0), Offset(9), Offset(10)});
  Slice bytes;
  for (unsigned i = 0; i < kind; ++i) {
    BatchBuilder batch({.base_offset = Offset(i)});
    batch.add(1, "k", "v");
    ObjectWriter object(Offset(i), 100, 100, {});
    CHECK(object.add(*BatchView::of(batch.finish())).has_value());
    fold_rows(table.rows, 2);
    bytes = object.finish(table, i + 1, aborted);
  }
  return bytes;
}

}  // namespace
}  // namespace taffrail::tier

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  taffrail::tier::read_all({data, size});
  return 0;
}

extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t max_size);
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t max_size,
                                          unsigned int seed) {
  if (seed % 64 != 0) return LLVMFuzzerMutate(data, size, max_size);
  const taffrail::Slice bytes = taffrail::tier::sample(seed / 64 % 6);
  const size_t count = std::min(max_size, bytes.size());
  std::copy_n(bytes.data(), count, data);
  return count;
}
