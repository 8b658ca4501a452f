// Where a bucket is, and how to get its credentials. No address is built in.
#pragma once

#include <functional>
#include <string>

#include "net/http/client.h"

namespace taffrail::s3 {

struct Options {
  std::string url = {};  ///< "s3://BUCKET/PREFIX".
  std::string endpoint = {};
  std::string region = {};
  bool path_style = false;
  std::string credentials = "file";  ///< Or "web-identity", "container" or "instance".
  std::string credentials_file = {};
  std::string credentials_url = {};
  std::string role = {};
  std::string trusted_file = {};
  std::string encryption = {};  ///< The server-side encryption that each PUT asks for, if any.
  std::string encryption_key = {};
  /// An empty path stands for the system's certificate authorities.
  std::function<Result<std::string>(Task&, const std::string& path)> read_file = nullptr;
  std::function<WallTime()> now = nullptr;  ///< Null: the runtime's clock.
};

struct Location {
  http::Url server;
  std::string root;    ///< "/BUCKET", or empty if the host names the bucket.
  std::string prefix;  ///< Empty, or with a slash at its end.
};

/// Checks all options. Errors: kInvalid, with a message that begins with the option's name.
Result<Location> locate(const Options& options);

/// False if a part between slashes is empty, "." or "..", which servers may resolve.
bool is_plain_key(std::string_view key);

}  // namespace taffrail::s3
