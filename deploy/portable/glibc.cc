// Debian's archives of the C++ library and of Expat call these three functions, which glibc 2.34
// lacks. With them defined here, the tarball's programs run on that version (cmake/portable.cmake).
#include <dlfcn.h>
#include <link.h>
#include <sys/random.h>

#include <cerrno>
#include <cstdint>
#include <cstdlib>

namespace {

struct Search {
  uintptr_t address;
  dl_find_object* found;
};

// Returns 1, which ends the walk, if the object holds the address.
int describe_if_holder(dl_phdr_info* object, size_t, void* argument) {
  const Search& search = *static_cast<Search*>(argument);
  bool holds = false;
  void* frames = nullptr;
  for (int i = 0; i < object->dlpi_phnum; ++i) {
    const ElfW(Phdr)& segment = object->dlpi_phdr[i];
    const uintptr_t start = object->dlpi_addr + segment.p_vaddr;
    if (segment.p_type == PT_LOAD && search.address - start < segment.p_memsz) holds = true;
    if (segment.p_type == PT_GNU_EH_FRAME) frames = reinterpret_cast<void*>(start);
  }
  if (!holds) return 0;
  *search.found = {};
  search.found->dlfo_eh_frame = frames;
  return 1;
}

}  // namespace

// The unwinder of exceptions is the only caller. On x86-64 and 64-bit ARM it reads only
// dlfo_eh_frame.
int _dl_find_object(void* address, dl_find_object* found) noexcept {
  Search search{reinterpret_cast<uintptr_t>(address), found};
  return dl_iterate_phdr(describe_if_holder, &search) == 1 ? 0 : -1;
}

// Like glibc's, this function cannot report a failure, and so ends the process.
void arc4random_buf(void* into, size_t size) noexcept {
  for (size_t done = 0; done < size;) {
    const ssize_t got = getrandom(static_cast<char*>(into) + done, size - done, 0);
    if (got < 0 && errno != EINTR) std::abort();
    if (got > 0) done += static_cast<size_t>(got);
  }
}

uint32_t arc4random() noexcept {
  uint32_t number = 0;
  arc4random_buf(&number, sizeof number);
  return number;
}
