#include "sim/faults/faults.h"

#include <fmt/core.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/nearest_name.h"
#include "base/text/numbers.h"
#include "base/text/quantity.h"
#include "runtime/note.h"

namespace taffrail::sim {
namespace {

constexpr FaultSyntax kGeneralFaults[] = {
    {FaultKind::kKill, "kill", 1},
    {FaultKind::kPowerCut, "power_cut", 1},
    {FaultKind::kPowerCutAll, "power_cut_all", 0},
    {FaultKind::kRestartStorm, "restart_storm", 1},
    {FaultKind::kPause, "pause", 1},
    {FaultKind::kSlowCpu, "slow_cpu", 1},
    {FaultKind::kWipe, "wipe", 1},
    {FaultKind::kIsolate, "isolate", 1},
    {FaultKind::kSplit, "split", 1},
    {FaultKind::kOneWay, "one_way", 2},
    {FaultKind::kBridge, "bridge", 2},
    {FaultKind::kLinkSlow, "link_slow", 2},
    {FaultKind::kConnReset, "conn_reset", 2},
    {FaultKind::kHalfOpen, "half_open", 2},
    {FaultKind::kDiskSlow, "disk_slow", 1},
    {FaultKind::kStuckSync, "stuck_sync", 1},
    {FaultKind::kSyncFail, "sync_fail", 1},
    {FaultKind::kReadError, "read_error", 1},
    {FaultKind::kWriteError, "write_error", 1},
    {FaultKind::kBadPage, "bad_page", 1},
    {FaultKind::kDiskFull, "disk_full", 1},
    {FaultKind::kBitRot, "bit_rot", 1},
    {FaultKind::kMisdirected, "misdirected", 1},
    {FaultKind::kLostWrite, "lost_write", 1},
    {FaultKind::kClockJump, "clock_jump", 1},
    {FaultKind::kClockDrift, "clock_drift", 1},
    {FaultKind::kHeal, "heal", 0},
    {FaultKind::kHealCore, "heal_core", 1},
    {FaultKind::kTruncate, "truncate", 1},
    {FaultKind::kDelete, "delete", 1},
    {FaultKind::kFullStart, "full_start", 1},
    {FaultKind::kDescriptors, "descriptors", 1},
    {FaultKind::kLookups, "lookups", 1},
    {FaultKind::kHold, "hold", 1},
    {FaultKind::kReseed, "reseed", 0},
};

// It changes only before main() runs.
std::vector<FaultSyntax>& registered_faults() {
  static std::vector<FaultSyntax> kinds(std::begin(kGeneralFaults), std::end(kGeneralFaults));
  return kinds;
}

const FaultSyntax& syntax_of(FaultKind kind) {
  const auto row = std::ranges::find(fault_kinds(), kind, &FaultSyntax::kind);
  CHECK(row != fault_kinds().end(), "a model lists its kinds of faults in a FaultTable");
  return *row;
}

std::string_view next_word(std::string_view& line) {
  while (!line.empty() && line.front() == ' ') line.remove_prefix(1);
  const std::string_view word = line.substr(0, line.find(' '));
  line.remove_prefix(word.size());
  return word;
}

bool parse_nodes(std::string_view text, std::vector<uint32_t>& nodes) {
  while (!text.empty()) {
    const size_t comma = text.find(',');
    int64_t number = 0;
    if (!read_number_into(text.substr(0, comma), number) || number < 1 || number > 10'000)
      return false;
    nodes.push_back(static_cast<uint32_t>(number - 1));
    text = comma == std::string_view::npos ? std::string_view{} : text.substr(comma + 1);
  }
  return true;
}

Result<> parse_trigger(std::string_view text, Trigger& trigger) {
  const size_t mark = text.find('#');
  trigger.note = text.substr(0, mark);
  int64_t count = 1;
  if (mark != std::string_view::npos &&
      (!read_number_into(text.substr(mark + 1), count) || count < 1 || count > UINT32_MAX))
    return fail(Errc::kInvalid, fmt::format("when={} needs a number from 1 after the #", text));
  trigger.count = static_cast<uint32_t>(count);
  for (const NoteKind* kind : NoteKind::all())
    if (trigger.matches(kind->name())) return {};
  std::vector<std::string> known;
  for (const NoteKind* kind : NoteKind::all()) known.emplace_back(kind->name());
  return fail(Errc::kInvalid, fmt::format("there is no kind of note \"{}\"{}", trigger.note,
                                          hint_at_name(trigger.note, known)));
}

Result<> parse_word(std::string_view word, Fault& fault) {
  if (word.starts_with('#')) return fail(Errc::kInvalid, "a comment needs a line of its own");
  const size_t equals = std::min(word.find('='), word.size());
  const std::string_view key = word.substr(0, equals);
  const std::string_view value = word.substr(std::min(equals + 1, word.size()));
  if ((key == "when" || key == "delay") && !fault.when) fault.when.emplace();
  if (key == "when") return parse_trigger(value, *fault.when);
  const std::span<const FaultWord> words = syntax_of(fault.kind).words;
  if (const auto own = std::ranges::find(words, key, &FaultWord::key); own != words.end()) {
    const auto named = std::ranges::find(own->values, value);
    if (named == own->values.end())
      return fail(Errc::kInvalid,
                  fmt::format("{}= takes one of {}", key, fmt::join(own->values, ", ")));
    fault.words[static_cast<size_t>(own - words.begin())] =
        static_cast<uint8_t>(named - own->values.begin());
    return {};
  }
  if (key == "at" || key == "for" || key == "delay") {
    const std::optional<Duration> time = parse_time(value);
    if (!time)
      return fail(
          Errc::kInvalid,
          fmt::format("{} is not a time: write a number followed by ns, us, ms or s", word));
    (key == "at"    ? fault.at.ns
     : key == "for" ? fault.duration.ns
                    : fault.when->delay.ns) = time->ns;
    return {};
  }
  const bool is_amount = key == "amount" || (key == "salt" && fault.kind == FaultKind::kReseed);
  const bool good = key == "nodes" ? parse_nodes(value, fault.nodes)
                                   : is_amount && read_number_into(value, fault.amount);
  if (good && equals < word.size()) return {};
  return fail(Errc::kInvalid,
              fmt::format("{} does not take \"{}\"", fault_kind_name(fault.kind), word));
}

Result<Fault> parse_line(const std::string_view line) {
  std::string_view rest = line;
  int64_t id = 0;
  if (next_word(rest) != "fault" || !read_number_into(next_word(rest), id) || id < 0 ||
      id > UINT32_MAX)
    return fail(Errc::kInvalid,
                fmt::format("\"{}\" does not begin with \"fault\" and a number", line));
  const std::string_view name = next_word(rest);
  const auto syntax = std::ranges::find(fault_kinds(), name, &FaultSyntax::name);
  if (syntax == fault_kinds().end())
    return fail(Errc::kInvalid, fmt::format("there is no fault \"{}\"", name));
  Fault fault{.id = static_cast<uint32_t>(id), .kind = syntax->kind};
  for (std::string_view word = next_word(rest); !word.empty(); word = next_word(rest))
    TRY(parse_word(word, fault));
  if (fault.when && fault.when->note.empty()) return fail(Errc::kInvalid, "delay= needs when=");
  if (fault.when && (fault.heals() || fault.kind == FaultKind::kReseed))
    return fail(Errc::kInvalid, fmt::format("{} cannot wait for a note", name));
  if (fault.nodes.size() + (fault.when ? 1 : 0) < syntax->nodes_needed)
    return fail(Errc::kInvalid,
                fmt::format("{} needs {} in nodes=", name,
                            syntax->nodes_needed == 1 ? "a machine" : "more machines"));
  return fault;
}

}  // namespace

FaultTable::FaultTable(std::span<const FaultSyntax> rows) {
  for (const FaultSyntax& row : rows) {
    for (const FaultSyntax& other : fault_kinds())
      CHECK(other.kind != row.kind && other.name != row.name, "a kind of fault is listed once");
    CHECK(row.words.size() <= kFaultWordsMax, "a Fault holds all words of its kind");
    registered_faults().push_back(row);
  }
}

const std::vector<FaultSyntax>& fault_kinds() { return registered_faults(); }
std::string_view fault_kind_name(FaultKind kind) { return syntax_of(kind).name; }
uint32_t nodes_needed(FaultKind kind) { return syntax_of(kind).nodes_needed; }

std::string print_time(Duration time) {
  const int64_t ns = time.ns;
  if (ns % 1'000'000'000 == 0) return fmt::format("{}s", ns / 1'000'000'000);
  if (ns % 1'000'000 == 0) return fmt::format("{}ms", ns / 1'000'000);
  if (ns % 1'000 == 0) return fmt::format("{}us", ns / 1'000);
  return fmt::format("{}ns", ns);
}

std::optional<Duration> parse_time(std::string_view text) {
  const Result<int64_t> ns = parse_quantity(text, BaseUnit::kNanoseconds);
  return ns ? std::optional(Duration{*ns}) : std::nullopt;
}

std::string Fault::text() const {
  const FaultSyntax& syntax = syntax_of(kind);
  std::string out = fmt::format("fault {} {}", id, syntax.name);
  for (size_t i = 0; i < nodes.size(); ++i)
    out += fmt::format("{}{}", i == 0 ? " nodes=" : ",", nodes[i] + 1);
  out += fmt::format(" at={}", print_time(at - Instant{}));
  if (when) out += fmt::format(" when={}#{}", when->note, when->count);
  if (when && when->delay.ns != 0) out += fmt::format(" delay={}", print_time(when->delay));
  if (duration.ns != 0) out += fmt::format(" for={}", print_time(duration));
  if (kind == FaultKind::kReseed)
    out += fmt::format(" salt={}", amount);
  else if (amount != 0)
    out += fmt::format(" amount={}", amount);
  for (size_t i = 0; i < syntax.words.size(); ++i)
    out += fmt::format(" {}={}", syntax.words[i].key, syntax.words[i].values[words[i]]);
  return out;
}

std::string print_faults(const std::vector<Fault>& faults) {
  std::string out;
  for (const Fault& fault : faults) out += fault.text() + "\n";
  return out;
}

Result<std::vector<Fault>> parse_faults(std::string_view text) {
  std::vector<Fault> faults;
  for (size_t number = 1; !text.empty(); ++number) {
    const size_t end = text.find('\n');
    std::string_view line = text.substr(0, end);
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
    while (line.ends_with(' ') || line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty() || line.starts_with('#')) continue;
    Result<Fault> fault = parse_line(line);
    if (!fault)
      return fail(Errc::kInvalid, fmt::format("line {}: {}", number, fault.error().message));
    faults.push_back(*std::move(fault));
  }
  return faults;
}

void sort_by_time(std::vector<Fault>& faults) {
  std::sort(faults.begin(), faults.end(), [](const Fault& a, const Fault& b) {
    return a.at != b.at ? a.at < b.at : a.id < b.id;
  });
}

}  // namespace taffrail::sim
