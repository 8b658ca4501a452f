#include "base/plant.h"

#ifdef TAFFRAIL_PLANTS

#include <algorithm>
#include <bitset>
#include <string>
#include <vector>

#include "base/text/strings.h"

namespace taffrail {

namespace {

constexpr size_t kPlantHashes = 4096;

struct PlantSelection {
  std::string list;
  std::vector<std::string> ids;
  /// Hot paths ask for bugs that are not selected, and one bit answers nearly all of them.
  std::bitset<kPlantHashes> hashes;
};

PlantSelection& planted() {
  // The one mutable static of the tree: it exists in test builds only, and is set before a run
  // starts.
  static PlantSelection selection;
  return selection;
}

// The id ends at a blank or a zero.
size_t hash_of_plant(const char* id) {
  size_t hash = 0;
  for (; *id != ' ' && *id != '\0'; ++id) hash = hash * 11 + static_cast<unsigned char>(*id);
  return hash % kPlantHashes;
}

}  // namespace

void select_plant(std::string_view ids) {
  PlantSelection selection;
  selection.list = ids;
  for (const std::string_view id : split_at(ids, ","))
    if (!id.empty()) selection.hashes.set(hash_of_plant(selection.ids.emplace_back(id).c_str()));
  planted() = std::move(selection);
}

std::string_view selected_plant() { return planted().list; }

bool is_planted(const char* marked) {
  const PlantSelection& selection = planted();
  const char* name = marked + kPlantMark.size();
  if (selection.ids.empty() || !selection.hashes[hash_of_plant(name)]) return false;
  const std::string_view words = name;
  const std::string_view id = words.substr(0, words.find(' '));
  return std::ranges::find(selection.ids, id) != selection.ids.end();
}

}  // namespace taffrail

#endif
