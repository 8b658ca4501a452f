// The bytes of data files, and of the places that name them (docs/internals/formats.md, "Data
// files").
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/units.h"

namespace taffrail {

/// Writes and holes begin and end at multiples of this.
inline constexpr uint64_t kDataPage = 4096;
/// A run's header has this size, and stands at a multiple of it.
inline constexpr uint64_t kRunHeaderSize = 64;

/// A range of a data file.
struct DataPlace {
  uint64_t file = 0;  ///< 0: none.
  uint32_t position = 0;
  uint32_t size = 0;
  uint64_t end() const { return uint64_t{position} + size; }
  auto operator<=>(const DataPlace&) const = default;
};

inline constexpr size_t kPlaceSize = 16;
void write_place(ByteWriter& out, const DataPlace& place);
DataPlace read_place(ByteReader& in);

/// Stands in the write-ahead log instead of a batch.
struct PlacedBatch {
  static constexpr size_t kEncodedBytes = kPlaceSize + sizeof(uint32_t);

  DataPlace place;
  uint32_t crc = 0;
  Slice encode() const;
  static std::optional<PlacedBatch> decode(ByteView bytes);
};

/// Batches of one log, back to back. Readers go by places and never look at this header. It tells
/// whose the bytes are when damage has taken the places.
struct RunHeader {
  DataPlace batches;
  PartitionKey key;
  LogIndex lowest;
  LogIndex highest;
};
void encode_run_header(ByteWriter& out, const RunHeader& run);
/// The runs in `bytes`, which begin at `position` of the file. Those of an earlier use do not
/// count.
std::vector<RunHeader> find_runs(uint64_t file, uint64_t position, ByteView bytes);

/// "000000000000002a.data" for 42, and back.
std::string data_file_name(uint64_t number);
std::optional<uint64_t> parse_data_file_name(std::string_view name);

}  // namespace taffrail
