#include "partition/heavy_work.h"

namespace taffrail {

CodecLimits while_others_run(Task& task, CodecLimits limits) {
  limits.keep_going = [&task] {
    task.scheduler().yield(task);
    return !task.cancelled();
  };
  return limits;
}

Result<FairTurns::Held> HeavyWork::take_long_turn(Task& task, std::string_view user) {
  return long_.take(task, std::string(user), Instant::never());
}

Result<> HeavyWork::run(Task& task, std::string_view user, CodecLimits limits, const Job& job) {
  // A job pauses after each kCodecPiece that it makes, so this bounds its memory too.
  constexpr size_t kShortPauses = 4_MiB / kCodecPiece;
  const CodecLimits pausing = while_others_run(task, limits);
  FairTurns::Held turn = TRY(short_.take(task, std::string(user), Instant::never()));
  size_t pauses = 0;
  bool must_wait = false;
  Background background(task);
  background.set_behind(true);  // A short job has no limit.
  limits.keep_going = [&] {
    if (pauses++ == kShortPauses) {
      background.set_behind(false);
      Result<FairTurns::Held> longer = long_.take(task, std::string(user), runtime_.now());
      must_wait = !longer;
      if (longer) turn = *std::move(longer);
    }
    must_wait = must_wait || runtime_.fault_point("records.in_pieces");
    return !must_wait && pausing.keep_going();
  };
  job(limits);
  if (!must_wait) return {};
  turn = {};
  turn = TRY(take_long_turn(task, user));
  job(pausing);
  return {};
}

}  // namespace taffrail
