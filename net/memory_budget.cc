#include "net/memory_budget.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <vector>

namespace taffrail {

// On the stack of the fiber that waits, and among the waiters for as long as it does.
struct MemoryBudget::Waiter {
  Waiter(MemoryBudget& b, Holder& h)
      : budget(b), holder(h), place(b.waiters_.insert(b.waiters_.end(), this)) {
    if (holder.moves()) --budget.moving_;
    holder.waits_ = true;
  }
  ~Waiter() { leave(); }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

  void leave() {
    if (!std::exchange(holder.waits_, false)) return;
    if (holder.moves()) ++budget.moving_;
    budget.waiters_.erase(place);
  }

  MemoryBudget& budget;
  Holder& holder;
  std::list<Waiter*>::iterator place;
  Event may_go_on;
};

// A fiber's wait for response memory. Like Waiter, it lives on that fiber's stack.
struct MemoryBudget::Claim {
  Space wanted;
  Reservation reservation;
  Event granted;
};

void MemoryBudget::count_answers(Holder& holder, ByteCount answers, Kind kind) {
  answers_[holder.kind_] -= holder.answers_;
  holder.answers_ = answers;
  holder.kind_ = kind;
  answers_[kind] += answers;
}

void MemoryBudget::hold(Holder& holder, ByteCount bytes, ByteCount answers, Kind kind,
                        ByteCount parked) {
  const bool shrinks = bytes < holder.held_ || answers < holder.answers_ || kind != holder.kind_ ||
                       parked > holder.parked_;
  count_answers(holder, answers, kind);
  if (bytes == holder.held_ && parked == holder.parked_ && !shrinks) return;
  if (holder.moves()) --moving_;
  used_ += bytes - holder.held_;
  holder.held_ = bytes;
  holder.parked_ = parked;
  if (holder.moves()) ++moving_;
  if (bytes > 0 && holder.place_ == 0) {
    holder.place_ = next_place_++;
    holders_.emplace(holder.place_, &holder);
  }
  if (bytes == 0 && favoured_ == &holder) favoured_ = nullptr;
  if (shrinks) wake_who_can_go_on();
}

void MemoryBudget::has_read(const Holder& holder) {
  if (favoured_ != &holder) return;
  favoured_has_read_ = true;
  wake_who_can_go_on();
}

void MemoryBudget::favour(const Holder& holder) {
  favoured_ = &holder;
  favoured_has_read_ = false;
}

void MemoryBudget::leave(Holder& holder) {
  if (favoured_ == &holder) favoured_ = nullptr;
  hold(holder, 0);
  holders_.erase(holder.place_);
  holder.place_ = 0;
}

bool MemoryBudget::has_space(const Holder& holder) const {
  return &holder == favoured_ || used_ - holder.held_ < limit_;
}

bool MemoryBudget::is_full() const { return used_ >= limit_; }

void MemoryBudget::wake(Waiter& waiter) {
  waiter.leave();
  waiter.may_go_on.set();
}

void MemoryBudget::nudge(const Holder& holder) {
  for (auto at = waiters_.begin(); at != waiters_.end();) {
    Waiter& waiter = **at++;
    if (&waiter.holder == &holder) wake(waiter);
  }
}

void MemoryBudget::wake_who_can_go_on() {
  // Without the bound, every connection in turn could leave a request here.
  if (favoured_has_read_ && used_ < limit_ + limit_ / 2) favoured_ = nullptr;
  for (auto at = waiters_.begin(); at != waiters_.end();) {
    Waiter& waiter = **at++;
    if (!has_space(waiter.holder)) continue;
    went_on_[kReading] = runtime_.now();
    wake(waiter);
  }
  for (const Kind kind : {kProven, kTelling, kUnproven, kSlow})
    while (!claims_[kind].empty() && left_for(kind) > 0) {
      Claim& claim = *claims_[kind].front();
      claims_[kind].pop_front();
      went_on_[kind] = runtime_.now();
      claim.reservation = grant(claim.wanted);
      claim.granted.set();
    }
  if (moving_ > 0 || reservations_ > 0 || favoured_ != nullptr || waiters_.empty()) return;
  Waiter& first = *waiters_.front();
  favour(first.holder);
  went_on_[kReading] = runtime_.now();
  wake(first);
}

Result<> MemoryBudget::wait(Task& task, Holder& holder) {
  Waiter waiter(*this, holder);
  wake_who_can_go_on();
  const Result<> woken = waiter.may_go_on.wait(task, runtime_.now() + kWaitMax);
  if (woken || woken.error().code != Errc::kTimedOut) return woken;
  const bool others_moved = went_on_[kReading] > runtime_.now() - kWaitMax;
  if ((others_moved || !cut_off_the_slow(limit_, &holder)) && favoured_ == nullptr) favour(holder);
  return {};
}

// Cuts off the connections that have kept us waiting for too long, the longest first, until the
// others hold less than `goal`. Whether there was one.
bool MemoryBudget::cut_off_the_slow(ByteCount goal, const Holder* spared) {
  const Instant long_ago = runtime_.now() - kWaitMax;
  struct Slow {
    Instant since;
    uint64_t place;
    Holder* holder;
  };
  std::vector<Slow> slow;
  for (const auto& [place, holder] : holders_)
    if (holder != spared && holder->held_ > 0 && holder->waits_since() <= long_ago)
      slow.push_back({holder->waits_since(), place, holder});
  std::sort(slow.begin(), slow.end(), [](const Slow& a, const Slow& b) {
    return std::pair(a.since, a.place) < std::pair(b.since, b.place);
  });
  ByteCount left = used_ - (spared == nullptr ? 0 : spared->held_);
  for (const auto& [since, place, holder] : slow) {
    if (left < goal) break;
    left -= holder->held_;
    holder->break_off(
        fmt::format("it has held {} bytes for {} ms, and other connections need the memory",
                    holder->held_, (runtime_.now() - since).ms()));
  }
  return !slow.empty();
}

// --- Answers. ---

MemoryBudget::Reservation::~Reservation() {
  if (budget_ == nullptr) return;
  budget_->used_ -= bytes_;
  budget_->answers_[kind_] -= bytes_;
  --budget_->reservations_;
  budget_->wake_who_can_go_on();
}

void MemoryBudget::Reservation::shrink_to(ByteCount bytes) {
  if (bytes >= bytes_) return;
  const ByteCount excess = std::exchange(bytes_, bytes) - bytes;
  budget_->used_ -= excess;
  budget_->answers_[kind_] -= excess;
  budget_->wake_who_can_go_on();
}

// Responses leave an eighth to requests, even if their readers turn slow.
ByteCount MemoryBudget::share_of(Kind kind) const {
  return limit_ / 8 * (kind == kProven ? 7 : kind == kTelling ? 6 : kind == kUnproven ? 4 : 3);
}

// A share of the limit is reserved for responses: a stream of requests could otherwise keep the
// budget over its limit indefinitely.
ByteCount MemoryBudget::left_for(Kind kind) const {
  const ByteCount all = share_of(kind);
  const ByteCount kept = all / 4;
  // Unsent metadata counts together with all other unsent responses to unproven clients.
  const ByteCount answers = answers_[kind] + (kind == kTelling ? answers_[kUnproven] : 0);
  return std::max(all - std::min(all, used_), kept - std::min(kept, answers));
}

MemoryBudget::Reservation MemoryBudget::grant(Space wanted) {
  const ByteCount bytes = std::min(wanted.most, std::max(wanted.least, left_for(wanted.kind) / 2));
  used_ += bytes;
  answers_[wanted.kind] += bytes;
  ++reservations_;
  return {*this, bytes, wanted.kind};
}

std::optional<MemoryBudget::Reservation> MemoryBudget::try_reserve(Space wanted) {
  if (!claims_[wanted.kind].empty() || left_for(wanted.kind) == 0) return std::nullopt;
  return grant(wanted);
}

std::optional<MemoryBudget::Reservation> MemoryBudget::try_reserve_records(Space wanted,
                                                                           ByteCount about) {
  std::optional<Reservation> own = try_reserve(wanted);
  if (own || about <= kFree || about > limit_ / 32) return own;
  const ByteCount bytes = std::min(wanted.most, std::max(wanted.least, about));
  return try_reserve({bytes, bytes, kTelling});
}

Result<MemoryBudget::Reservation> MemoryBudget::reserve(Task& task, Space wanted,
                                                        Instant deadline) {
  if (auto now = try_reserve(wanted)) return *std::move(now);
  const Kind kind = wanted.kind;
  if (claims_[kind].size() >= kClaimsMax)
    return fail(Errc::kTimedOut, "too many requests are waiting for memory for their responses");
  Claim claim{.wanted = wanted, .reservation = {}, .granted = {}};
  struct Place {
    std::list<Claim*>& list;
    Claim& claim;
    Place(std::list<Claim*>& l, Claim& c) : list(l), claim(c), at(l.insert(l.end(), &c)) {}
    ~Place() {
      if (!claim.granted.is_set()) list.erase(at);
    }
    std::list<Claim*>::iterator at;
  };
  const Place place(claims_[kind], claim);
  const Result<> waited = claim.granted.wait(task, deadline);
  if (!waited && waited.error().code == Errc::kTimedOut &&
      went_on_[kind] <= runtime_.now() - kWaitMax)
    cut_off_the_slow(share_of(kind), nullptr);
  if (claim.granted.is_set()) return std::move(claim.reservation);
  return std::unexpected(waited.error());
}

}  // namespace taffrail
