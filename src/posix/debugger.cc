#include "posix/debugger.h"

#include <csignal>
#include <fstream>
#include <string>

namespace taffrail::posix {

bool is_debugged() {
  std::ifstream status("/proc/self/status");
  for (std::string word; status >> word;)
    if (word == "TracerPid:") return status >> word && word != "0";
  return false;
}

void stop_in_debugger() { (void)std::raise(SIGTRAP); }

}  // namespace taffrail::posix
