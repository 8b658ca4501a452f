#include "sim/kafka/outside/fault_line.h"

#include <set>

#include "base/nearest_name.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "sim/faults/faults.h"
#include "sim/kafka/outside/live_run.h"
#include "sim/kafka/outside/story.h"

namespace taffrail::sim::outside {
namespace {

constexpr std::string_view kAimNames[] = {"produce", "fetch", "commit", "end_txn", "join"};
constexpr size_t kFaultLineBytesMax = 1000;

struct EffectSyntax {
  std::string_view name;
  std::string_view help;
  bool takes_length = false;
  std::optional<Duration> length = {};
};

// In the order of Effect.
constexpr EffectSyntax kEffects[] = {
    {"lose_response", "the request takes effect, and its connection closes"},
    {"crash", "the application dies before the request arrives, or with after=1 the response"},
    {"overtake", "the write is held; the application dies at its next commit", true, 7_s},
    {"terminate", "the application gets SIGTERM while the request is held", true, 1_s},
    {"refuse", "the topic refuses all writes as too large", true, 2_s},
    {"evict", "the members are removed from their group first"},
    {"move_leader", "the partition or the coordinator moves first"},
    {"lose_leader", "the leader is cut off, takes the write, and loses power"},
    {"delay", "the request waits for the time in for=", true},
    {"zombie", "the application is paused until a second instance commits", true, 30_s},
    {"crashes", "the application dies eight times, each a short time after a fetch", true, 30_ms},
    {"terminations", "the same with SIGTERM", true, 30_ms},
    {"ambush", "input arrives just before a periodic commit, at which the application dies"},
    {"kill", "the broker is killed", true},
    {"power_cut", "the broker loses power", true},
    {"pause", "the broker stands still", true},
    {"isolate", "the broker is cut off from the other brokers and from clients", true},
    {"restart", "the broker starts again, and its other faults end"},
};

Result<Effect> parse_effect(std::string_view word) {
  std::vector<std::string> names;
  for (const EffectSyntax& syntax : kEffects) {
    if (syntax.name == word) return static_cast<Effect>(names.size());
    names.emplace_back(syntax.name);
  }
  const std::string near = word.empty() ? "" : nearest_name(word, names);
  return fail(Errc::kInvalid, near.empty() ? "begin with one of " + joined(names)
                                           : "there is no such kind; did you mean " + near + "?");
}

Result<> parse_aim(std::string_view text, FaultLine& fault) {
  if (const size_t mark = text.rfind('#'); mark != std::string_view::npos) {
    if (!read_number_into(text.substr(mark + 1), fault.count) || fault.count == 0)
      return fail(Errc::kInvalid, "the count after # must be a number from 1");
    text = text.substr(0, mark);
  }
  if (const size_t colon = text.find(':'); colon != std::string_view::npos) {
    fault.name = text.substr(colon + 1);
    if (fault.name.empty()) return fail(Errc::kInvalid, "a name must follow the colon");
    text = text.substr(0, colon);
  }
  fault.aim = static_cast<Aim>(std::ranges::find(kAimNames, text) - kAimNames);
  if (fault.aim == Aim::kNone) return fail(Errc::kInvalid, "on= takes one of " + joined(kAimNames));
  return {};
}

Result<> parse_fault_word(std::string_view key, std::string_view value, FaultLine& fault) {
  const EffectSyntax& syntax = kEffects[static_cast<size_t>(fault.effect)];
  if (key == "on") return parse_aim(value, fault);
  if (key == "for" && syntax.takes_length) {
    fault.length = parse_time(value);
    if (!fault.length || *fault.length < 1_ms || *fault.length > 60_min)
      return fail(Errc::kInvalid, "for= takes a time from 1ms to 1h, such as 15s");
  } else if (key == "after" && fault.effect == Effect::kCrash) {
    if (value != "0" && value != "1") return fail(Errc::kInvalid, "after= takes 0 or 1");
    fault.after = value == "1";
  } else if (key == "node" && fault.strikes_broker()) {
    const uint32_t node = parse_number<uint32_t>(value).value_or(0);
    if (node < 1 || node > kBrokers) return fail(Errc::kInvalid, "node= takes 1, 2 or 3");
    fault.broker = node - 1;
  } else {
    return fail(Errc::kInvalid, fmt::format("{} does not take {}=", syntax.name, shown(key)));
  }
  return {};
}

const char* flaw_of_fault(const FaultLine& fault, bool has_application) {
  using enum Effect;
  if (fault.aim == Aim::kNone && !fault.strikes_broker())
    return "name a request, such as on=produce:invoices#1";
  if (fault.aim == Aim::kNone && !fault.broker) return "name a broker, such as node=2";
  if (fault.aim != Aim::kProduce &&
      (fault.effect == kOvertake || fault.effect == kRefuse || fault.effect == kLoseLeader))
    return "this kind needs on=produce";
  if ((fault.effect == kCrashes || fault.effect == kTerminations) && fault.aim != Aim::kFetch)
    return "this kind needs on=fetch";
  if (fault.effect == kAmbush && (fault.aim != Aim::kCommit || fault.count > 1))
    return "this kind needs on=commit, without a count";
  if (fault.effect == kDelay && !fault.length) return "give a time, such as for=15s";
  if (fault.after && fault.aim == Aim::kFetch)
    return "leave out after=1, because a fault on a fetch always strikes its response";
  if (fault.strikes_application() && !has_application)
    return "this kind strikes the application, so its command must be given after --";
  return nullptr;
}

Result<FaultLine> parse_fault_words(std::string_view line, bool has_application) {
  if (line.size() > kFaultLineBytesMax)
    return fail(Errc::kInvalid, fmt::format("it is longer than {} bytes", kFaultLineBytesMax));
  const std::vector<std::string_view> words = split_at(trimmed(line), " ");
  FaultLine fault;
  fault.effect = TRY(parse_effect(words[0]));
  fault.length = kEffects[static_cast<size_t>(fault.effect)].length;
  std::set<std::string_view> keys;
  for (const std::string_view word : std::span(words).subspan(1)) {
    if (word.empty()) continue;
    const size_t sign = word.find('=');
    if (sign == std::string_view::npos)
      return fail(Errc::kInvalid, shown(word) + " does not have the form KEY=VALUE");
    const std::string_view key = word.substr(0, sign);
    if (!keys.insert(key).second) return fail(Errc::kInvalid, shown(key) + "= is given twice");
    TRY(parse_fault_word(key, word.substr(sign + 1), fault));
  }
  if (const char* flaw = flaw_of_fault(fault, has_application)) return fail(Errc::kInvalid, flaw);
  return fault;
}

}  // namespace

std::string_view aim_name(Aim aim) { return kAimNames[static_cast<size_t>(aim)]; }

bool FaultLine::strikes_application() const {
  using enum Effect;
  return effect == kCrash || effect == kOvertake || effect == kTerminate || effect == kZombie ||
         effect == kCrashes || effect == kTerminations || effect == kAmbush;
}

Result<FaultLine> parse_fault_line(std::string_view line, bool has_application) {
  Result<FaultLine> fault = parse_fault_words(line, has_application);
  if (!fault) return fail(fault.error(), fmt::format("fault '{}'", shown(line)));
  return fault;
}

std::string fault_help() {
  std::string help =
      fmt::format("Faults of requests: KIND on={}[:NAME][#COUNT]\n", joined(kAimNames, "|"));
  for (const EffectSyntax& syntax : kEffects) {
    if (static_cast<Effect>(&syntax - kEffects) == Effect::kKill)
      help += "Faults of brokers: KIND node=1|2|3 [for=TIME] [on=...]\n";
    help += fmt::format("  {:<15}{}{}\n", syntax.name, syntax.help,
                        syntax.length ? " (for=" + print_time(*syntax.length) + ")" : "");
  }
  return help;
}

}  // namespace taffrail::sim::outside
