// Commands and metadata records in words, for notes (runtime/note.h).
#pragma once

#include <string_view>
#include <vector>

#include "controller/commands.h"
#include "runtime/note.h"

namespace taffrail {

/// "CreateTopics".
std::string_view command_name(const ControllerCommand& command);

/// Appends the records to the note's text, and adds their subjects. `image` is the metadata before
/// the records, and supplies the names of topics.
void describe_records(Note& note, const ClusterImage& image,
                      const std::vector<MetadataRecord>& records);

}  // namespace taffrail
