#include "sim/kafka/operator/desk_limits.h"

#include <algorithm>

namespace taffrail::sim {
namespace {

struct DeskLimits {
  std::string_view text;
  int64_t partitions = INT64_MAX;
  int64_t total = INT64_MAX;
  int64_t least_jitter_ms = 0;    ///< It bounds kDeskTopicConfig, whose default is 0.
  bool refuses_defaults = false;  ///< It bounds a config that no order sets.
};
constexpr DeskLimits kDeskLimits[] = {
    {.text = "partitions=1", .partitions = 1},
    {.text = "total.partitions=..1", .total = 1},
    {.text = "partitions=1|2, total.partitions=..2", .partitions = 2, .total = 2},
    {.text = "local.retention.bytes=..1GiB", .refuses_defaults = true},
    {.text = "segment.jitter.ms=500s..", .least_jitter_ms = 500'000}};

int64_t number_in(const MetadataFacts& facts, const std::string& name) {
  return facts.contains(name) ? config_number(facts.at(name)) : 0;
}

}  // namespace

std::string draw_desk_limits(Stream& draws) {
  return std::string(kDeskLimits[draws.draw(std::size(kDeskLimits), "which limits")].text);
}

bool breaks_desk_limits(const MetadataFacts& before, const MetadataFacts& after) {
  const auto set = before.find(fmt::format("broker /config {}", kDeskLimitsConfig));
  if (set == before.end()) return false;
  const auto* limits = std::ranges::find(kDeskLimits, set->second, &DeskLimits::text);
  // The audit reports a value that no order has asked for.
  if (limits == std::end(kDeskLimits)) return false;
  int64_t total = 0;
  bool has_grown = false;
  for (const auto& [fact, value] : after) {
    if (!fact.starts_with(fmt::format("topic {}", kDesk)) || !fact.ends_with("/size")) continue;
    const int64_t size = config_number(value);
    const bool grows = size > number_in(before, fact);
    total += size;
    has_grown |= grows;
    if (grows && size > limits->partitions) return true;
    if (limits->refuses_defaults && !before.contains(fact)) return true;
    const std::string config = fact.substr(0, fact.find('/')) + "/config " + kDeskTopicConfig;
    const int64_t jitter_ms = number_in(after, config);
    const bool changes = !before.contains(fact) || jitter_ms != number_in(before, config) ||
                         before.contains(config) != after.contains(config);
    if (changes && jitter_ms < limits->least_jitter_ms) return true;
  }
  return has_grown && total > limits->total;
}

}  // namespace taffrail::sim
