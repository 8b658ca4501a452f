#include "sim/kafka/outside/promises.h"

#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail::sim::outside {
namespace {

// The order of time matters only if one key is written to several partitions.
std::vector<PlacedBatch> committed_batches(Stage& stage, const std::string& topic) {
  std::multimap<Instant, PlacedBatch> by_time;
  for (const Ledger* log : stage.oracles.logs_of(topic))
    for (const LedgerBatch& batch : log->batches)
      if (log->is_committed(batch)) by_time.insert({batch.by, {log->key.partition, batch.bytes}});
  std::vector<PlacedBatch> batches;
  for (auto& [time, batch] : by_time) batches.push_back(std::move(batch));
  return batches;
}

void find_differences(const IdCounts& calm, Comparison& comparison) {
  for (const auto& [id, wanted] : calm) {
    const uint64_t count = comparison.found.contains(id) ? comparison.found.at(id) : 0;
    if (count < wanted) comparison.missing[id] = wanted - count;
    if (count > wanted) comparison.repeated[id] = count - wanted;
  }
  for (const auto& [id, count] : comparison.found)
    if (!calm.contains(id)) comparison.unexpected[id] = count;
}

}  // namespace

uint64_t total_of(const IdCounts& counts) {
  uint64_t total = 0;
  for (const auto& [id, count] : counts) total += count;
  return total;
}

bool Comparison::is_broken() const {
  if (!missing.empty()) return true;
  return expectation->promise != Promise::kAtLeastOnce && !(repeated.empty() && unexpected.empty());
}

std::string Comparison::summary() const {
  const std::string& topic = expectation->topic;
  if (expectation->promise == Promise::kLatest && is_broken())
    return fmt::format("{} ends with a wrong record for {}", topic,
                       count_of(std::max(missing.size(), unexpected.size()), "key"));
  if (!missing.empty())
    return fmt::format("{} lacks {}", topic, count_of(total_of(missing), "record"));
  std::string extra;
  if (!repeated.empty()) extra = count_of(total_of(repeated), "duplicate");
  if (!unexpected.empty())
    append_item(extra, count_of(total_of(unexpected), "unexpected record"), " and ");
  if (extra.empty()) return "";
  return fmt::format("{} has {}{}", topic, extra, is_broken() ? "" : ", which is allowed");
}

std::vector<std::string> Comparison::examples() const {
  std::vector<std::string> lines;
  const auto add = [&](std::string_view label, const IdCounts& ids) {
    if (ids.empty()) return;
    const uint64_t more = total_of(ids) - 1;
    lines.push_back(fmt::format("{}: {}{}{}", label, expectation->id.empty() ? "" : "id ",
                                ids.begin()->first,
                                more > 0 ? fmt::format(" and {} more.", more) : ""));
  };
  const bool is_latest = expectation->promise == Promise::kLatest;
  add(is_latest ? "Expected" : "Missing", missing);
  if (expectation->promise == Promise::kExactlyOnce) add("Duplicated", repeated);
  add(is_latest ? "Found" : "Unexpected", unexpected);
  return lines;
}

std::vector<Damage> Comparison::damage() const {
  std::vector<Damage> all;
  const auto add = [&](const char* kind, const IdCounts& ids) {
    for (const auto& [id, count] : ids) all.push_back({kind, expectation->topic, id, count});
  };
  add("missing", missing);
  if (expectation->promise == Promise::kExactlyOnce) add("duplicated", repeated);
  add("unexpected", unexpected);
  return all;
}

std::weak_ordering Comparison::totals() const {
  const auto sum = [](const IdCounts& ids) {
    constexpr uint64_t kNumberMax = 1'000'000'000'000;  // Longer ones are ids or times.
    uint64_t total = 0;
    for (const auto& [id, count] : ids)
      for (std::string_view rest = id; !rest.empty();) {
        // A fraction is left out.
        const bool is_fraction = take_one_of(rest, ".");
        const uint64_t number = take_number<uint64_t>(rest).value_or(kNumberMax);
        if (!is_fraction && number < kNumberMax) total += number * count;
        if (number == kNumberMax && !is_fraction && !rest.empty()) rest.remove_prefix(1);
      }
    return total;
  };
  const uint64_t wanted = sum(missing), wrong = sum(unexpected) + sum(repeated);
  const uint64_t lacking = total_of(missing), surplus = total_of(unexpected) + total_of(repeated);
  if (wrong < wanted && surplus <= lacking) return std::weak_ordering::less;
  return wrong > wanted && surplus >= lacking ? std::weak_ordering::greater
                                              : std::weak_ordering::equivalent;
}

Result<std::vector<RecordId>> identify(Stage& stage, const Expectation& expectation,
                                       std::span<const PlacedBatch> batches) {
  return identify(expectation, batches, stage.oracles.logs_of("_schemas"));
}

IdCounts count_by_content(Stage& stage, const std::string& topic) {
  IdCounts counts;
  if (const auto ids = identify(stage, {topic}, committed_batches(stage, topic)))
    for (const RecordId& record : *ids) ++counts[record.id];
  return counts;
}

Result<std::vector<Comparison>> compare_output(Stage& stage) {
  std::vector<Comparison> all;
  for (const Expectation& expectation : stage.spec.expectations) {
    const bool is_sink = expectation.is_sink();
    if (is_sink && !stage.sink_rows.contains(expectation.topic)) continue;
    const std::vector<RecordId> ids =
        TRY(is_sink ? identify_rows(expectation, stage.sink_rows[expectation.topic])
                    : identify(stage, expectation, committed_batches(stage, expectation.topic)));
    Comparison& comparison = all.emplace_back(Comparison{&expectation});
    comparison.has_only_nulls = !ids.empty();
    std::set<std::string_view> keys;
    for (auto record = ids.rbegin(); record != ids.rend(); ++record) {
      comparison.has_only_nulls &= record->is_null;
      comparison.lacks_keys |= !record->has_key && !is_sink;
      if (expectation.promise != Promise::kLatest ||
          keys.insert(is_sink ? record->id : record->key).second)
        ++comparison.found[record->id];
    }
    if (stage.spec.calm && stage.spec.calm->ids.contains(expectation.topic))
      find_differences(stage.spec.calm->ids.at(expectation.topic), comparison);
  }
  return all;
}

}  // namespace taffrail::sim::outside
