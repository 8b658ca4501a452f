#include "posix/entropy.h"

#include <sys/random.h>

#include <cerrno>
#include <mutex>

#include "base/check.h"
#include "posix/errors.h"

namespace taffrail::posix {
namespace {

class KernelEntropy final : public Entropy {
 public:
  void fill(MutableBytes into) override {
    while (!into.empty()) {
      const ssize_t got = getrandom(into.data(), into.size(), 0);
      if (got < 0 && errno == EINTR) continue;
      CHECK(got > 0, "the kernel's random numbers: " + errno_text(errno));
      into = into.subspan(static_cast<size_t>(got));
    }
  }
  std::shared_ptr<void> library(MakeLibrary make) override {
    std::call_once(made_, [&] { library_ = make(*this); });
    return library_;
  }

 private:
  std::once_flag made_;
  std::shared_ptr<void> library_;
};

}  // namespace

Entropy& kernel_entropy() {
  // Never destroyed: OpenSSL's own exit handler may run first.
  static Entropy* const source = new KernelEntropy;
  return *source;
}

}  // namespace taffrail::posix
