// Finds the ends of concatenated JSON objects in bytes that arrive in pieces.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace taffrail::gateway {

/// It counts brackets outside strings, and leaves all other checks to a parser. Each byte is
/// examined once.
class ObjectSplitter {
 public:
  explicit ObjectSplitter(size_t object_size_max) : size_max_(object_size_max) {}

  void add(std::string_view bytes);
  /// The next whole object, which is valid until the next call of add(); nothing if it has not
  /// arrived yet. Errors, which are final: kInvalid for something that is no object; kTooLarge.
  Result<std::optional<std::string_view>> next();
  /// After next() has returned nothing: whether a part of an object has arrived.
  bool is_within_object() const { return depth_ > 0; }
  /// The most bytes that it has held at once, whose memory it keeps.
  size_t held_bytes() const { return held_bytes_; }

 private:
  size_t size_max_;
  std::string bytes_;
  size_t held_bytes_ = 0;
  size_t begin_ = 0;  ///< Where the current object begins.
  size_t at_ = 0;     ///< The first byte that has not been examined.
  size_t depth_ = 0;
  size_t mark_bytes_ = 0;  ///< How much of a leading byte-order mark has been passed.
  bool in_string_ = false;
  bool escaped_ = false;
};

}  // namespace taffrail::gateway
