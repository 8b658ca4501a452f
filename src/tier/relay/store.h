// The relay's use of the bucket: its own client, the knowledge whether the bucket works, and the
// removal of objects. No stored state names an object, so any may be removed at any time.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "net/s3/client.h"
#include "tier/parts.h"

namespace taffrail::tier::relay {

/// The limit of one PUT or GET. With a longer one, a failed bucket would stop writes for longer.
inline constexpr Duration kRequestTime = 1'500_ms;

class RelayStore {
 public:
  /// Its fibers run in `scope`.
  RelayStore(Shard& shard, Scope& scope);

  /// Whether objects should be written now. The first call begins a test of the bucket.
  bool works();
  /// Why the bucket is bypassed. Empty if it is not, or if nothing has wanted it lately.
  std::string trouble() const;
  bool was_wanted_lately() const;
  /// Both fail after kRequestTime, unless a response keeps arriving.
  Result<> put(Task& task, const std::string& key, Slice bytes);
  Result<Slice> get(Task& task, const std::string& key, ByteCount position, ByteCount size_bytes);
  void count(TierFigures& figures) const;

 private:
  Result<s3::Client*> client();
  Result<> test(Task& task);
  void bypass(const Error& why);
  void keep_up(Task& task);
  void remove(Task& task, std::span<const std::string> keys);
  Result<> sweep(Task& task);
  void run_sweeps(Task& task);

  Shard& shard_;
  Runtime& runtime_;
  const RelayLimits& limits_;
  Scope& scope_;
  std::shared_ptr<s3::Client> client_;
  bool works_ = false;
  bool is_testing_ = false;
  Instant test_from_{};
  std::optional<Instant> wanted_at_;
  std::optional<Instant> used_at_;
  uint32_t failed_puts_ = 0;  ///< In a row.
  uint32_t slow_puts_ = 0;    ///< Likewise.
  std::string trouble_;
  std::deque<std::pair<Instant, std::string>> written_;  ///< With the times of their removal.
  uint64_t removed_objects_ = 0;
};

}  // namespace taffrail::tier::relay
