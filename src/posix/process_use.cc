#include "posix/process_use.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <string_view>

#include "base/text/numbers.h"
#include "posix/fd.h"

namespace taffrail::posix {

ByteCount resident_bytes() {
  // "12040 3311 ...": pages of address space, and those of them that are there.
  char text[128];
  const Fd file(open("/proc/self/statm", O_RDONLY | O_CLOEXEC));
  const ssize_t size = file.valid() ? read(file.get(), text, sizeof text) : -1;
  if (size <= 0) return 0;
  const std::string_view line(text, static_cast<size_t>(size));
  const size_t second = line.find(' ') + 1;
  const ByteCount pages = leading_number<ByteCount>(line.substr(second)).value_or(0);
  return pages * static_cast<ByteCount>(sysconf(_SC_PAGESIZE));
}

Duration processor_time() {
  rusage use{};
  getrusage(RUSAGE_SELF, &use);
  const auto ns = [](const timeval& time) {
    return time.tv_sec * int64_t{1'000'000'000} + time.tv_usec * int64_t{1'000};
  };
  return {ns(use.ru_utime) + ns(use.ru_stime)};
}

void be_killed_first_without_memory() {
  const Fd file(open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC));
  if (file.valid()) (void)!write(file.get(), "1000", 4);
}

}  // namespace taffrail::posix
