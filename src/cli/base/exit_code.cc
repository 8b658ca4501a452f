#include "cli/base/exit_code.h"

namespace taffrail::cli {

ExitCode exit_code_of(const Error& error) {
  switch (error.code) {
    case Errc::kCancelled:
      return ExitCode::kInterrupted;
    case Errc::kTimedOut:
      return ExitCode::kTimedOut;
    case Errc::kNotFound:
      return ExitCode::kNotFound;
    case Errc::kExists:
      return ExitCode::kExists;
    case Errc::kUnavailable:
    case Errc::kClosed:
      return ExitCode::kCannotConnect;
    case Errc::kRefused:
      return ExitCode::kNotAllowed;
    default:
      return ExitCode::kFailed;
  }
}

}  // namespace taffrail::cli
