#include "cli/node/disk_path.h"

#include <algorithm>
#include <vector>

#include "base/text/strings.h"

namespace taffrail::cli {

std::string disk_path(const std::string& current_directory, const std::string& file) {
  const std::string whole = file.starts_with('/') ? file : current_directory + "/" + file;
  std::vector<std::string> parts;
  size_t at = 0;
  while (at < whole.size()) {
    const size_t end = std::min(whole.find('/', at), whole.size());
    const std::string part = whole.substr(at, end - at);
    at = end + 1;
    if (part.empty() || part == ".") continue;
    if (part != "..")
      parts.push_back(part);
    else if (!parts.empty())
      parts.pop_back();
  }
  return joined(parts, "/");
}

}  // namespace taffrail::cli
