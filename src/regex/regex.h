// Regular expressions that clients send: RE2's (KIP-848). Matching takes time in proportion to the
// size of the compiled expression times the length of the name. docs/internals/bounds.md lists the
// limits.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace re2 {
class RE2;
}

namespace taffrail {

class Regex {
 public:
  /// The work that may be done without letting other fibers run. A unit is one instruction tried on
  /// one byte, which takes up to 10 ns.
  static constexpr int64_t kWorkPerTurn = 500'000;

  /// Nothing if `expression` is invalid or past a limit.
  static std::optional<Regex> compile(const std::string& expression);

  /// Whether all of `name` matches.
  bool matches(std::string_view name) const;
  /// Upper bounds of the work of matches(), and of what compile() did.
  int64_t work_to_match(std::string_view name) const;
  int64_t work_to_compile() const;

 private:
  explicit Regex(std::shared_ptr<const re2::RE2> compiled) : compiled_(std::move(compiled)) {}

  std::shared_ptr<const re2::RE2> compiled_;
};

}  // namespace taffrail
