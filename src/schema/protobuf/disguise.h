// libprotobuf refuses files from which it could not generate code for every language. Confluent's
// registry accepts many of them, and their records are unambiguous. So the library builds each
// file in a disguise:
//
// - Names get a suffix. Then `_id` may stand beside `id`, two enums may both have UNKNOWN, and a
//   oneof may share a field's name. Real duplicates get the same suffix, and are still refused.
// - An enum of proto3 that has no zero gets one, whose name is only a suffix.
// - Nothing is reserved.
#pragma once

#include <string>
#include <string_view>

#include "schema/protobuf/types.h"

namespace taffrail::schema::protobuf {

/// The parts of `file` keep their addresses, by which errors find their lines.
void disguise(pb::FileDescriptorProto& file);
/// Restores `built`, which the library has made of the disguise of `declared`.
void undisguise(const pb::FileDescriptorProto& declared, pb::FileDescriptorProto& built);

/// The name that the source gives to a field, a oneof or an enum's value.
std::string declared_name(std::string_view name);
/// A message of the library, with the declared names.
std::string with_declared_names(std::string_view text);

}  // namespace taffrail::schema::protobuf
