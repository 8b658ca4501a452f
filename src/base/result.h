// What a function that may fail gives back, and the words for why it failed.
#pragma once

#include <algorithm>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "base/cause.h"

namespace taffrail {

/// Why something did not happen. Few and general: callers branch on these, people read the message.
enum class Errc : unsigned char {
  kCancelled,    ///< The fiber was asked to stop; carried home, never retried.
  kTimedOut,     ///< A deadline passed first.
  kIo,           ///< The disk failed (EIO, a failed sync).
  kNoSpace,      ///< ENOSPC, EDQUOT, or a simulated disk that is full.
  kNotFound,     ///< A file, a topic, a broker: the message names it.
  kExists,       ///< It is there already.
  kCorrupt,      ///< Bytes whose checksum or structure is wrong; the message says where.
  kInvalid,      ///< The caller asked for something that makes no sense.
  kUnsupported,  ///< Known, but not served: a version, a codec, a newer format.
  kTooLarge,     ///< Past a limit that the message names.
  kOutOfRange,   ///< An offset, index or position outside what exists.
  kClosed,       ///< The other side went away, or this object was closed.
  kRefused,      ///< Nothing listens there, or the peer rejected us.
  kNotLeader,    ///< Another replica leads, or nobody does.
  kFenced,       ///< The caller's epoch, term or incarnation is over.
  kUnavailable,  ///< Not now: no majority, loading, overloaded. May be retried.
  kBusy,         ///< A bounded queue is full, or a lock is held.
};

/// Stable lower-case word for logs: "timed_out".
std::string_view errc_name(Errc code);

/// Callers decide by `code`, `cause` and `remote_code`, and never by the message.
struct Error {
  Errc code;
  std::string message;  ///< One line, no final stop; says what and where, for a person.
  Cause cause = Cause::kNone;
  int16_t remote_code = 0;  ///< The server's own code, if a server has reported the error.
  uint32_t detail_at = 0;   ///< The size of the contexts at the start of the message.

  /// The message without its contexts, for a caller that names the subject itself.
  std::string detail() const { return message.substr(std::min<size_t>(detail_at, message.size())); }
  /// The same cause under another general code, and in other words.
  Error retold(Errc as, std::string words) const {
    return {as, std::move(words), cause, remote_code};
  }

  /// "corrupt: wal/0007 at 4096: frame checksum is 1, expected 2".
  std::string text() const;
  bool operator==(const Error&) const = default;
};

/// A value or an Error. Leaving one unread does not compile.
template <class T = void>
class [[nodiscard]] Result : public std::expected<T, Error> {
 public:
  using std::expected<T, Error>::expected;
};

// Errors are made and passed on in thousands of places, so the code for that is not inline.
[[nodiscard]] std::unexpected<Error> fail(Errc code, std::string message);
[[nodiscard]] std::unexpected<Error> fail(Errc code, const char* message = nullptr);
[[nodiscard]] std::unexpected<Error> fail(Errc code, Cause cause, std::string message);
/// Gives the error another general code, and keeps the rest.
[[nodiscard]] std::unexpected<Error> fail(Errc code, Error error);
/// Prefixes the error's message with `context`, and keeps the rest.
[[nodiscard]] std::unexpected<Error> fail(const Error& error, std::string_view context);

/// An error as TRY returns it.
template <class E>
[[gnu::noinline]] std::unexpected<std::remove_cvref_t<E>> passed_on(E&& error) {
  return std::unexpected(std::forward<E>(error));
}

}  // namespace taffrail

/// The value of a Result, or an early return of its Error.
#define TRY(...) TAFFRAIL_TRY_(TAFFRAIL_JOIN_(try_result_, __COUNTER__), __VA_ARGS__)

// A name of its own for each use: one TRY may stand inside another.
#define TAFFRAIL_JOIN_(a, b) TAFFRAIL_JOIN_2_(a, b)
#define TAFFRAIL_JOIN_2_(a, b) a##b
#define TAFFRAIL_TRY_(name, ...)                             \
  ({                                                         \
    auto&& name = (__VA_ARGS__);                             \
    if (!name) [[unlikely]]                                  \
      return ::taffrail::passed_on(std::move(name).error()); \
    *std::move(name);                                        \
  })
