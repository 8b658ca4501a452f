// An application that uses transactions, groups, compaction and deletion together. A feeder writes
// an input topic in transactions, and aborts some. The members of a group read what is committed,
// write a keyed record for each input to a compacted topic, and commit their offsets in the same
// transaction. They delete the input that they have processed. They also abort, hang and die.
#pragma once

#include <memory>

#include "sim/kafka/drawn/drawn_activity.h"

namespace taffrail::sim {

inline constexpr std::string_view kPipelineGroup = "pipeline";
inline constexpr const char* kPipelineInput = "pipeline-in";
inline constexpr const char* kPipelineOutput = "pipeline-out";

std::unique_ptr<Activity> make_pipeline(SimCluster&, Audit&, const DrawnOptions&);

/// I-T1, end to end: the committed output has no input twice and no input that was aborted, and has
/// the inputs of each key in order. If `is_drained`, it has every committed input.
Verdict check_pipeline(const Evidence& evidence, bool is_drained);

}  // namespace taffrail::sim
