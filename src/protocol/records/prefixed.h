// In a coordinator's record, an i16 precedes each message: the type of a key, or the version of a
// value.
#pragma once

#include <fmt/core.h>

#include "base/check.h"
#include "protocol/limits.h"

namespace taffrail::protocol {

/// The strings of `message` must have passed the wire's limits, and `version` must have every
/// field.
template <class M>
Slice with_prefix(int16_t prefix, const M& message, int16_t version) {
  const Result<Chain> body = encode(message, version);
  CHECK(body.has_value(), "a coordinator's record encodes");
  ByteWriter out;
  out.i16(prefix);
  for (const Slice& piece : body->pieces) out.bytes(piece);
  return Slice(out.view());
}

/// Decodes a value. Errors: as decode().
template <class M>
Result<M> decode_versioned(ByteView bytes, Origin origin) {
  ByteReader in(bytes);
  const int16_t version = in.i16();
  if (!in.ok())
    return fail(Errc::kCorrupt,
                fmt::format("the {} is too short: {} bytes", M::kApi.name, bytes.size()));
  if (!M::kApi.versions.contains(version))
    return fail(Errc::kUnsupported,
                fmt::format("{} v{} is not supported by this version", M::kApi.name, version));
  return decode<M>(Slice(bytes.subspan(2)), version, origin);
}

}  // namespace taffrail::protocol
