// Reads a schema and the files that it imports with libprotobuf, in a pool of their own.
#pragma once

#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "schema/protobuf/types.h"
#include "schema/schema.h"

namespace taffrail::schema::protobuf {

struct Loaded {
  /// Valid, with full type names and encoded options. It has no comments.
  std::shared_ptr<const pb::FileDescriptorProto> file;
  std::unique_ptr<const Types> types;
  /// The full names of the messages that the source declares with `option map_entry = true`.
  std::set<std::string> spelled_entries;
};

/// `text` and the dependencies are sources or descriptors in base64. An import is taken from the
/// library if it is a file of google/protobuf/, else from `dependencies`, else from the common
/// files. A dependency that nothing imports is not read. The errors are those of schema::parse().
Result<Loaded> load(std::string_view text, std::span<const Dependency> dependencies);

}  // namespace taffrail::schema::protobuf
