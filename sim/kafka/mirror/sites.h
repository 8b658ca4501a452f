// The two clusters of a run with mirrors, and the files by which each knows the other.
#pragma once

#include "sim/kafka/mirror/judge.h"
#include "sim/kafka/sites/two_sites.h"

namespace taffrail::sim::mirrors {

using Client = SiteClient;

// A source's file has the name of a site, and may have these endings.
/// The site offers the requests of an old Kafka.
inline constexpr const char* kAsKafka = ".kafka";
inline constexpr const char* kAsApp = ".app";  ///< The login is kAppUser.

class Sites final : public TwoSites {
 public:
  /// All three outlive it.
  Sites(World& in, const Scenario& written, const RunSettings& set);

  client::ClusterOptions login(Site site, std::string_view user);
  /// Only the clients reach the broker on `host` for that time. Call it outside fibers.
  void seclude(Site site, const std::string& host, Duration time);

  Judge judge;
  bool is_misdirected = false;  ///< Each source's file names the cluster that reads it.
  bool is_demoted = false;      ///< Each file has the login kFileUser, which lacks rights.

 private:
  void configure(NodeConfig& config) const;
  Result<client::ClusterOptions> read_source(Site reader, std::string_view name);
};

}  // namespace taffrail::sim::mirrors
