#include "base/plant.h"

#ifdef TAFFRAIL_PLANTS

#include <string>

namespace taffrail {

namespace {
std::string& planted() {
  // The one mutable static of the tree: it exists in test builds only, and is set before a run
  // starts.
  static std::string id;
  return id;
}
}  // namespace

void select_plant(std::string_view id) { planted() = id; }
std::string_view selected_plant() { return planted(); }
bool is_planted(const char* marked) {
  if (planted().empty()) return false;
  const std::string_view words = marked + kPlantMark.size();
  return planted() == words.substr(0, words.find(' '));
}

}  // namespace taffrail

#endif
