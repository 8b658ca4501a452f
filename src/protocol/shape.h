// What every walk over a message's fields has to know of versions, types and defaults.
#pragma once

#include <concepts>
#include <optional>
#include <type_traits>
#include <vector>

#include "base/check.h"
#include "base/small_vector.h"
#include "protocol/fields.h"

namespace taffrail::protocol::walks {

/// How a struct looks in one version of its message.
struct Shape {
  int16_t version = 0;
  bool flexible = false;

  bool compact(const Spec& spec) const { return flexible && !spec.plain_lengths; }
  bool tagged(const Spec& spec) const { return flexible && spec.tag_number >= 0; }
};

// Kinds of field, by type.

template <class T>
struct IsVector : std::false_type {};
template <class T>
struct IsVector<std::vector<T>> : std::true_type {};
template <class T>
struct IsVector<SmallVector<T>> : std::true_type {};
template <class T>
struct IsOptional : std::false_type {};
template <class T>
struct IsOptional<std::optional<T>> : std::true_type {};

template <class T>
concept Strong = std::integral<decltype(T::value)>;
template <class T>
concept Struct = requires(T t) { t.unknown_tags; };

/// A struct beside one that nobody has touched, which has the default of every field.
struct Defaults {
  const std::byte* self;
  const std::byte* untouched;

  template <Struct S>
  static Defaults of(const S& self) {
    static const S untouched{};
    return {reinterpret_cast<const std::byte*>(&self),
            reinterpret_cast<const std::byte*>(&untouched)};
  }
  /// Whether `field`, which lies in `self`, has its default.
  template <class T>
  bool has(const T& field) const {
    const auto at = reinterpret_cast<const std::byte*>(&field) - self;
    return equals(field, *reinterpret_cast<const T*>(untouched + at));
  }

 private:
  // No list has elements by default, so the comparison of elements need not be compiled.
  template <class T>
  static bool equals(const T& field, const T& by_default) {
    if constexpr (IsOptional<T>::value) {
      return field && by_default ? equals(*field, *by_default) : !field && !by_default;
    } else if constexpr (IsVector<T>::value) {
      CHECK(by_default.empty(), "a list is empty by default");
      return field.empty();
    } else {
      return field == by_default;
    }
  }
};

template <class M>
Shape shape_of(int16_t version) {
  return {version, version >= M::kApi.flexible_from};
}

}  // namespace taffrail::protocol::walks
