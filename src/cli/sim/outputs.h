// Checks of the files that a command is going to write, made before its long work begins.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "cli/base/session.h"

namespace taffrail::cli {

/// An option that names an output file, such as --html.
struct OutputFile {
  std::string_view option;
  std::string path;  ///< Empty if the option was not given.

  /// Refuses anything but a regular file or a new name in an existing directory.
  /// Errors: kInvalid, kNotFound, kIo.
  Result<> check_path() const;
  /// As check_path(), and refuses a file with content unless `may_replace` accepts that content.
  /// `kind` describes such content: "a scenario".
  Result<> check_content(Task& task, Session& session, std::string_view kind,
                         const std::function<bool(std::string_view)>& may_replace) const;
  /// Refuses the path if `other` names the same file. `what` describes that file: "the scenario".
  Result<> check_differs_from(const std::string& other, std::string_view what) const;
};

}  // namespace taffrail::cli
