// The man page, made from the help of every command, so that it cannot fall behind it.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/base/exit_code.h"

namespace taffrail::cli {

struct ExitMeaning {
  ExitCode code;
  std::string_view meaning;
};
/// The exit statuses that commands give, ascending, in words.
std::span<const ExitMeaning> exit_meanings();

/// taffrail(1) for man, in troff. `help` is help_of_everything().
std::string man_page(std::string_view help);

}  // namespace taffrail::cli
