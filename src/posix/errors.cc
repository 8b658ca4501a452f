#include "posix/errors.h"

#include <fmt/core.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

namespace taffrail::posix {
namespace {

std::string name_of_user(uid_t id) {
  passwd entry{};
  passwd* found = nullptr;
  char texts[4096];
  (void)getpwuid_r(id, &entry, texts, sizeof texts, &found);
  return found != nullptr ? found->pw_name : std::to_string(id);
}

}  // namespace

std::string errno_text(int error) { return std::generic_category().message(error); }

std::unexpected<Error> file_failure(int error, std::string_view operation, std::string_view path) {
  Errc code = Errc::kIo;
  if (error == ENOENT) code = Errc::kNotFound;
  if (error == EEXIST) code = Errc::kExists;
  if (error == ENOSPC || error == EDQUOT) code = Errc::kNoSpace;
  if (error == EMFILE || error == ENFILE) code = Errc::kUnavailable;
  return fail(code,
              fmt::format("{} {}: {}", operation, path.empty() ? "." : path, errno_text(error)));
}

std::string explain_denied_write(int directory, const std::string& name) {
  std::error_code unknown;
  std::string root =
      std::filesystem::read_symlink(fmt::format("/proc/self/fd/{}", directory), unknown).string();
  if (unknown) root = "DIRECTORY";
  // A file that is missing could not be created, so the directory above it is at fault.
  std::filesystem::path denied = name;
  struct stat info{};
  while (!denied.empty() && fstatat(directory, denied.c_str(), &info, 0) != 0)
    denied = denied.parent_path();
  if (denied.empty()) (void)fstat(directory, &info);
  const std::string path = denied.empty() ? root : (root / denied).string();
  const std::string user = name_of_user(geteuid());
  const bool is_own = info.st_uid == geteuid();
  const std::string why = is_own ? fmt::format("{} is not writable for its owner {}", path, user)
                                 : fmt::format("{} belongs to user {}, and this process runs as {}",
                                               path, name_of_user(info.st_uid), user);
  // A command without a data directory has the whole file system in its place.
  if (root == "/") return why;
  return fmt::format("{}. Run `{} {}`", why, is_own ? "chmod -R u+rwX" : "chown -R " + user, root);
}

}  // namespace taffrail::posix
