// Goal: crc32c() is right on this processor, with and without its instructions. Method: compare it
// with a bitwise CRC at every alignment, for sizes around each change of the loop. This program
// uses no library, so that tests/arm/run can compile it for ARM.
#include <sys/auxv.h>

#include <cstdio>
#include <cstdlib>
#include <vector>

#include "base/crc32c.h"

// The linker sends the calls of getauxval() here. The emulated processor has the instructions, and
// the variable WITHOUT_CRC hides them.
extern "C" unsigned long __real_getauxval(unsigned long type);
extern "C" unsigned long __wrap_getauxval(unsigned long type) {
  return type == AT_HWCAP && std::getenv("WITHOUT_CRC") != nullptr ? 0 : __real_getauxval(type);
}

int main() {
  using namespace taffrail;
  std::vector<uint8_t> bytes(10'000);
  uint32_t state = 1;
  for (uint8_t& byte : bytes) byte = static_cast<uint8_t>((state = state * 1664525 + 12345) >> 24);
  int wrong = crc32c(as_bytes("123456789")) != 0xe3069283 ? 1 : 0;
  for (size_t start = 0; start < 8; ++start) {
    uint32_t bitwise = ~0u;
    for (size_t size = 0; start + size < bytes.size(); ++size) {
      const ByteView all = ByteView(bytes).subspan(start, size);
      if ((size + 16) % 1024 <= 32 &&
          (crc32c(all) != ~bitwise ||
           crc32c(all.subspan(size / 3), crc32c(all.first(size / 3))) != ~bitwise)) {
        std::printf("wrong for %zu bytes at %zu\n", size, start);
        ++wrong;
      }
      bitwise ^= bytes[start + size];
      for (int bit = 0; bit < 8; ++bit) bitwise = (bitwise >> 1) ^ ((bitwise & 1) * 0x82f63b78);
    }
  }
  return wrong == 0 ? 0 : 1;
}
