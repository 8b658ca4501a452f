#include "cli/sim/progress.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace taffrail::cli {
namespace {

std::string time_left(uint64_t seconds) {
  if (seconds < 120) return fmt::format("{} s", seconds);
  if (seconds < 7200) return fmt::format("{} min", seconds / 60);
  return fmt::format("{} h {} min", seconds / 3600, seconds / 60 % 60);
}

}  // namespace

CampaignProgress::CampaignProgress(Session& session, const sim::Campaign& campaign, Instant until)
    : session_(session),
      campaign_(campaign),
      until_(until),
      terminal_(session.host.is_terminal(Stream::kError)),
      began_(session.runtime.now()),
      resumed_(campaign.seeds),
      seen_(campaign.seeds),
      moved_(began_),
      printed_(began_) {}

std::string CampaignProgress::text(Instant now) const {
  const sim::SeedShard& shard = campaign_.shards.front();
  std::string text = shard.end == sim::SeedShard::kNoEnd
                         ? fmt::format("{} seeds", shard.done)
                         : fmt::format("{} of {} seeds", shard.done, shard.size());
  if (campaign_.failed > 0) text += fmt::format(", {} failed", campaign_.failed);
  if (const int64_t silent = (now - moved_).ms() / 1000; silent >= 10 && !shard.complete())
    return text + fmt::format(", waiting {} s for seed {}", silent, shard.seed_at(shard.done));
  const uint64_t ms = std::max<uint64_t>(static_cast<uint64_t>((now - began_).ms()), 1);
  const uint64_t per_minute = (shard.done - resumed_) * 60'000 / ms;
  if (per_minute == 0) return text;
  uint64_t left_s =
      std::min<uint64_t>(shard.size() - shard.done, UINT64_MAX / 60) * 60 / per_minute;
  if (until_ != Instant::never())
    left_s = std::min(left_s, static_cast<uint64_t>((std::max(until_, now) - now).ms() / 1000));
  return text + fmt::format(", {} a minute, {} left", per_minute, time_left(left_s));
}

Result<> CampaignProgress::show(Task& task) {
  const Instant now = session_.runtime.now();
  if (std::exchange(seen_, campaign_.seeds) != campaign_.seeds) moved_ = now;
  if (now - printed_ < (terminal_ ? 500_ms : 10_s) || (!terminal_ && session_.out.json()))
    return {};
  printed_ = now;
  if (!terminal_) return session_.out.note(task, text(now));
  shown_ = true;
  // A line that wraps could not be erased.
  const size_t width = std::max(session_.host.terminal_width(), 2u) - 1;
  return session_.host.write(task, Stream::kError, "\r\x1b[K" + text(now).substr(0, width));
}

Result<> CampaignProgress::clear(Task& task) {
  if (!std::exchange(shown_, false)) return {};
  return session_.host.write(task, Stream::kError, "\r\x1b[K");
}

}  // namespace taffrail::cli
