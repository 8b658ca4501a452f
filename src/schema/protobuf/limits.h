// What is checked before libprotobuf reads a schema. The library recurses without a limit, compares
// all ranges of a message in pairs, and copies names and options once for each of their uses.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/result.h"
#include "schema/protobuf/types.h"

namespace taffrail::schema::protobuf {

inline constexpr size_t kNestingMax = 32;       ///< Brackets, options, and the parts of a package.
inline constexpr size_t kMessageDepthMax = 31;  ///< The library allows no more.
inline constexpr size_t kNameBytesMax = 512;    ///< With the package and the enclosing messages.
inline constexpr size_t kRangesMax = 1'000;     ///< Reserved and extension ranges of one type.

// These limits count a schema together with the files that it imports.
inline constexpr size_t kFilesMax = 500;
inline constexpr size_t kTotalBytesMax = size_t{4} << 20;
inline constexpr size_t kTokensMax = 300'000;
inline constexpr size_t kTypesMax = 4'000;
inline constexpr size_t kDeclarationsMax = 30'000;

/// Counts the files of one schema. Errors: kTooLarge, naming the limit; kInvalid; kUnsupported.
class Budget {
 public:
  Result<> add_file(size_t size_bytes);
  /// Call this before the text is parsed.
  Result<> check_source(std::string_view text);
  /// Call this before the bytes are parsed as a FileDescriptorProto.
  Result<> check_descriptor(std::string_view bytes);
  /// Call this before the file is built.
  Result<> check_declarations(const pb::FileDescriptorProto& file);

 private:
  size_t files_ = 0;
  size_t bytes_ = 0;
  size_t tokens_ = 0;
  size_t types_ = 0;
  size_t declarations_ = 0;
};

/// Returns "line 3, column 7: " for the library's positions, which count from zero.
std::string position_text(int line, int column);

}  // namespace taffrail::schema::protobuf
