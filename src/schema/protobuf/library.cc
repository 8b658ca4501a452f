#include "schema/protobuf/library.h"

#include <google/protobuf/descriptor.pb.h>

#if TAFFRAIL_PROTOBUF_USES_ABSEIL
#include <absl/log/globals.h>
#endif

namespace taffrail::schema::protobuf {

#if TAFFRAIL_PROTOBUF_USES_ABSEIL

bool is_proto3(const pb::FileDescriptor& file) {
  pb::FileDescriptorProto heading;
  file.CopyHeadingTo(&heading);
  return heading.syntax() == "proto3";
}

void silence_library() { absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal); }

#else

bool is_proto3(const pb::FileDescriptor& file) {
  return file.syntax() == pb::FileDescriptor::SYNTAX_PROTO3;
}

void silence_library() {
  [[maybe_unused]] static const auto default_handler = pb::SetLogHandler(nullptr);
}

#endif

}  // namespace taffrail::schema::protobuf
