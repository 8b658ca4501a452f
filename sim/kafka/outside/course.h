// What the page of a run shows to the author of its application.
#pragma once

#include <string>

#include "sim/kafka/outside/spec.h"
#include "sim/kafka/outside/story.h"

namespace taffrail::sim::outside {

/// The verdict, the damage, and over time the input that was read, the output that was acknowledged
/// and the offsets that were committed. sim/viewer/application.js describes the fields.
std::string course_as_json(const Story& story, const Outcome& outcome);

}  // namespace taffrail::sim::outside
