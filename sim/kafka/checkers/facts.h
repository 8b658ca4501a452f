// Helps checkers to state who saw what, so that `sim explain` finds the notes of a violation.
#pragma once

#include <cstdint>
#include <string>

#include "base/violation.h"

namespace taffrail::sim {

/// The witness for a broker that is numbered from 0: "n1".
std::string broker_name(uint32_t broker);

/// Subjects of a partition that the checker does not know by name. in_partition() names them.
Subject entry_at(int64_t index);
Subject record_at(int64_t offset);
/// Gives the subjects without a name that of `partition`, and makes the partition a subject.
Violation in_partition(Violation violation, const std::string& partition);

/// Adds what only the text of a violation says. The brokers that it names become subjects, and so
/// do the partitions if it has no subjects yet. Subjects without a name get that of its place. A
/// failure of liveness without a cause gets the first clause of its text, without names and
/// numbers: "broker N does not serve".
Violation completed(Violation violation);

/// Marks a missed upper bound on time, of an invariant that also has other parts. Its class is
/// `liveness`.
Violation as_late(Violation violation);

}  // namespace taffrail::sim
