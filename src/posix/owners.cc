#include "posix/owners.h"

#include <fmt/core.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <vector>

#include "posix/errors.h"

namespace taffrail::posix {

std::string owner_of(const std::string& path) {
  struct stat status = {};
  if (::stat(path.c_str(), &status) != 0 || status.st_uid == 0) return {};
  passwd entry = {};
  passwd* user = nullptr;
  std::vector<char> texts(16'384);
  (void)getpwuid_r(status.st_uid, &entry, texts.data(), texts.size(), &user);
  return user != nullptr ? user->pw_name : fmt::format("{}:{}", status.st_uid, status.st_gid);
}

Result<> give_to(const std::string& path, const std::string& owner) {
  if (owner.empty() || geteuid() != 0) return {};
  passwd entry = {};
  passwd* user = nullptr;
  std::vector<char> texts(16'384);
  (void)getpwnam_r(owner.c_str(), &entry, texts.data(), texts.size(), &user);
  if (user == nullptr && std::sscanf(owner.c_str(), "%u:%u", &entry.pw_uid, &entry.pw_gid) != 2)
    return fail(Errc::kInvalid,
                fmt::format("{} must belong to the user {}: create that user first", path, owner));
  if (::lchown(path.c_str(), entry.pw_uid, entry.pw_gid) == 0) return {};
  return file_failure(errno, "change the owner of", path);
}

}  // namespace taffrail::posix
