// The files that a schema may import without a reference. Confluent's serializers never register
// them.
#pragma once

#include <string>
#include <string_view>

#include "schema/protobuf/types.h"

namespace taffrail::schema::protobuf {

/// Copies a file of google/protobuf/ from the library. Returns false if there is no such file.
bool copy_standard_file(std::string_view name, pb::FileDescriptorProto& out);

/// The types of all files of google/protobuf/. They are built on first use.
const Types& standard_types();

/// The source of a file of google/type/ or confluent/, or an empty text if there is no such file.
std::string common_source(std::string_view name);

}  // namespace taffrail::schema::protobuf
