// taffrail local: tells a running `taffrail up` to kill, stop, start or pause its nodes.
//
// `up` listens on a loopback port, and writes "PORT KEY" to the file up.control in the cluster's
// directory, which only its owner can read. A connection carries one request and one response, each
// ended by a zero byte:
//
//   KEY ACTION table|json SECONDS [NODE]...
//   STATUS ' ' TEXT-FOR-STANDARD-OUTPUT '\f' TEXT-FOR-STANDARD-ERROR
#pragma once

#include <memory>
#include <string>

#include "cli/node/up_nodes.h"
#include "cli/subcommand.h"

namespace taffrail::cli {

inline constexpr const char* kUpDirectory = "./taffrail-data";

class UpControl {
 public:
  /// `session` and `nodes` outlive it.
  UpControl(Session& session, UpNodes& nodes, const std::string& directory);

  /// Errors: as Net::listen and Host::write_private_file.
  Result<> start(Task& task);
  /// Whether another `up` has taken the directory over, as it can while all nodes are stopped.
  bool has_successor(Task& task) const;
  /// Cancels the requests in progress, and removes the file.
  void stop(Task& task);

 private:
  void accept_all(Task& task);
  Result<> respond(Task& task, Connection& connection);
  Result<std::string> carry_out(Task& task, const std::vector<std::string_view>& words);

  Session& session_;
  UpNodes& nodes_;
  const std::string file_;
  std::string key_;
  std::unique_ptr<Listener> listener_;
  size_t connections_ = 0;
  Scope scope_;
};

void add_local(Subcommand root);

}  // namespace taffrail::cli
