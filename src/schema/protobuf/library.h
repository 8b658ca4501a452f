// Hides the differences between libprotobuf 3.21 and its later versions. Only the sources of this
// folder include it.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/tokenizer.h>

#include <string>
#include <string_view>

#include "schema/protobuf/types.h"

// Version 22 began to use Abseil's strings and logging.
#define TAFFRAIL_PROTOBUF_USES_ABSEIL (GOOGLE_PROTOBUF_VERSION >= 4022000)

namespace taffrail::schema::protobuf {

/// Receives the errors of the tokenizer and the parser. Lines and columns count from 0.
class SyntaxErrors : public pb::io::ErrorCollector {
  virtual void on_syntax_error(int line, int column, std::string_view message) = 0;

#if TAFFRAIL_PROTOBUF_USES_ABSEIL
  void RecordError(int line, int column, absl::string_view message) final {
    on_syntax_error(line, column, message);
  }
#else
  void AddError(int line, int column, const std::string& message) final {
    on_syntax_error(line, column, message);
  }
#endif
};

/// Receives the errors that a pool finds while it builds a file.
class BuildErrors : public pb::DescriptorPool::ErrorCollector {
  virtual void on_build_error(std::string_view element, const pb::Message* proto_part,
                              ErrorLocation part, std::string_view message) = 0;

#if TAFFRAIL_PROTOBUF_USES_ABSEIL
  void RecordError(absl::string_view, absl::string_view element, const pb::Message* proto_part,
                   ErrorLocation part, absl::string_view message) final {
    on_build_error(element, proto_part, part, message);
  }
#else
  void AddError(const std::string&, const std::string& element, const pb::Message* proto_part,
                ErrorLocation part, const std::string& message) final {
    on_build_error(element, proto_part, part, message);
  }
#endif
};

/// A file that is not in proto3 is in proto2, because editions are refused.
bool is_proto3(const pb::FileDescriptor& file);

/// Keeps the library from writing its warnings to stderr. Any thread may call it at any time.
void silence_library();

}  // namespace taffrail::schema::protobuf
