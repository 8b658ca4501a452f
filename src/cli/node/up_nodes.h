// The processes of the nodes that `taffrail up` runs.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/base/session.h"
#include "cli/security/cluster_files.h"
#include "client/metadata.h"
#include "settings/node_config.h"

namespace taffrail::cli {

inline constexpr const char* kUpListener = "PLAINTEXT";

/// A node as it is planned.
struct UpNode {
  NodeConfig config;
  std::string directory;
  ProcessOptions command;
  Endpoint gateway;  ///< Without a host: the node runs no gateway.
  bool has_console = false;

  bool is_secure() const { return !config.listeners.contains(kUpListener); }
  bool gateway_has_tls() const { return config.gateway.tls.value_or(is_secure()); }
  Endpoint address() const {
    return config.listeners.at(is_secure() ? kSecureListener : kUpListener).bind;
  }
  /// Each URL is empty if the node does not serve it.
  std::string registry_url() const;
  std::string console_url() const;
  std::string metrics_url() const;
  std::string log() const { return directory + "/taffrail.log"; }
  std::string file() const { return directory + "/node.toml"; }
  /// Whether it was decommissioned. Such a node would refuse to start.
  Result<bool> has_left(Task& task, Host& host) const;
};

enum class UpAction : uint8_t { kShow, kKill, kStop, kStart, kRestart, kPause, kResume };

class UpNodes {
 public:
  /// `session` and `nodes` outlive it. `login` has no addresses.
  UpNodes(Session& session, const std::vector<UpNode>& nodes, client::ClusterOptions login);

  /// Does not wait for the nodes. Errors: as Host::start.
  Result<> start_all(Task& task, bool is_new_cluster);
  /// Returns when all nodes have ended.
  void stop_all(Task& task);
  /// Applies `action` to the nodes `ids`, after earlier calls have returned. A node that is in the
  /// wanted state stays so. A start waits until the running nodes and their gateways serve, if they
  /// are a majority. Errors: kNotFound or kInvalid, and then no node is changed; kIo if a node
  /// fails to start; kTimedOut, kCancelled.
  Result<> act(Task& task, UpAction action, const std::vector<int32_t>& ids, Instant deadline);
  /// Reports the nodes that have exited by themselves since the last call, and returns whether
  /// there were any.
  Result<bool> notice_ends(Task& task);

  size_t alive() const;
  bool has_majority() const;
  /// Whether every node has exited by itself.
  bool all_exited() const;
  bool has_failed() const { return has_failed_; }

  /// The addresses of each node.
  Table addresses() const;
  /// The id, pid, address, directory and state of each node, and in JSON its other addresses.
  Table states(Format format) const;

 private:
  enum class State : uint8_t { kRunning, kPaused, kToldToEnd, kExited };
  struct Child {
    const UpNode* node = nullptr;
    std::unique_ptr<Process> process = nullptr;
    State state = State::kExited;
    int32_t id() const { return node->config.id.value; }
    bool is_alive() const { return process && !process->poll(); }
    bool runs() const { return state == State::kRunning && is_alive(); }
    void tell_to_end(Signal signal);
  };

  Result<std::vector<Child*>> choose(UpAction action, const std::vector<int32_t>& ids);
  Result<> start_again(Task& task, const std::vector<Child*>& chosen, Instant deadline);
  bool serves(Task& task, const UpNode& node, Instant deadline);
  Result<> note_end(Task& task, const UpNode& node, ProcessExit exit);

  Session& session_;
  const client::ClusterOptions login_;
  std::vector<Child> children_;  ///< Its size is fixed, so pointers into it outlast a wait.
  Mutex acting_;                 ///< Held across an action, which may replace a Process.
  bool has_failed_ = false;
};

}  // namespace taffrail::cli
