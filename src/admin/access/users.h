// The steps with which the command line and the console change stored users. The returned checks
// refer to `cluster`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/access/every_broker.h"

namespace taffrail::admin {

inline constexpr ByteCount kPasswordMax = 4_KiB;

/// "billing" and "User:billing" both give "billing".
std::string bare_user_name(const std::string& typed);
/// Errors: kInvalid.
Result<> check_new_user_name(const std::string& name);
/// Errors: kInvalid, with a message that does not contain the password.
Result<> check_new_password(const std::string& password);

struct NewPassword {
  std::string user;
  std::string password;
  bool is_new_user = false;
};

/// Stores a hash for each SCRAM mechanism. The hashes are computed off the calling thread. After an
/// error, `may_be_partial` reports whether one of the mechanisms may have the new password.
Result<> store_password(Task& task, client::Cluster& cluster, const NewPassword& change,
                        Instant deadline, bool& may_be_partial);
/// A broker accepts the password. The check logs in as the user if the client's own listener takes
/// passwords. Otherwise it can only see a new user, and there is no check for an existing user.
std::optional<AwaitedChange> password_is_accepted(client::Cluster& cluster, NewPassword change);

/// Returns whether the user existed.
Result<bool> remove_user(Task& task, client::Cluster& cluster, const std::string& name,
                         Instant deadline);
AwaitedChange user_is_removed(client::Cluster& cluster, std::string name);
/// Ends the user's sessions and tokens. Returns the check that a broker has done so.
Result<AwaitedChange> end_logins(Task& task, client::Cluster& cluster, const std::string& name,
                                 Instant deadline);
/// Whether the client itself logs in as this user.
bool is_own_user(const client::Cluster& cluster, const std::string& name);
/// Lines about the rules that outlive a user, and the tokens that an older controller leaves.
/// Failures are ignored, since the cluster may use neither.
std::vector<std::string> notes_on_removal(Task& task, client::Cluster& cluster,
                                          const std::string& name);

}  // namespace taffrail::admin
