// What a start makes of bytes of the write-ahead log that do not read: the whole decision, as a
// table (docs/internals/formats.md, "Reading it back").
#pragma once

#include <optional>

namespace taffrail {

struct WalFinding {
  bool numbered = false;  ///< Good headers say which sequences are missing.
  /// The range was synced. A later header says so, or the file changed as no crash changes one.
  bool durable = false;
  bool logs_known = false;  ///< A good header names the logs whose frames it held.
  bool last = false;        ///< No good header follows.
  bool group_lost = false;  ///< Durable frames of unknown logs are missing somewhere.
};

struct WalVerdict {
  enum Loss {
    kNone,    ///< Nothing that is needed stood there.
    kTorn,    ///< A crash, or rarely rot after the sync: the logs are possibly longer.
    kDamage,  ///< Entries, a term or a vote are lost.
  };
  enum Logs { kListed, kAll };

  Loss loss = kNone;
  Logs logs = kListed;
  /// One sequence is left unused. If this start is interrupted, the next one misses that sequence
  /// and doubts the same logs.
  bool skips_sequence = false;
};

struct WalRule {
  /// The fields of WalFinding; an empty one matches both values.
  std::optional<bool> numbered, durable, logs_known, last, group_lost;
  WalVerdict verdict;

  constexpr bool matches(const WalFinding& f) const {
    return numbered != !f.numbered && durable != !f.durable && logs_known != !f.logs_known &&
           last != !f.last && group_lost != !f.group_lost;
  }
};

/// Each finding matches exactly one row.
// clang-format off
inline constexpr WalRule kWalRules[] = {
  // numbered durable logs   last   group lost
    {true,    true,   true,  {},    {},    {WalVerdict::kDamage, WalVerdict::kListed}},
    {true,    true,   false, {},    {},    {WalVerdict::kDamage, WalVerdict::kAll}},
    {true,    false,  true,  {},    {},    {WalVerdict::kTorn,   WalVerdict::kListed}},
    {true,    false,  false, {},    {},    {WalVerdict::kTorn,   WalVerdict::kAll}},
    {false,   true,   {},    true,  {},    {WalVerdict::kDamage, WalVerdict::kAll, true}},
    {false,   false,  {},    true,  {},    {WalVerdict::kTorn,   WalVerdict::kAll, true}},
  // Later headers number what is missing, so these two only say where a lost group may have stood.
    {false,   {},     {},    false, true,  {WalVerdict::kDamage, WalVerdict::kAll}},
    {false,   {},     {},    false, false, {WalVerdict::kNone}},
};
// clang-format on

WalVerdict judge_wal(const WalFinding& finding);

}  // namespace taffrail
