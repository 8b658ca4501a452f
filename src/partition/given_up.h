// The kinds of losses that a replica announces.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/subject.h"

namespace taffrail {

class Runtime;

/// The value "part" of the note partition.give_up. The note's subjects name the entries, offsets
/// and producer.
enum class GivenUp : uint8_t {
  kRecords,
  kUnconfirmed,           ///< Records that may never have been committed take these offsets.
  kAbortedTransaction,    ///< The transaction that was open at this offset.
  kUndecidedTransaction,  ///< The same, if it ends with the producer's next marker.
  kState,                 ///< The state that these entries had led to.
  kOther,
};

/// Makes that note.
void note_given_up(Runtime& runtime, const PartitionKey& key, std::string_view loss, GivenUp part,
                   std::vector<Subject> about);

}  // namespace taffrail
