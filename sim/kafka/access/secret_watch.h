// I-A4: no password, secret or token appears in a broker's log messages or on its disks, and
// neither they nor records appear on a wire that TLS protects.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/kafka/access/keyring.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class SecretWatch final : public Activity {
 public:
  /// Takes World::on_log and SimNet::on_segment.
  SecretWatch(SimCluster& cluster, const SecurityOptions& options);
  ~SecretWatch() override;

  /// Adds a secret that does not begin with kSecretMark.
  void watch_for(std::string secret) { secrets_.push_back(std::move(secret)); }
  /// Reports that the machine writes `what` in `where`.
  void blame(NodeId machine, std::string_view what, std::string_view where, Subject subject);

  std::optional<Violation> look() override { return wrong_; }
  /// Searches the disks.
  std::vector<Violation> judge() override;

 private:
  bool has_secret_in(std::string_view text) const;
  void see_segment(uint32_t from, uint32_t to, std::string_view bytes);
  void search_disk(NodeId machine, SimDisk& disk);

  SimCluster& cluster_;
  const SecurityOptions options_;
  std::vector<std::string> secrets_;
  std::optional<Violation> wrong_;
};

}  // namespace taffrail::sim
