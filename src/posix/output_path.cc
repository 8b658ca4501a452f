#include "posix/output_path.h"

#include <fmt/core.h>

#include <filesystem>

#include "posix/errors.h"

namespace taffrail::posix {

Result<std::string> resolve_output_path(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path given(path);
  fs::path real;
  if (fs::exists(fs::symlink_status(given, error))) {
    if (!fs::is_regular_file(fs::status(given, error)))
      return fail(Errc::kInvalid,
                  fmt::format("{} exists, and is neither a regular file nor a link to one", path));
    real = fs::canonical(given, error);
  } else {
    real = fs::canonical(given.has_parent_path() ? given.parent_path() : fs::path("."), error) /
           given.filename();
  }
  if (error) return file_failure(error.value(), "write", path);
  return real.string();
}

Result<> withdraw_output(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  if (!fs::is_regular_file(path, error)) return {};
  if (fs::is_symlink(path, error))
    fs::resize_file(path, 0, error);
  else
    fs::remove(path, error);
  if (error) return file_failure(error.value(), "remove", path);
  return {};
}

}  // namespace taffrail::posix
