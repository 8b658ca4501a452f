#include "sim/kafka/outside/spec.h"

#include <set>

#include "base/internal_topics.h"
#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "controller/commands.h"
#include "sim/explore/explain.h"
#include "sim/kafka/outside/faults.h"
#include "sim/kafka/outside/ids.h"

namespace taffrail::sim::outside {
namespace {

constexpr std::string_view kPromiseNames[] = {"at-least-once", "exactly-once", "latest"};
constexpr size_t kInputLineBytesMax = 1'000'000;
constexpr size_t kInputLinesMax = 100'000;

Result<> check_named_topic(std::string_view flag, const std::string& topic,
                           std::set<std::string>& seen) {
  std::optional<std::string> flaw = bad_topic_name(topic);
  if (flag == "--topic" && topic.contains(':'))
    flaw = "give only a name; for other than three partitions, use `taffrail topic create`";
  if (is_internal_topic(topic)) flaw = "the topic belongs to the brokers";
  if (!seen.insert(topic).second) flaw = "the topic is named twice";
  if (!flaw) return {};
  return fail(Errc::kInvalid, fmt::format("{} {}: {}", flag, shown(topic), shown(*flaw, 300)));
}

}  // namespace

Result<InputTopic> parse_input(std::string topic, std::string_view text) {
  InputTopic input{std::move(topic), {}};
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  for (size_t number = 1; !text.empty(); ++number) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (without_blanks(line).empty()) continue;
    if (line.size() > kInputLineBytesMax)
      return fail(Errc::kTooLarge, fmt::format("line {} has {} bytes, and the limit is {}", number,
                                               line.size(), kInputLineBytesMax));
    if (input.lines.size() == kInputLinesMax)
      return fail(Errc::kTooLarge, fmt::format("it has more than {} lines", kInputLinesMax));
    input.lines.emplace_back(line);
  }
  if (input.lines.empty()) return fail(Errc::kInvalid, "it is empty; give one record on each line");
  return input;
}

Result<Promise> parse_promise(std::string_view text) {
  const auto* found = std::ranges::find(kPromiseNames, text);
  if (found != std::end(kPromiseNames)) return static_cast<Promise>(found - kPromiseNames);
  return fail(Errc::kInvalid, fmt::format("\"{}\" is not a promise; give one of {}", shown(text),
                                          joined(kPromiseNames)));
}

std::string_view promise_name(Promise promise) {
  return kPromiseNames[static_cast<size_t>(promise)];
}

std::string_view state_name(FaultStatus::State state) {
  constexpr std::string_view kNames[] = {"armed", "struck", "missed", "cancelled"};
  return kNames[static_cast<size_t>(state)];
}

bool RunSpec::is_judged_outside() const {
  return has_check || std::ranges::any_of(expectations, &Expectation::is_sink);
}

Result<> check_spec(const RunSpec& spec) {
  std::set<std::string> created, fed, expected;
  for (const std::string& topic : spec.topics) TRY(check_named_topic("--topic", topic, created));
  ByteCount size_bytes = 0;
  for (const InputTopic& input : spec.inputs) {
    TRY(check_named_topic("--input", input.topic, fed));
    for (const std::string& line : input.lines) size_bytes += line.size();
    for (const std::string& key : input.keys) size_bytes += key.size();
    if (!input.keys.empty() && input.keys.size() != input.lines.size())
      return fail(Errc::kInvalid, "--input: some records have no key");
  }
  if (size_bytes >= kSentBytesMax)
    return fail(Errc::kTooLarge,
                fmt::format("--input: the files have {}, and a run may write only {} in all",
                            size_text(size_bytes), size_text(kSentBytesMax)));
  for (const Expectation& expectation : spec.expectations) {
    TRY(check_named_topic("--expect", expectation.topic, expected));
    if (expectation.is_sink() &&
        (fed.contains(expectation.topic) || created.contains(expectation.topic)))
      return fail(Errc::kInvalid,
                  fmt::format("--sink {}: a topic has this name", expectation.topic));
    TRY(identify(expectation, {}, {}));
  }
  if (expected.contains(spec.dead_letters))
    return fail(Errc::kInvalid, "--dead-letters and --expect both name " + spec.dead_letters);
  if (!spec.dead_letters.empty()) TRY(check_named_topic("--dead-letters", spec.dead_letters, fed));
  if (spec.faults.size() > Faults::kPendingMax)
    return fail(Errc::kTooLarge, fmt::format("--fault: the limit is {}", Faults::kPendingMax));
  for (const std::string& line : spec.faults) TRY(parse_fault_line(line, !spec.command.empty()));
  return {};
}

std::string print_explanation(const Outcome& outcome) {
  std::string text;
  for (const Step& step : outcome.steps)
    text +=
        fmt::format("{} {:>7}  {:<3}  {}\n", step.mark, seconds_text(step.at), step.who, step.text);
  for (const std::string& sentence : outcome.conclusion) text += sentence + "\n";
  return text;
}

std::string print_damage(const Outcome& outcome, size_t most) {
  if (outcome.damage.size() < 2) return "";
  std::string text = "\n";
  for (const Damage& one : std::span(outcome.damage).first(std::min(most, outcome.damage.size())))
    text += fmt::format("{:<10}  {}  {}{}\n", one.kind, one.topic, one.id,
                        one.count > 1 ? fmt::format("  ({} times)", one.count) : "");
  if (outcome.damage.size() > most)
    text += fmt::format("and {} more, which -o json and `sim explain` list\n",
                        outcome.damage.size() - most);
  return text;
}

}  // namespace taffrail::sim::outside
