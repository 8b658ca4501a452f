// Text for commands that a user may paste into a shell.
#pragma once

#include <string>
#include <string_view>

namespace taffrail {

/// `text` as one word for a shell, without characters that a terminal would obey.
std::string shell_word(std::string_view text);

}  // namespace taffrail
