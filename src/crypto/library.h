// OpenSSL's state, and helpers for the sources of this folder. Other folders have no use for it.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "runtime/entropy.h"

struct ossl_lib_ctx_st;
struct ossl_provider_st;

namespace taffrail::crypto {

/// Must precede any other call of OpenSSL, which would otherwise read openssl.cnf. Repeated calls
/// cost next to nothing.
void start_openssl();

template <auto Free>
struct FreeWith {
  void operator()(auto* object) const { Free(object); }
};
/// An object of OpenSSL with the function that frees it: Owned<X509, X509_free>.
template <class T, auto Free>
using Owned = std::unique_ptr<T, FreeWith<Free>>;

/// A library context that takes all its random bytes from one Entropy. Any thread may use it.
class Library {
 public:
  /// The library of `entropy`. The first call makes it.
  static std::shared_ptr<Library> of(Entropy& entropy);
  /// A new library. `entropy` must outlive every use of it.
  explicit Library(Entropy& entropy);
  ~Library();
  Library(const Library&) = delete;
  Library& operator=(const Library&) = delete;

  /// Adds the ciphers of old key stores, such as RC2. False if OpenSSL's module is not installed.
  bool add_legacy_ciphers();
  ossl_lib_ctx_st* context() const { return context_; }

 private:
  ossl_lib_ctx_st* context_ = nullptr;
  ossl_provider_st* random_ = nullptr;
  ossl_provider_st* standard_ = nullptr;
  ossl_provider_st* legacy_ = nullptr;
};

/// While this object lives, calls of OpenSSL that name no library use this one. At its end
/// OpenSSL's error queue is emptied. Both belong to the thread, so a fiber must not wait meanwhile.
class UseLibrary {
 public:
  explicit UseLibrary(std::shared_ptr<Library> library);
  explicit UseLibrary(Entropy& entropy) : UseLibrary(Library::of(entropy)) {}
  ~UseLibrary();
  UseLibrary(const UseLibrary&) = delete;
  UseLibrary& operator=(const UseLibrary&) = delete;

  const std::shared_ptr<Library>& library() const { return library_; }

 private:
  std::shared_ptr<Library> library_;
  ossl_lib_ctx_st* before_;
};

/// The reason of the oldest error in OpenSSL's queue, which is then emptied.
std::string take_openssl_error();
/// kInvalid: "`what`: OpenSSL's reason".
std::unexpected<Error> openssl_failure(std::string_view what);

}  // namespace taffrail::crypto
