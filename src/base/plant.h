// Planted bugs: known mistakes that a test build can make on purpose, to measure whether the
// checkers and the simulator notice (tests/plants/README.md). A release holds
// neither the switch nor the names.
#pragma once

#include <string_view>

#ifdef TAFFRAIL_PLANTS

namespace taffrail {

/// Switches on one bug ("R01") or several ("R01,S04"), and switches off all others; empty: none.
/// For the whole process: a test selects before it starts, and never while another thread runs.
void select_plant(std::string_view ids);
/// The ids as select_plant() got them; empty if there are none.
std::string_view selected_plant();
/// What every plant's name begins with in the binary that holds it: by that a test finds out
/// whether one does (tests/plants/binary_test.cc).
inline constexpr std::string_view kPlantMark = "planted bug ";
bool is_planted(const char* marked);

}  // namespace taffrail

/// True if this bug is selected: `if (PLANT("R01")) return;`. A blank and a description may follow
/// the id. Taffrail's own bugs stand in tests/plants/bugs, not in its source.
#define PLANT(id) (::taffrail::is_planted("planted bug " id))

#else

#define PLANT(id) false

#endif
