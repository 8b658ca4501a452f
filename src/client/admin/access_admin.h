// Admin calls about access rules and stored users. Calls behave as those of Admin do
// (client/admin/admin.h), and have its errors. A call that names a broker asks that broker once,
// and reports what it has applied so far.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "security/acl.h"
#include "security/users.h"

namespace taffrail::client {

/// By user: the iterations of each of the user's passwords.
using StoredUsers = std::map<std::string, std::map<security::ScramHash, int32_t>>;

struct PasswordChange {
  security::ScramHash hash = security::ScramHash::kSha256;
  std::optional<std::string> password = {};  ///< Nothing: the password is deleted.
  int32_t iterations = security::kIterationsMin;
};

class AccessAdmin {
 public:
  /// `cluster` outlives it.
  explicit AccessAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// The selected rules, sorted. Errors: kUnsupported if the broker does not use rules.
  Result<std::vector<security::Rule>> rules(Task& task, const security::RuleFilter& filter,
                                            Instant deadline, std::optional<BrokerId> broker = {});
  /// It is no error if a rule exists. After an error, some of the rules may have been added.
  /// Errors: as rules(); kInvalid with the broker's reason.
  Result<> add_rules(Task& task, const std::vector<security::Rule>& rules, Instant deadline);
  /// Returns the removed rules, sorted. Errors: as add_rules().
  Result<std::vector<security::Rule>> remove_rules(Task& task,
                                                   const std::vector<security::RuleFilter>& filters,
                                                   Instant deadline);

  /// The stored user `name`, if it exists; without a name, all stored users.
  Result<StoredUsers> users(Task& task, const std::optional<std::string>& name, Instant deadline,
                            std::optional<BrokerId> broker = {});
  /// Sends salted hashes, and never a password. As in Kafka, a broker refuses more than one change.
  /// Errors: kNotFound if a deleted password does not exist; kInvalid with the reason.
  Result<> change_passwords(Task& task, const std::string& user,
                            const std::vector<PasswordChange>& changes, Instant deadline);

  /// Ends the user's sessions and tokens, and returns the time of that logout. Errors: kUnsupported
  /// if a broker is too old; kInvalid with the reason.
  Result<WallTime> log_out(Task& task, const std::string& user, Instant deadline);
  /// The time of the user's last logout, or zero.
  Result<WallTime> last_logout(Task& task, const std::string& user, Instant deadline,
                               BrokerId broker);

  /// The client's own rights on a resource, which need not exist. Brokers report them only for
  /// topics, groups and the cluster, and only with Describe; otherwise the result is empty.
  Result<security::Operations> own_rights(Task& task, security::ResourceType type,
                                          const std::string& name, Instant deadline);
  /// Brokers leave out of their lists whatever a client may not describe, so a conclusion about the
  /// whole cluster needs Describe on the cluster and on the topic "*". This call checks both
  /// rights. It cannot detect a rule that denies single topics. Errors: kRefused.
  Result<> check_that_all_is_visible(Task& task, Instant deadline);

 private:
  Cluster& cluster_;
};

}  // namespace taffrail::client
