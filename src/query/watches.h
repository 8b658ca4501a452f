// The places where SQLite itself compares values (comparisons.h).
#pragma once

#include <map>
#include <variant>
#include <vector>

#include "query/engine.h"
#include "query/rewrite.h"

namespace taffrail::query {

/// Whether it is a string that can equal only the same text, and no number, time or truth value.
bool has_one_spelling(const Tree& tree, const Node& node);

class Watches {
 public:
  /// A column is watched where it is computed, so that its uses stay bare.
  using Operand = std::variant<const Node*, const Attribute*>;
  static Type type_of(Operand operand) {
    return std::visit([](const auto* known) { return known->type; }, operand);
  }

  /// The arguments outlive it.
  Watches(Engine& engine, Rewriting& sql) : engine_(engine), sql_(sql) {}

  /// The values of all operands meet at one place. `flags` is 0 or kIsSorted.
  void add(const std::vector<Operand>& operands, uint8_t flags = 0);
  /// The first of two indexes of Engine::sightings, for the sides of a comparison. It is even.
  size_t add_two_sides();
  /// Makes the changes to the text.
  void finish();

 private:
  struct Place {
    size_t parent = 0;  ///< Its own index, until it is merged with another.
    uint8_t seen = 0;
  };
  size_t root_of(size_t place);
  uint8_t sighting_of(Operand operand) const;

  Engine& engine_;
  Rewriting& sql_;
  std::vector<Place> places_;
  std::map<Operand, size_t> known_;
  std::vector<const Node*> watched_;
};

}  // namespace taffrail::query
