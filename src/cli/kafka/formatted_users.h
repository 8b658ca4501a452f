// The users of `kafka-storage format --add-scram`. They wait in meta.properties as salted keys,
// with which nobody can log in, until the node stores them in its cluster. No error quotes a value.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "runtime/entropy.h"
#include "security/users.h"

namespace taffrail::cli {

/// Adds "MECHANISM=[name=NAME,password=TEXT]", which may also have iterations, salt, and
/// saltedpassword in place of the password. Errors: kInvalid.
Result<> add_scram_argument(Entropy& entropy, std::string_view argument, security::Users& users);

/// A value for a properties file that needs no escapes.
std::string encode_formatted_users(const security::Users& users);
/// Errors: kInvalid.
Result<security::Users> decode_formatted_users(std::string_view text);

}  // namespace taffrail::cli
