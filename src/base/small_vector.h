// A list that usually has one element, and then allocates nothing.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <new>
#include <utility>

#include "base/check.h"

namespace taffrail {

/// Behaves as std::vector, but has space for one element in itself. A move therefore invalidates
/// references to elements. It holds fewer than 2^32 elements.
template <class T>
class SmallVector {
 public:
  using value_type = T;
  using iterator = T*;
  using const_iterator = const T*;

  SmallVector() {}  // NOLINT: the union's member is not constructed.
  SmallVector(std::initializer_list<T> elements) { copy(elements); }
  SmallVector(const SmallVector& other) { copy(other); }
  SmallVector(SmallVector&& other) noexcept { take(other); }
  SmallVector& operator=(const SmallVector& other) {
    if (this != &other) *this = SmallVector(other);
    return *this;
  }
  SmallVector& operator=(SmallVector&& other) noexcept {
    if (this == &other) return *this;
    reset();
    take(other);
    return *this;
  }
  ~SmallVector() { reset(); }

  size_t size() const { return size_; }
  size_t capacity() const { return capacity_; }
  bool empty() const { return size_ == 0; }
  T* begin() { return data_; }
  T* end() { return data_ + size_; }
  const T* begin() const { return data_; }
  const T* end() const { return data_ + size_; }
  T& operator[](size_t i) { return data_[i]; }
  const T& operator[](size_t i) const { return data_[i]; }
  T& at(size_t i) { return data_[checked(i)]; }
  const T& at(size_t i) const { return data_[checked(i)]; }
  T& front() { return at(0); }
  const T& front() const { return at(0); }
  T& back() { return at(size_ - 1); }
  const T& back() const { return at(size_ - 1); }

  void reserve(size_t count) {
    if (count > capacity_) grow_to(count);
  }
  T& emplace_back() { return *new (extend()) T{}; }
  /// `element` is not one of this list's own.
  void push_back(T&& element) { new (extend()) T(std::move(element)); }
  void push_back(const T& element) { push_back(T(element)); }
  void pop_back() { data_[--size_].~T(); }
  void resize(size_t count) {
    reserve(count);
    while (size_ < count) emplace_back();
    while (size_ > count) pop_back();
  }
  void clear() { std::destroy_n(data_, std::exchange(size_, 0)); }

  bool operator==(const SmallVector& other) const {
    return std::equal(begin(), end(), other.begin(), other.end());
  }

 private:
  T* inside() { return &only_; }
  size_t checked(size_t i) const {
    CHECK(i < size_, "an index lies within its list");
    return i;
  }
  T* extend() {
    if (size_ == capacity_) grow_to(2 * capacity());
    return data_ + size_++;
  }
  [[gnu::noinline]] void grow_to(size_t count) {
    CHECK(count <= UINT32_MAX, "a list has fewer than 2^32 elements");
    T* larger = std::allocator<T>().allocate(count);
    std::uninitialized_move_n(data_, size_, larger);
    const uint32_t kept = size_;
    reset();
    data_ = larger;
    size_ = kept;
    capacity_ = static_cast<uint32_t>(count);
  }
  void reset() {
    clear();
    if (capacity_ > 1)
      std::allocator<T>().deallocate(std::exchange(data_, inside()), std::exchange(capacity_, 1));
  }
  void copy(const auto& elements) {
    reserve(elements.size());
    for (const T& element : elements) new (extend()) T(element);
  }
  // This list is empty and has no allocation. Afterwards `other` is in that state.
  void take(SmallVector& other) {
    size_ = std::exchange(other.size_, 0);
    if (other.capacity_ > 1) {
      data_ = std::exchange(other.data_, other.inside());
      capacity_ = std::exchange(other.capacity_, 1);
    } else if (size_ == 1) {
      new (inside()) T(std::move(other.only_));
      other.only_.~T();
    }
  }

  union {
    T only_;
  };
  T* data_ = inside();
  uint32_t size_ = 0;
  uint32_t capacity_ = 1;
};

}  // namespace taffrail
