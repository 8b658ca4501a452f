// The command line as people type it, against real brokers in a simulated world: what it prints,
// and how it ends.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/base/exit_code.h"
#include "client/metadata.h"
#include "runtime/host.h"
#include "sim/kafka/cluster.h"
#include "sim/world/world.h"

namespace taffrail::cli::test {

/// A process's surroundings, as a test wants them.
class TestHost final : public Host {
 public:
  std::string input;
  std::string output;
  std::string error;
  std::map<std::string, std::string> files;
  std::set<std::string> private_files;  ///< Every user can read the other files.
  std::map<std::string, std::string> set_variables;
  std::optional<Error> broken_output;            ///< Why standard output takes nothing.
  std::function<Result<>(Task&)> before_output;  ///< If set, each write there waits for it.
  std::function<void(Task&)> before_next_note;   ///< Runs once, before a write to standard error.
  std::vector<Instance> instances;
  std::vector<int64_t> terminated;  ///< Their pids.
  bool on_terminal = false;
  std::optional<ByteCount> memory_max;
  ByteCount machine_memory = 0;
  int64_t ahead_of_utc_ms = 3'600'000;

  const std::vector<std::string>& arguments() const override { return none_; }
  std::optional<std::string> environment(const std::string& name) const override;
  std::vector<std::pair<std::string, std::string>> variables(
      std::string_view prefix) const override;
  std::string executable() const override { return "/bin/taffrail"; }
  std::string current_directory() const override { return "/home"; }
  int64_t pid() const override { return 1; }
  uint32_t core_count() const override { return 2; }
  std::optional<ByteCount> memory_limit() const override { return memory_max; }
  ByteCount physical_memory() const override { return machine_memory; }
  bool tell_service_manager(std::string_view) const override { return false; }
  bool is_terminal(Stream) const override { return on_terminal; }
  uint32_t terminal_width() const override { return 80; }
  Result<size_t> read_input(Task& task, MutableBytes into, Instant deadline) override;
  Result<std::string> read_password(Task& task, std::string_view prompt) override;
  Result<> write(Task& task, Stream stream, std::string_view text) override;
  Result<std::unique_ptr<Process>> start(Task& task, const ProcessOptions& options) override;
  std::string host_name(Task&) override { return "here.example.org"; }
  std::vector<Instance> other_instances(Task&) override { return instances; }
  Result<> terminate(const Instance& instance) override;
  Result<std::vector<std::string>> list_directory(Task& task, const std::string& path) override;
  Result<> make_directories(Task& task, const std::string& path) override;
  Result<std::string> make_temporary_directory(Task& task, const std::string& prefix) override;
  Result<> remove_tree(Task& task, const std::string& path) override;
  Result<bool> path_exists(Task& task, const std::string& path) override;
  bool is_planted(Task&, const std::string&) override { return false; }
  Result<std::string> read_whole_file(Task& task, const std::string& path,
                                      ByteCount limit) override;
  Result<> write_file_atomically(Task& task, const std::string& path,
                                 std::string_view bytes) override;
  Result<> write_private_file(Task& task, const std::string& path, std::string_view bytes,
                              IfExists if_exists) override;
  Result<> make_private_directory(Task& task, const std::string& path) override;
  bool is_world_readable(Task& task, const std::string& path) override;
  /// Days are counted, not named: "1970-01-01" and on, in one zone.
  std::string format_time(WallTime time, Zone zone) const override;

 private:
  const std::vector<std::string> none_;
};

struct Said {
  ExitCode code = ExitCode::kFailed;
  std::string out;
  std::string error;
};

/// Some brokers, and a terminal on another machine.
class Terminal {
 public:
  explicit Terminal(uint64_t seed, uint32_t brokers = 1, NodeConfig config = {});
  /// For brokers whose options need the world, such as its entropy for their keys.
  Terminal(uint64_t seed, const std::function<sim::ClusterOptions(sim::World&)>& options);

  /// `taffrail WORDS...`, with `input` on its standard input. A command that does not end within
  /// `limit` is interrupted, as by Ctrl-C.
  Said type(const std::vector<std::string>& words, const std::string& input = {},
            Duration limit = 60_s);
  /// The same where it has to succeed: what it printed.
  std::string ok(const std::vector<std::string>& words, const std::string& input = {});
  /// As type(). Another client takes `step` before the command's first note or question.
  Said type_with_step(const std::vector<std::string>& words,
                      const std::function<void(Task&, client::Cluster&, Instant)>& step,
                      const std::string& input = {});

  /// If set, runs beside each command, and is cancelled when that ends.
  std::function<void(Task&, Runtime&)> meanwhile;
  TestHost host;
  sim::World world;
  sim::SimCluster cluster;
};

}  // namespace taffrail::cli::test
