// The notices and sections of the relay between racks.
#include <cstddef>
#include <cstdint>

#include "tier/support/relay_body.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  taffrail::test::read_relayed({data, size});
  return 0;
}
