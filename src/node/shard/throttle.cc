#include "node/shard/throttle.h"

#include <algorithm>

#include "controller/configs/features.h"
#include "runtime/remote.h"

namespace taffrail {
namespace {

constexpr Duration kChargeTimeout = 1_s;

}  // namespace

std::optional<ReplicaThrottle::Limit> ShardThrottle::limit_of(const Copy& copy) const {
  const ThrottleRates rates =
      throttle_rates(cluster_.image(), copy.key, copy.leader, copy.follower);
  if (!rates.leader && !rates.follower) return std::nullopt;
  return Limit{std::min(rates.leader.value_or(UINT64_MAX), rates.follower.value_or(UINT64_MAX)),
               rates.is_for_balancer};
}

// A bucket that cannot be reached counts as empty.
Duration ShardThrottle::charge(Task& task, const Copy& copy, ByteCount bytes) {
  const ThrottleRates rates =
      throttle_rates(cluster_.image(), copy.key, copy.leader, copy.follower);
  const auto counted = static_cast<uint32_t>(std::min<ByteCount>(bytes, UINT32_MAX));
  Duration wait;
  if (rates.leader)
    wait = charge_on(task, copy.leader, kSent, *rates.leader, counted).value_or(kPoll);
  if (rates.follower)
    wait = std::max(
        wait, charge_on(task, copy.follower, kReceived, *rates.follower, counted).value_or(kPoll));
  return wait;
}

Result<Duration> ShardThrottle::charge_on(Task& task, BrokerId broker, Side side, ByteCount rate,
                                          uint32_t bytes) {
  const Instant deadline = runtime_.now() + kChargeTimeout;
  if (broker == self_ && runtime_.shard() == ShardId(0))
    return buckets_[side].charge(runtime_.now(), rate, bytes);
  if (broker == self_) {
    Question<Duration> question(runtime_);
    post_home_([side, rate, bytes, answer = question.answer()](ShardThrottle& home) {
      answer.give(home.runtime_, home.buckets_[side].charge(home.runtime_.now(), rate, bytes));
    });
    return question.wait(task, deadline);
  }
  // A broker of an earlier release has no bucket.
  if (feature_level(cluster_.image(), kFormatVersion) < 3) return Duration{};
  ByteWriter out;
  out.u8(side);
  out.u64(rate);
  out.u32(bytes);
  const Slice answer = TRY(peers_.call(task, broker, kService, {Slice(out.view())}, deadline));
  ByteReader in(answer);
  const uint32_t wait_ms = in.u32();
  if (!in.ok()) return fail(Errc::kCorrupt, "the response of a throttle is truncated");
  return Duration::from_ms(wait_ms);
}

Result<Chain> ShardThrottle::serve(ByteView question) {
  ByteReader in(question);
  const uint8_t side = in.u8();
  const ByteCount rate = in.u64();
  const uint32_t bytes = in.u32();
  if (!in.ok() || side > kReceived)
    return fail(Errc::kCorrupt, "the request to a throttle is malformed");
  ByteWriter out;
  out.u32(static_cast<uint32_t>(buckets_[side].charge(runtime_.now(), rate, bytes).ms()));
  return Chain{Slice(out.view())};
}

}  // namespace taffrail
