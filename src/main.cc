// taffrail: picks a world and runs a subcommand in it.
#include <cstdlib>
#include <exception>
#include <new>
#include <string>
#include <vector>

#include "base/check.h"
#include "cli/app.h"
#include "cli/run.h"
#include "posix/small_blocks.h"

// Sanitizers have to see every allocation.
#ifndef TAFFRAIL_SANITIZED
void* operator new(size_t size) {
  void* block = taffrail::posix::take_block(size);
  if (block == nullptr) throw std::bad_alloc();
  return block;
}
[[gnu::noinline]] void operator delete(void* block) noexcept { std::free(block); }
void operator delete(void* block, size_t size) noexcept {
  taffrail::posix::give_back_block(block, size);
}
#endif

int main(int argc, char** argv) {
  // Third parties may throw; nothing here catches on purpose, so a stray one is a bug with a
  // message.
  try {
    return taffrail::cli::run_main(
        taffrail::cli::words_of_program(std::vector<std::string>(argv, argv + argc)));
  } catch (const std::exception& e) {
    taffrail::check_failed(__FILE__, __LINE__, "no exception leaves the program", e.what());
  }
}
