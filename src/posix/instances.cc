#include "posix/instances.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "base/text/numbers.h"

namespace taffrail::posix {

std::vector<Instance> find_instances(const std::string& program) {
  namespace fs = std::filesystem;
  std::vector<Instance> found;
  std::error_code failed;
  for (fs::directory_iterator it("/proc", failed), end; !failed && it != end;
       it.increment(failed)) {
    Instance one;
    const std::string name = it->path().filename().string();
    if (!read_number_into(name, one.pid)) continue;
    std::error_code hidden;
    const std::string runs = fs::read_symlink(it->path() / "exe", hidden).string();
    if (hidden || (runs != program && runs != program + " (deleted)")) continue;
    one.directory = fs::read_symlink(it->path() / "cwd", hidden).string();
    std::ifstream words(it->path() / "cmdline");
    for (std::string word; std::getline(words, word, '\0');) one.arguments.push_back(word);
    if (!one.arguments.empty()) found.push_back(std::move(one));
  }
  std::ranges::sort(found, {}, &Instance::pid);
  return found;
}

}  // namespace taffrail::posix
