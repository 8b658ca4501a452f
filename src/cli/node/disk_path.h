// Commands run with the root directory as their Disk, whose paths have neither a leading '/' nor
// "..".
#pragma once

#include <string>

namespace taffrail::cli {

std::string disk_path(const std::string& current_directory, const std::string& file);
/// All before the last '/'; empty if there is none.
inline std::string parent_of_disk_path(const std::string& path) {
  return path.contains('/') ? path.substr(0, path.rfind('/')) : "";
}

}  // namespace taffrail::cli
