#include "api/access/logins.h"

#include "security/credentials.h"

namespace taffrail {

const security::TokenKeys& Logins::token_keys(
    const std::shared_ptr<const security::Credentials>& credentials) {
  if (credentials->oauth_keys.empty()) return fetched;
  // The loader refuses a set that cannot be read. Without keys, every token is refused.
  if (credentials != source_of_file_keys_) {
    file_keys_ =
        security::TokenKeys::parse(credentials->oauth_keys).value_or(security::TokenKeys());
    source_of_file_keys_ = credentials;
  }
  return file_keys_;
}

Result<std::string> Logins::name_of_subject(const std::string& rules, std::string_view subject) {
  if (!principal_rules_.contains(rules))
    principal_rules_.emplace(rules, TRY(security::PrincipalRules::parse(rules)));
  return principal_rules_.at(rules).apply(subject);
}

}  // namespace taffrail
