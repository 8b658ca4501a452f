#include "query/watches.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "query/comparisons.h"
#include "query/functions.h"

namespace taffrail::query {

bool has_one_spelling(const Tree& tree, const Node& node) {
  if (node.without_collation().kind != Node::kString) return false;
  const std::string text = tree.word_of(node.without_collation()).unquoted();
  if (truth_in_text(text) || resembles_truth(text) || text.ends_with("Infinity")) return false;
  return text.find_first_of("0123456789") == std::string::npos ||
         text.find_first_not_of("0123456789+-.,eE:TZtz \t\r\n") != std::string::npos;
}

size_t Watches::root_of(size_t place) {
  while (places_[place].parent != place)
    place = places_[place].parent = places_[places_[place].parent].parent;
  return place;
}

// What a type promises; 0 if only the values can tell.
uint8_t Watches::sighting_of(Operand operand) const {
  const Type type = type_of(operand);
  if (type == Type::kAny || type == Type::kJson) return 0;
  if (is_numeric(type)) return type == Type::kNull ? 0 : kSawNumber;
  const Node* node = std::holds_alternative<const Node*>(operand)
                         ? std::get<const Node*>(operand)
                         : std::get<const Attribute*>(operand)->expression;
  const bool is_plain =
      type == Type::kBytes || (node != nullptr && has_one_spelling(sql_.tree(), *node));
  return is_plain ? kSawText : kSawText | kSawNumberInText;
}

void Watches::add(const std::vector<Operand>& operands, uint8_t flags) {
  const size_t place = places_.size();
  places_.push_back({place, flags});
  const bool has_number = std::ranges::any_of(
      operands, [this](Operand operand) { return sighting_of(operand) == kSawNumber; });
  for (std::vector<Operand> pending = operands; !pending.empty();) {
    const Operand operand = pending.back();
    pending.pop_back();
    // Text beside a number is watched too, so that a record can be blamed.
    const bool is_blamed =
        has_number && std::holds_alternative<const Node*>(operand) && !is_numeric(type_of(operand));
    const uint8_t promised = is_blamed ? 0 : sighting_of(operand);
    places_[place].seen |= promised;
    if (promised != 0 || type_of(operand) == Type::kNull) continue;
    if (const auto [known, is_new] = known_.try_emplace(operand, place); !is_new) {
      Place& other = places_[root_of(known->second)];
      other.parent = place;
      places_[place].seen |= other.seen;
    } else if (const auto* node = std::get_if<const Node*>(&operand)) {
      watched_.push_back(*node);
    } else {
      const Attribute& column = *std::get<const Attribute*>(operand);
      if (column.expression != nullptr) pending.emplace_back(column.expression);
      pending.insert(pending.end(), column.inputs.begin(), column.inputs.end());
    }
  }
}

size_t Watches::add_two_sides() {
  const size_t first = (engine_.sightings.size() + 1) / 2 * 2;
  engine_.sightings.resize(first + 2);
  return first;
}

void Watches::finish() {
  const size_t first = engine_.sightings.size();
  for (const Place& place : places_) {
    engine_.sightings.push_back(place.seen);
    report_sightings(engine_, place.seen, {});
  }
  for (const Node* node : watched_) {
    const std::string place = fmt::format(",{}", first + root_of(known_[node]));
    // A function passes on only a collation that is written within its argument.
    if (const Node& inner = node->without_collation(); !inner.has_collation)
      sql_.pass_to("^watched", inner.kind == Node::kColumn ? inner : *node, place);
  }
}

}  // namespace taffrail::query
