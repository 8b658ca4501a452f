// Makes the client.properties of another user from the one with which a command was started.
#pragma once

#include <string>

#include "cli/base/session.h"
#include "client/metadata.h"

namespace taffrail::cli {

/// The text has the addresses, the protocol and the trusted authorities of `options`, and the login
/// of `user`. It names no other file, and has no key or password of the present user. `user` and
/// `password` are UTF-8 without line breaks. Errors: kInvalid if the command does not use SASL, or
/// if its trust store cannot be read.
Result<std::string> login_file_text(Task& task, Session& session,
                                    const client::ClusterOptions& options, const std::string& user,
                                    const std::string& password);

}  // namespace taffrail::cli
