// Text from elsewhere, made safe for a terminal.
#pragma once

#include <string>
#include <string_view>

namespace taffrail {

/// `text` with what a terminal would obey (control characters, escapes) as \xNN. Bytes of a topic
/// may be anything.
std::string printable(std::string_view text);

}  // namespace taffrail
