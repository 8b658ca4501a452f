// An Avro schema as a generated class holds it: with the definitions of the types that it refers
// to.
#pragma once

#include "schema/schema.h"

namespace taffrail::schema::avro {

struct WrittenOut {
  std::string canonical;
  std::string normalized;
};

/// Errors: as schema::parse(); kTooLarge if the text would be nested too deeply.
Result<WrittenOut> write_out(std::string_view text, std::span<const Dependency> dependencies);

}  // namespace taffrail::schema::avro
