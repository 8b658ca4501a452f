#include "sim/kafka/checkers/facts.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/text/strings.h"
#include "sim/world/recording.h"

namespace taffrail::sim {
namespace {

std::vector<std::string> words_in(std::string_view text) {
  std::vector<std::string> words;
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find_first_of(" ,:;()\"", at), text.size());
    if (end > at) words.emplace_back(text.substr(at, end - at));
    at = end + 1;
  }
  return words;
}

bool is_all_digits(std::string_view word) {
  return !word.empty() && word.find_first_not_of("0123456789") == std::string_view::npos;
}

bool is_partition_name(std::string_view word) {
  const size_t dash = word.rfind('-');
  return dash != std::string_view::npos && dash > 0 && is_all_digits(word.substr(dash + 1));
}

std::string cause_in(std::string_view text) {
  return joined(words_in(text.substr(0, text.find_first_of(",:;"))), " ",
                [](const std::string& word) {
                  return is_all_digits(word) ? "N" : is_partition_name(word) ? "PARTITION" : word;
                });
}

}  // namespace

std::string broker_name(uint32_t broker) { return fmt::format("n{}", broker + 1); }

Subject entry_at(int64_t index) { return subject::entries({}, index, index); }
Subject record_at(int64_t offset) { return subject::offsets({}, offset, offset); }

Violation in_partition(Violation violation, const std::string& partition) {
  for (Subject& subject : violation.subjects)
    if (subject.name.empty()) subject.name = partition;
  violation.subjects.push_back(subject::log(partition));
  return violation;
}

Violation as_late(Violation violation) {
  violation.cause = "late";
  return violation;
}

Violation completed(Violation violation) {
  if (violation.invariant == "liveness" && violation.cause.empty())
    violation.cause = cause_in(violation.text);
  if (std::ranges::count(violation.subjects, "", &Subject::name) > 0)
    for (const std::string& word : words_in(violation.place))
      if (is_partition_name(word)) violation = in_partition(std::move(violation), word);
  const bool has_subjects = !violation.subjects.empty();
  const std::vector<std::string> words = words_in(violation.text + " " + violation.place);
  for (size_t i = 0; i < words.size(); ++i) {
    if (i > 0 && words[i - 1] == "broker" && is_all_digits(words[i]))
      violation.subjects.push_back(machine_subject("n" + words[i]));
    if (!has_subjects && is_partition_name(words[i]))
      violation.subjects.push_back(subject::log(words[i]));
  }
  // A broker that is stuck, and not on one partition, waits for the cluster's metadata.
  const auto is_machine = [](const Subject& subject) { return subject.kind == "machine"; };
  const bool is_stuck = violation.invariant == "liveness" || violation.invariant == "slow-start";
  if (is_stuck && !violation.subjects.empty() &&
      std::ranges::all_of(violation.subjects, is_machine))
    violation.subjects.push_back(subject::log(kMetadataPartition.text()));
  return violation;
}

}  // namespace taffrail::sim
