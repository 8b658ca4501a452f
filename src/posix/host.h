// The process that we are, as a command sees it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "posix/posix_runtime.h"
#include "runtime/host.h"

namespace taffrail::posix {

/// One per shard, because a fiber waits on its own loop; input belongs to one of them at a time.
class PosixHost final : public Host {
 public:
  /// `runtime` outlives this.
  PosixHost(PosixRuntime& runtime, std::vector<std::string> arguments);
  ~PosixHost() override;

  const std::vector<std::string>& arguments() const override { return arguments_; }
  std::optional<std::string> environment(const std::string& name) const override;
  std::vector<std::pair<std::string, std::string>> variables(
      std::string_view prefix) const override;
  std::string executable() const override;
  std::string current_directory() const override;
  int64_t pid() const override;
  uint32_t core_count() const override;
  std::optional<ByteCount> memory_limit() const override;
  ByteCount physical_memory() const override;
  bool tell_service_manager(std::string_view state) const override;
  bool is_terminal(Stream stream) const override;
  uint32_t terminal_width() const override;
  Result<size_t> read_input(Task& task, MutableBytes into, Instant deadline) override;
  Result<std::string> read_password(Task& task, std::string_view prompt) override;
  Result<> write(Task& task, Stream stream, std::string_view text) override;
  Result<std::unique_ptr<Process>> start(Task& task, const ProcessOptions& options) override;
  std::string host_name(Task& task) override;
  std::vector<Instance> other_instances(Task& task) override;
  Result<> terminate(const Instance& instance) override;
  Result<std::vector<std::string>> list_directory(Task& task, const std::string& path) override;
  Result<> make_directories(Task& task, const std::string& path) override;
  Result<std::string> make_temporary_directory(Task& task, const std::string& prefix) override;
  Result<> remove_tree(Task& task, const std::string& path) override;
  Result<bool> path_exists(Task& task, const std::string& path) override;
  bool is_planted(Task& task, const std::string& path) override;
  Result<std::string> read_whole_file(Task& task, const std::string& path,
                                      ByteCount limit) override;
  Result<> write_file_atomically(Task& task, const std::string& path,
                                 std::string_view bytes) override;
  Result<> write_private_file(Task& task, const std::string& path, std::string_view bytes,
                              IfExists if_exists) override;
  Result<> make_private_directory(Task& task, const std::string& path) override;
  bool is_world_readable(Task& task, const std::string& path) override;
  std::string format_time(WallTime time, Zone zone) const override;

 private:
  class Standard;  // A standard stream and its waiters.
  Standard& stream(Stream which);

  PosixRuntime& runtime_;
  const std::vector<std::string> arguments_;
  std::vector<std::unique_ptr<Standard>> streams_;
};

}  // namespace taffrail::posix
