#include "sim/kafka/checkers/txn_history.h"

#include <algorithm>
#include <set>

namespace taffrail::sim {

Subject transaction_subject(uint64_t number) { return {"transaction", std::to_string(number)}; }

uint64_t TxnHistory::begin(uint32_t program, int64_t begin, int64_t end) {
  all_.push_back({program, begin, end, Outcome::kOpen, now()});
  return all_.size() - 1;
}

void TxnHistory::settle(uint64_t transaction, Outcome outcome) {
  all_.at(transaction).outcome = outcome;
  all_.at(transaction).since = now();
}

Violation TxnHistory::with_outcome(Violation violation, uint64_t number) const {
  if (number >= all_.size()) return violation;
  constexpr const char* kOutcomes[] = {
      "has not asked for its commit", "asks for its commit without a clear answer",
      "is told that it is committed", "is told that it is aborted"};
  const Transaction& one = all_[number];
  return std::move(violation)
      .about(transaction_subject(number))
      .seen(fmt::format("program-{}", one.program),
            fmt::format("has transaction {} for inputs {}..{}, and {}", number, one.begin,
                        one.end - 1, kOutcomes[static_cast<size_t>(one.outcome)]),
            one.since);
}

void TxnHistory::read(int32_t partition, const Output& output) {
  // This is judged now, because the transaction may be committed later.
  if (!read_early_) {
    read_early_ = check_visible(output);
    if (read_early_)
      read_early_->facts.push_back(
          {"reader",
           fmt::format("gets input {} of transaction {} with read_committed", output.input,
                       output.transaction),
           now()});
  }
  read_[partition].push_back(output);
}

void TxnHistory::conclude(Outputs outputs, std::map<uint32_t, int64_t> offsets) {
  final_ = std::move(outputs);
  offsets_ = std::move(offsets);
}

uint64_t TxnHistory::count(Outcome outcome) const {
  return static_cast<uint64_t>(std::ranges::count(all_, outcome, &Transaction::outcome));
}

std::vector<Violation> TxnHistory::check() const {
  if (read_early_) return {*read_early_};
  if (const auto wrong = check_all_visible(read_)) return {*wrong};
  if (!final_) return {};
  if (const auto wrong = check_all_visible(*final_)) return {*wrong};
  std::vector<Violation> found;
  for (const auto& wrong : {check_atomic(), check_inputs(), check_reader()})
    if (wrong) found.push_back(*wrong);
  return found;
}

std::optional<Violation> TxnHistory::check_visible(const Output& output) const {
  const Transaction* of = output.transaction < all_.size() ? &all_[output.transaction] : nullptr;
  if (of == nullptr || output.input < of->begin || output.input >= of->end)
    return with_outcome(
        violated("I-T2 nothing aborted", "input {} was read, which transaction {} never wrote",
                 output.input, output.transaction),
        output.transaction);
  if (of->outcome == Outcome::kOpen || of->outcome == Outcome::kAborted)
    return with_outcome(
        violated("I-T2 nothing aborted", "a record of transaction {} of program {} was read, {}",
                 output.transaction, of->program,
                 of->outcome == Outcome::kOpen ? "whose commit nobody had asked for"
                                               : "which was aborted"),
        output.transaction);
  return std::nullopt;
}

std::optional<Violation> TxnHistory::check_all_visible(const Outputs& outputs) const {
  for (const auto& [partition, records] : outputs)
    for (const Output& output : records)
      if (auto wrong = check_visible(output)) return wrong;
  return std::nullopt;
}

std::optional<Violation> TxnHistory::check_atomic() const {
  std::vector<std::set<int64_t>> inputs(all_.size());
  for (const auto& [partition, records] : *final_)
    for (const Output& output : records) inputs[output.transaction].insert(output.input);
  for (size_t i = 0; i < all_.size(); ++i) {
    const Transaction& one = all_[i];
    const int64_t there = std::ssize(inputs[i]);
    if (there > 0 && there < one.end - one.begin)
      return with_outcome(
          violated(
              "I-T1 all or nothing",
              "a reader of committed records finds only {} of the {} records of transaction {}",
              there, one.end - one.begin, i),
          i);
    if (there == 0 && one.outcome == Outcome::kCommitted)
      return with_outcome(violated("I-T7 true answers",
                                   "transaction {} was committed, but a reader of committed "
                                   "records finds none of its records",
                                   i),
                          i);
  }
  return std::nullopt;
}

std::optional<Violation> TxnHistory::check_inputs() const {
  std::map<std::pair<uint32_t, int64_t>, int> times;
  for (const auto& [program, offset] : offsets_)
    for (int64_t input = 0; input < offset; ++input) times[{program, input}] = 0;
  for (const auto& [partition, records] : *final_)
    for (const Output& output : records) ++times[{all_[output.transaction].program, output.input}];
  for (const auto& [what, count] : times) {
    const auto [program, input] = what;
    const int64_t offset = offsets_.at(program);
    if (count == 1 && input < offset) continue;
    Violation wrong =
        violated("I-T10 each input once",
                 "input {} of program {} is {} times in the output, and the committed offset is {}",
                 input, program, count, offset)
            .about(subject::group(fmt::format("program-{}", program)));
    // The transactions that wrote the input, or else the last two that tried to.
    std::set<uint64_t> involved;
    for (const auto& [partition, records] : *final_)
      for (const Output& output : records)
        if (output.input == input && all_[output.transaction].program == program)
          involved.insert(output.transaction);
    for (size_t i = all_.size(); count == 0 && i-- > 0 && involved.size() < 2;)
      if (all_[i].program == program && all_[i].begin <= input && input < all_[i].end)
        involved.insert(i);
    for (const uint64_t number : involved) wrong = with_outcome(std::move(wrong), number);
    return wrong;
  }
  return std::nullopt;
}

std::optional<Violation> TxnHistory::check_reader() const {
  const std::vector<Output> none;
  for (const auto& [partition, seen] : read_) {
    const auto& whole = final_->contains(partition) ? final_->at(partition) : none;
    const auto differs = std::ranges::mismatch(seen, whole).in1;
    if (differs != seen.end())
      return with_outcome(violated("I-T2 nothing aborted",
                                   "a reader got a record of transaction {} as committed record {} "
                                   "of partition {}, but the last reader finds another there",
                                   differs->transaction, differs - seen.begin(), partition),
                          differs->transaction);
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
