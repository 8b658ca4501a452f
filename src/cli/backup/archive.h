// The file of `taffrail backup`: a tar archive whose last member has the checksum of all before it.
// docs/internals/formats.md, "Backups".
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cli/base/session.h"
#include "node/startup/lineage.h"
#include "settings/node_config.h"

namespace taffrail::cli {

// The names of members, or how they begin.
inline constexpr std::string_view kOwnerMember = "owner";
inline constexpr std::string_view kProtectedMember = "protected";
inline constexpr std::string_view kDamagedMember = "damaged";
inline constexpr std::string_view kNodeFileMember = "node/";
inline constexpr std::string_view kBesideMember = "beside/";
inline constexpr std::string_view kElsewhereMember = "elsewhere/";
inline std::string data_member(size_t directory) {
  return "data-" + std::to_string(directory + 1) + "/";
}

/// Whether a name at the top of a data directory is the node's data. The directory may also hold
/// other things, such as the backup itself.
bool is_node_data(std::string_view name);
/// Whether a listener has TLS or SASL.
bool has_protected_listener(const NodeConfig& config);
/// Errors: kInvalid if a restore would delete the archive `file` along with the node's data.
Result<> check_outside_data(const std::string& file, const NodeConfig& config);
/// The data directory at a path of the operating system.
DataDirectory directory_at(Session& session, const std::string& path);
/// Keeps the node from starting. Errors: kBusy if it runs.
Result<std::unique_ptr<DirectoryLock>> lock_stopped_node(Task& task,
                                                         const DataDirectory& directory);

class ArchiveWriter {
 public:
  /// `file` is empty, and outlives the writer.
  explicit ArchiveWriter(File& file) : file_(file) {}
  /// The name of a directory ends with '/'. Errors: kInvalid if tar cannot hold the name.
  Result<> add(Task& task, const std::string& name, std::string_view contents);
  Result<> add(Task& task, const std::string& name, File& contents);
  /// Makes the archive complete and durable, and returns its size.
  Result<ByteCount> finish(Task& task);

 private:
  Result<> begin(Task& task, const std::string& name, uint64_t size);
  Result<> append(Task& task, ByteView bytes);
  Result<> pad(Task& task);

  File& file_;
  uint64_t size_ = 0;
  uint32_t checksum_ = 0;
};

class Archive {
 public:
  struct Member {
    std::string name;  ///< Relative, and without "..".
    uint64_t position = 0;
    uint64_t size = 0;
  };

  /// Reads and verifies the whole file. Errors: kCorrupt; kUnsupported; kIo.
  static Result<Archive> open(Task& task, std::unique_ptr<File> file);

  /// A directory comes before its contents.
  const std::vector<Member>& members() const { return members_; }
  /// Errors: kNotFound; kTooLarge for more than 16 MiB.
  Result<std::string> read(Task& task, std::string_view name) const;
  /// Fills and syncs the empty file `to`. With `sparse`, runs of zeros take no space.
  Result<> extract(Task& task, const Member& member, File& to, bool sparse) const;

 private:
  std::unique_ptr<File> file_;
  std::vector<Member> members_;
};

}  // namespace taffrail::cli
