// A recorded run as one HTML file that needs no network (the manual's "The page of a run").
#pragma once

#include <span>
#include <string>

#include "sim/explore/explain.h"

namespace taffrail::sim {

struct PageHead {
  std::string title;
  std::string summary;
  std::string scenario;  ///< The text of its file.
  Instant from{};        ///< Routine notes before this moment are left out.
  /// The JSON of an application's course (application.js), with texts by json_string(); or empty.
  std::string application = {};
};

/// All text of the run stays text in the page, whatever bytes it holds.
std::string page_of_run(const PageHead& head, const Recording& recording,
                        std::span<const ExplanationLine> explanation);

}  // namespace taffrail::sim
