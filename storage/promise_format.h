// The bytes of the journal of promises (promises.h), to and from structs. Pure; the byte tables are
// in docs/internals/formats.md, "The journal of promises".
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"
#include "storage/types.h"

namespace taffrail {

/// A disk writes so many bytes whole or not at all. Each such sector has its own checksum.
inline constexpr uint64_t kPromiseSector = 512;

/// What a replica must still know when damage has taken its log.
struct Promise {
  LogHardState hard;
  int64_t joined = 0;     ///< LogPromise::joined().
  bool doubtful = false;  ///< LogPromise::hard_state_doubtful().
  /// Frames of this partition below it belong to an earlier log, which was deleted.
  WalSequence born;
  std::optional<Entry> config;  ///< LogPromise::config().
};

struct PromiseRecord {
  PartitionKey key;
  std::optional<Promise> promise;  ///< Nothing: the log is deleted.
};

struct PromiseBatch {
  /// Counts all batches that the journal ever had. A file's first batch lists every log.
  uint64_t number = 0;
  /// The write-ahead log was synced up to here, and the journal has every change up to here.
  WalSequence covered;
  std::vector<PromiseRecord> records;
};

/// One use of a file. A new use begins whenever the file is written from its start.
struct PromiseFile {
  WalOwner owner;
  uint64_t first_batch = 0;
  uint32_t sectors = 0;  ///< Its length.
};

/// The whole sectors of `batch`, to be written from sector `at` on.
std::string encode_promise_batch(const PromiseFile& file, uint32_t at, const PromiseBatch& batch);
/// The sectors from `at` to the end of the file, which say that no batch has reached them.
std::string encode_promise_blanks(const PromiseFile& file, uint32_t at);

/// One copy of the journal, seen alone.
struct PromiseScan {
  struct Found {
    uint64_t position = 0;
    PromiseBatch batch;
  };
  std::vector<Found> batches;  ///< From the first up to one that does not read.
  /// Why there may have been more batches. Nothing if all that follows them is blank, or is one
  /// batch that was never synced.
  std::optional<Damage> flaw;
  uint64_t highest_number = 0;    ///< In any sector that reads.
  uint64_t highest_appended = 0;  ///< The same, of the batches that are not the first of a file.

  uint64_t last_number() const { return batches.empty() ? 0 : batches.back().batch.number; }
};

/// Without an `owner`, any is accepted. Errors: kUnsupported for a newer format.
Result<PromiseScan> parse_promises(ByteView bytes, std::string_view file,
                                   const std::optional<WalOwner>& owner);

/// A membership that may be absent, as the journal and a log's state hold it.
void write_config(ByteWriter& out, const std::optional<Entry>& config);
std::optional<Entry> read_config(ByteReader& in);

}  // namespace taffrail
