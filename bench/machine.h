// What measurements ask of the machine: clocks, processes, what they cost, and what the kernel did
// for them. Outside of the seam, and of no use to a broker. Whatever fails ends the program: half a
// measurement is none.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace taffrail::bench {

[[noreturn]] void die(const std::string& what);

/// Seconds, of a clock that only goes forward.
double now();
void sleep_until(double at);
/// Sleeps until `at`, and returns for how many seconds the machine did not let this thread run.
/// Delays under 2 ms do not count.
double count_pauses(double at);

/// CPU seconds of this process, and of the children that it has waited for.
double own_cpu();

/// What the machine counted since it started.
struct Counters {
  double busy = 0;     ///< CPU seconds of everything but idle, waiting and stolen time.
  double kernel = 0;   ///< The kernel's own threads: journal, writeback, flushes.
  double stolen = 0;   ///< What the hypervisor gave to others.
  double flushes = 0;  ///< Cache flushes of all disks; no figure for disks that do not count them.
};
Counters read_counters();

/// This process and the brokers on cores of their own, where there are at least two; else nothing.
void pin_self();
/// While it exists, this thread and the threads that it starts may run on any core.
struct Unpinned {
  Unpinned();
  ~Unpinned() { pin_self(); }
  Unpinned(const Unpinned&) = delete;
  Unpinned& operator=(const Unpinned&) = delete;
};

double page_cache_bytes();
/// Drops the pages of a file that are already on the disk.
void drop_from_page_cache(const std::string& path);

/// Touched memory that is freed piece by piece while brokers write files. If the host reclaims what
/// a virtual machine frees, the first touch of a page costs ten times its copy, seconds per GB.
/// Without this we would measure page cache growth, not the brokers.
class Hoard {
 public:
  explicit Hoard(double bytes);
  ~Hoard();
  Hoard(const Hoard&) = delete;
  Hoard& operator=(const Hoard&) = delete;
  /// Frees so much more of it.
  void give(double bytes);

 private:
  uint8_t* at_ = nullptr;
  size_t size_ = 0;
  size_t given_ = 0;
  double owed_ = 0;
};

/// While it exists, a Hoard is freed as fast as the page cache grows, whichever program writes.
class WarmPages {
 public:
  explicit WarmPages(double bytes);

 private:
  Hoard hoard_;
  std::jthread thread_;
};

/// CPU seconds of a process so far, all threads, to the nanosecond.
double cpu_of(pid_t pid);
/// The part of that which the compiler threads of a JVM have taken.
double compiling_of(pid_t pid);
/// Its resident bytes, now and at most.
double rss_of(pid_t pid);
double rss_peak_of(pid_t pid);
/// The bytes that it has written to files so far, synced or not.
double written_by(pid_t pid);
/// The process of this machine that listens at a TCP port.
pid_t listener_at(uint16_t port);

/// A child that does not outlive this program.
class Child {
 public:
  Child(std::vector<std::string> arguments, const std::string& log, bool pinned);
  ~Child();
  Child(Child&& o) noexcept;
  Child& operator=(Child&&) = delete;

  pid_t pid() const { return pid_; }
  bool running() const { return pid_ > 0; }
  /// The exit status if it has ended, or 128 plus the signal. Does not wait.
  std::optional<int> poll();
  void kill();
  /// Asks it to stop, and waits.
  void stop();

 private:
  void reap(int signal);
  pid_t pid_ = -1;
};

/// A directory that goes with the program, Ctrl-C included. `under` empty: the system's.
std::string make_scratch(const std::string& under);
void remove_tree(const std::string& path);
/// A port that nobody used a moment ago.
uint16_t free_port();
/// Files below `directory` whose name ends like this, and their sizes together.
std::vector<std::string> files_below(const std::string& directory, const std::string& ending);
double size_of(const std::vector<std::string>& files);

/// What the figures depend on and the program does not choose: "2 x AMD EPYC, Linux 6.1, ext4".
std::string machine_in_words(const std::string& directory);

}  // namespace taffrail::bench
