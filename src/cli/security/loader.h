// Loads the Credentials of a node from its files, and loads them again when the files change.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cli/security/sources.h"
#include "runtime/runtime.h"
#include "security/credentials.h"

namespace taffrail::cli {

/// Files are compared by their contents, because times say little about mounted or linked files.
class CredentialLoader {
 public:
  /// All three outlive it.
  CredentialLoader(Runtime& runtime, Host& host, const CredentialSources& sources)
      : runtime_(runtime), host_(host), sources_(sources) {}

  /// The first set. Errors: kInvalid, with the setting and never a secret; kCancelled.
  Result<security::CredentialsPtr> load(Task& task);
  /// Looks at the files every 5 s until it is cancelled, and passes each new set to `use`. If the
  /// files cannot be used, that is the last good set with `trouble`. Call load() first.
  void watch(Task& task, const std::function<void(security::CredentialsPtr)>& use);
  /// A warning for each file with a secret that every user of the machine can read.
  std::vector<std::string> find_exposed_files(Task& task) const;

 private:
  using Contents = std::map<std::string, std::string>;  ///< By path.
  /// By name and password.
  using Hashed = std::map<std::pair<std::string, std::string>, security::UserKeys>;

  Result<Contents> read_files(Task& task) const;
  Result<> load_from(Task& task, Contents contents);
  Result<security::Users> hash_users(Task& task, const Passwords& passwords, Hashed& hashed) const;

  Runtime& runtime_;
  Host& host_;
  const CredentialSources& sources_;
  Contents contents_;  ///< From which `good_` was loaded.
  security::CredentialsPtr good_;
  Hashed hashed_;  ///< The users of `good_`, so that only changed users are hashed again.
  /// The listeners whose certificate in `good_` is not valid for their address.
  std::set<std::string> with_wrong_host_;
  std::map<std::string, std::string> chains_;  ///< The certificates of `good_`, by listener.
};

/// Reads lines "NAME=PASSWORD". Empty lines and lines that begin with '#' are skipped, and so are
/// blanks around a name or a password. Errors: kInvalid, with the number of the line.
Result<Passwords> parse_users_file(std::string_view text);

}  // namespace taffrail::cli
