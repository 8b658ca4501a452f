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
  struct stat info{};
  const bool exists = fstatat(directory, name.c_str(), &info, 0) == 0;
  if (!exists) (void)fstat(directory, &info);
  const std::string path = exists ? root + "/" + name : root;
  const std::string user = name_of_user(geteuid());
  if (info.st_uid == geteuid())
    return fmt::format("{} is not writable for its owner {}. Run `chmod -R u+rwX {}`", path, user,
                       root);
  return fmt::format("{} belongs to user {}, and this process runs as {}. Run `chown -R {} {}`",
                     path, name_of_user(info.st_uid), user, user, root);
}

}  // namespace taffrail::posix
