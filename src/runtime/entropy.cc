#include "runtime/entropy.h"

namespace taffrail {

std::string Entropy::bytes(size_t count) {
  std::string out(count, '\0');
  fill({reinterpret_cast<uint8_t*>(out.data()), count});
  return out;
}

void SeededEntropy::fill(MutableBytes into) {
  for (uint8_t& byte : into) byte = static_cast<uint8_t>(random_.next());
}

std::shared_ptr<void> SeededEntropy::library(MakeLibrary make) {
  if (library_ == nullptr) library_ = make(*this);
  return library_;
}

}  // namespace taffrail
