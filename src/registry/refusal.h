// An error as Confluent's REST APIs report it.
#pragma once

#include <expected>
#include <string>
#include <utility>

namespace taffrail::registry {

struct Refusal {
  int code = 500;  ///< The `error_code`: an HTTP status, or a status and two more digits.
  std::string message;
  int status() const { return code < 1000 ? code : code / 100; }
};

/// A value or a Refusal. TRY passes it up.
template <class T = void>
using Outcome = std::expected<T, Refusal>;

[[nodiscard]] inline std::unexpected<Refusal> refuse(int code, std::string message) {
  return std::unexpected(Refusal{code, std::move(message)});
}

}  // namespace taffrail::registry
