// Themes in which operators start and stop nodes, and replicas catch up.
#include "sim/themes/script.h"

namespace taffrail::sim::themes {

void operator_theme(Script& play) {
  Scenario& s = play.s;
  if (play.is_first_variant()) {
    s.brokers = s.replicas = play.one_of({1u, 3u, 3u});
    s.directories = 2;
    play.wait(s.brokers == 1 ? kLoneSeedWaits + 2_s : 3_s);
    play.add(FaultKind::kUnmount, play.ms(2'500, 4'000));
  } else {
    s.seeds = 1;
    play.wait(kLoneSeedWaits + 1_s);
    play.add(FaultKind::kHarm, {0}, play.ms(1, 2'000), kOfMetadata);
    s.faults.back().aim.in = In::kDisk;
  }
  play.wait(8_s);
  if (s.brokers == 1) return;
  play.add(FaultKind::kCopy, {play.broker()}, 2_s);
  play.wait(3_s);
}

void catch_up_theme(Script& play) {
  Scenario& s = play.s;
  s.small_links = true;
  s.metadata_snapshot = 20;
  s.operations = 20;
  const uint32_t away = play.broker();
  const Duration absence = play.ms(2'000, 3'000);
  play.add(play.one_of({FaultKind::kKill, FaultKind::kStop}), {away}, absence);
  play.wait(500_ms);
  play.add(FaultKind::kSwell).amount = play.one_of({160, 400});
  play.wait(absence - 600_ms);
  const int64_t factor = play.one_of({2, 20, 100});
  for (uint32_t other = 0; other < s.brokers; ++other)
    if (other != away) play.add(FaultKind::kLinkSlow, {away, other}, 3_s, factor);
  if (play.one_in(2)) play.add(FaultKind::kDiskSlow, {away}, 3_s, 100);
  // A new leader knows nothing yet of how far the replica has come.
  play.wait(play.ms(300, 1'000));
  if (play.one_in(2)) play.add(FaultKind::kElect).amount = 0;
  play.wait(2500_ms);
}

}  // namespace taffrail::sim::themes
