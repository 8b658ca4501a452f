// Finds the files that the start scripts of Kafka's container images would read.
//
// Versions before 0.5 ignored them. To apply them at an upgrade could delete records or lock
// clients out, so they apply only to a new node, and to a data directory that is marked as
// following them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/kafka/image_table.h"
#include "cli/kafka/volumes.h"

namespace taffrail::cli {

/// "use" applies the files to a node of an earlier version too, and "ignore" to no node.
inline constexpr const char* kMountedFilesVariable = "TAFFRAIL_MOUNTED_FILES";
/// The name of the mark in a data directory.
inline constexpr const char* kFollowsFilesMark = "follows_mounted_files";

struct ImageFiles {
  std::string properties;        ///< The path of a server.properties; empty if there is none.
  bool hides_variables = false;  ///< Otherwise the variables override that file.
  std::string jaas;              ///< The path of a JAAS file that replaces the file of KAFKA_OPTS.
  std::string bitnami_directory{kBitnamiMounted};
  /// The value of each variable NAME of Bitnami's image for which NAME_FILE is set.
  std::map<std::string, std::string> variables;
  std::vector<std::string> paths;  ///< Every file that an image would use.
  std::vector<std::string> notes;
  std::vector<std::string> objections;
};

/// A file that is mounted but cannot be read counts as present.
ImageFiles find_image_files(Task& task, Host& host, const Volumes& volumes,
                            bool variables_name_broker);

/// Where the file is that a property names as `path`. The images copy a mounted directory into
/// Kafka's own.
std::string mounted_path_of(Task& task, Host& host, const ImageFiles& files,
                            const std::string& path);

}  // namespace taffrail::cli
