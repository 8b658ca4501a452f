// Draws the faults of a run from a profile.
#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "sim/faults/faults.h"

namespace taffrail::sim {
namespace {

class Expansion {
 public:
  Expansion(const Profile& profile, Tape& tape)
      : profile_(profile), tape_(tape), plan_(tape.stream({.kind = StreamKind::kFaultPlan})) {}

  std::vector<Fault> run() {
    choose_victims();
    // Swarm: faults that happen all the time hide what only their absence lets happen.
    // Where there are few kinds, each happens again and again.
    std::vector<FaultKind> kinds;
    const uint64_t one_in = plan_.hits(1, 2, "few kinds") ? 6 : 2;
    for (size_t i = 0; i < static_cast<size_t>(FaultKind::kHeal); ++i) {
      const bool present = plan_.hits(1, one_in, "is this kind in the swarm");
      if (present && allowed(static_cast<FaultKind>(i))) kinds.push_back(static_cast<FaultKind>(i));
    }
    std::vector<Fault> faults;
    const uint64_t count =
        kinds.empty() ? 0 : plan_.draw(profile_.faults_max + 1, "how many faults");
    for (uint32_t id = 1; id <= count; ++id) faults.push_back(draw(id, kinds, faults));
    beset(faults);
    take_files(faults);
    sort_by_time(faults);
    faults.push_back(last(static_cast<uint32_t>(count) + 1));
    return faults;
  }

 private:
  // The disks that may be damaged, drawn once for the whole run.
  void choose_victims() {
    std::vector<uint32_t> servers = shuffled(plan_, profile_.servers);
    const uint32_t minority = (std::min(profile_.servers, profile_.replicas) - 1) / 2;
    const uint64_t most = profile_.run == RunKind::kAny ? profile_.servers : minority;
    const bool any = plan_.hits(3, 4, "disks may be damaged");
    servers.resize(any && most > 0 ? 1 + plan_.draw(most, "how many disks may be damaged") : 0);
    victims_ = std::move(servers);
  }

  bool allowed(FaultKind kind) const {
    // A disk that lies about syncs is undetectable, so nothing can be guaranteed if more than a
    // minority do.
    const bool lies = kind == FaultKind::kMisdirected || kind == FaultKind::kLostWrite;
    if (lies && profile_.run == RunKind::kAny) return false;
    if (Profile::damages(kind)) return profile_.damage && !victims_.empty();
    return profile_.servers + profile_.clients >= nodes_needed(kind);
  }

  uint32_t server(Stream& s) const {
    return static_cast<uint32_t>(s.draw(profile_.servers, "which server"));
  }

  void follow(Fault& f, const Fault& other, Stream& s) const {
    const Instant soon =
        other.at + other.duration + Duration{s.draw_between(0, 500'000'000, "how soon after")};
    if (soon < profile_.heal_at) f.at = soon;
  }

  Fault draw(uint32_t id, const std::vector<FaultKind>& kinds, const std::vector<Fault>& earlier) {
    Stream& s = tape_.stream({.kind = StreamKind::kFaultPlan, .a = id});
    Fault f{.id = id, .kind = kinds[s.draw(kinds.size(), "which fault")]};
    const int64_t span = profile_.heal_at.ns - profile_.from.ns;
    f.at = profile_.from + Duration{s.draw_between(0, std::max<int64_t>(span - 1, 0), "when")};
    if (!earlier.empty() && s.hits(1, 3, "on the heels of another"))
      follow(f, earlier[s.draw(earlier.size(), "of which")], s);
    // Over before anybody notices, or longer than every timeout; cut at the heal by itself.
    constexpr int64_t kLengths[] = {1'000'000, 30'000'000, 300'000'000, 2'000'000'000,
                                    10'000'000'000};
    const int64_t length = kLengths[s.draw(5, "how long, roughly")];
    f.duration = Duration{length + s.draw_between(0, length, "how long")};
    if (Profile::damages(f.kind))
      f.nodes = {victims_[s.draw(victims_.size(), "which victim")]};
    else
      aim(f, s);
    f.amount = amount(f.kind, s);
    return f;
  }

  // In one run of eight, faults hit one server repeatedly, to find bugs that need several in a row.
  void beset(std::vector<Fault>& faults) {
    constexpr uint32_t kFirst = 2000;  // The ids from 900 to 1999 are left to models.
    constexpr FaultKind kBlows[] = {
        FaultKind::kKill,       FaultKind::kRestartStorm, FaultKind::kWipe,
        FaultKind::kStuckSync,  FaultKind::kSyncFail,     FaultKind::kReadError,
        FaultKind::kWriteError, FaultKind::kBadPage,      FaultKind::kDiskFull,
        FaultKind::kBitRot,     FaultKind::kMisdirected,  FaultKind::kLostWrite};
    Stream& s = tape_.stream({.kind = StreamKind::kFaultPlan, .a = kFirst});
    if (!s.hits(1, 8, "one has no peace")) return;
    const uint32_t who = victims_.empty() ? server(s) : victims_.front();
    std::vector<FaultKind> kinds = {FaultKind::kPowerCut};
    for (const FaultKind kind : kBlows)
      if (s.draw(3, "is this kind among the blows") == 2 && allowed(kind)) kinds.push_back(kind);
    const auto blows = static_cast<uint32_t>(s.draw_between(10, 40, "how many blows"));
    Instant at = profile_.from + Duration{s.draw_between(
                                     0, (profile_.heal_at - profile_.from).ns / 2, "from when")};
    for (uint32_t id = kFirst + 1; id <= kFirst + blows && at < profile_.heal_at; ++id) {
      constexpr int64_t kApart[] = {1'000'000, 20'000'000, 200'000'000, 1'000'000'000};
      Stream& own = tape_.stream({.kind = StreamKind::kFaultPlan, .a = id});
      Fault f{
          .id = id, .kind = kinds[own.draw(kinds.size(), "which blow")], .at = at, .nodes = {who}};
      f.duration = Duration{
          1'000'000 + own.draw_between(0, kApart[own.draw(3, "how long, roughly")], "how long")};
      f.amount = amount(f.kind, own);
      at = at + Duration{own.draw_between(0, kApart[own.draw(4, "how soon, roughly")], "how soon")};
      faults.push_back(std::move(f));
    }
  }

  // In a quarter of the runs with damage, files vanish while a server is down, as after a manual
  // cleanup or fsck.
  void take_files(std::vector<Fault>& faults) {
    constexpr uint32_t kFirst = 3000;  // Above the ids of beset().
    Stream& s = tape_.stream({.kind = StreamKind::kFaultPlan, .a = kFirst});
    if (!s.hits(1, 4, "files go") || !allowed(FaultKind::kDelete)) return;
    const auto count = static_cast<uint32_t>(s.draw_between(1, 3, "how many"));
    for (uint32_t id = kFirst + 1; id <= kFirst + count; ++id) {
      Fault f{.id = id,
              .kind = s.hits(1, 2, "cut short only") ? FaultKind::kTruncate : FaultKind::kDelete};
      f.at = profile_.from +
             Duration{s.draw_between(0, (profile_.heal_at - profile_.from).ns - 1, "when")};
      f.duration = Duration{1'000'000 + s.draw_between(0, 1'000'000'000, "how long")};
      f.nodes = {victims_[s.draw(victims_.size(), "which victim")]};
      // A server that has just started has few files.
      if (id > kFirst + 1 && s.hits(1, 2, "on the heels of the one before")) {
        f.nodes = faults.back().nodes;
        follow(f, faults.back(), s);
      }
      faults.push_back(std::move(f));
    }
  }

  void aim(Fault& f, Stream& s) {
    const uint32_t all = profile_.servers + profile_.clients;
    switch (nodes_needed(f.kind)) {
      case 0:
        return;
      case 1:
        if (f.kind == FaultKind::kSplit) {
          for (const uint32_t node : shuffled(s, all)) f.nodes.push_back(node);
          f.nodes.resize(1 + s.draw(all - 1, "size of one side"));
        } else {
          f.nodes = {server(s)};
        }
        return;
      default: {
        f.nodes = shuffled(s, all);
        const uint64_t others =
            f.kind == FaultKind::kBridge ? 1 + s.draw(all - 1, "size of one bank") : 1;
        // One of the two is a server: between clients there is nothing to break.
        const auto first_server = std::find_if(f.nodes.begin(), f.nodes.end(),
                                               [&](uint32_t n) { return n < profile_.servers; });
        std::iter_swap(f.nodes.begin(), first_server);
        f.nodes.resize(1 + others);
        if (f.kind != FaultKind::kBridge && s.draw(2, "which way") == 1)
          std::swap(f.nodes[0], f.nodes[1]);
        return;
      }
    }
  }

  static int64_t amount(FaultKind kind, Stream& s) {
    switch (kind) {
      case FaultKind::kSlowCpu:
        return s.draw_between(2, 1000, "factor");
      case FaultKind::kLinkSlow:
        return s.draw_between(2, 500, "factor");
      case FaultKind::kDiskSlow:
        return s.draw_between(2, 300, "factor");
      case FaultKind::kIsolate:
        return s.draw_between(0, 1, "do clients still reach it");
      case FaultKind::kRestartStorm:
        return s.draw_between(2, 8, "how often");
      case FaultKind::kSyncFail:
      case FaultKind::kReadError:
      case FaultKind::kWriteError:
      case FaultKind::kMisdirected:
      case FaultKind::kLostWrite:
        return s.draw_between(1, 3, "how many");
      case FaultKind::kBitRot:
        return s.draw_between(1, 16, "how many bits");
      case FaultKind::kDiskFull:
        return s.draw_between(0, 1 << 18, "free bytes");
      case FaultKind::kClockJump:
        return s.draw_between(-3'600'000, 3'600'000, "by ms");
      case FaultKind::kClockDrift:
        return s.draw_between(-50'000, 50'000, "ppm");
      default:
        return 0;
    }
  }

  Fault last(uint32_t id) {
    Fault f{.id = id, .kind = FaultKind::kHeal, .at = profile_.heal_at};
    if (profile_.run != RunKind::kLiveness) return f;
    f.kind = FaultKind::kHealCore;
    f.nodes = shuffled(plan_, profile_.servers);
    // A disk that was damaged may hold the only open question about a log, so it belongs to the
    // core.
    const auto damaged = [&](uint32_t n) {
      return std::find(victims_.begin(), victims_.end(), n) != victims_.end();
    };
    const std::vector<uint32_t> others = std::exchange(f.nodes, {});
    std::copy_if(others.begin(), others.end(), std::back_inserter(f.nodes), damaged);
    std::copy_if(others.begin(), others.end(), std::back_inserter(f.nodes), std::not_fn(damaged));
    const uint32_t majority = profile_.servers / 2 + 1;
    f.nodes.resize(majority + plan_.draw(profile_.servers - majority + 1, "more than a majority"));
    std::sort(f.nodes.begin(), f.nodes.end());
    f.amount = plan_.draw_between(0, 2, "what becomes of the others");
    // A minority that lost data needs the intact ones: with damage, everybody heals.
    if (!victims_.empty()) f.amount = 0;
    return f;
  }

  const Profile& profile_;
  Tape& tape_;
  Stream& plan_;
  std::vector<uint32_t> victims_;
};

}  // namespace

std::vector<uint32_t> shuffled(Stream& draws, uint32_t count) {
  std::vector<uint32_t> out(count);
  for (uint32_t i = 0; i < count; ++i) out[i] = i;
  for (uint32_t i = count; i > 1; --i) {
    const uint64_t j = draws.draw(i, "shuffle");
    std::swap(out[i - 1], out[j]);
  }
  return out;
}

std::string_view run_kind_name(RunKind kind) {
  switch (kind) {
    case RunKind::kSurvivable:
      return "survivable";
    case RunKind::kAny:
      return "any";
    case RunKind::kLiveness:
      return "liveness";
  }
  return "?";
}

bool Profile::damages(FaultKind kind) {
  switch (kind) {
    case FaultKind::kWipe:
    case FaultKind::kSyncFail:
    case FaultKind::kReadError:
    case FaultKind::kWriteError:
    case FaultKind::kBadPage:
    case FaultKind::kBitRot:
    case FaultKind::kMisdirected:
    case FaultKind::kLostWrite:
    case FaultKind::kTruncate:
    case FaultKind::kDelete:
      return true;
    default:
      return false;
  }
}

std::vector<Fault> expand(const Profile& profile, Tape& tape) {
  return Expansion(profile, tape).run();
}

}  // namespace taffrail::sim
