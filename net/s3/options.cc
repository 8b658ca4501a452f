#include "net/s3/options.h"

#include <algorithm>

#include "base/printable.h"
#include "base/text/strings.h"

namespace taffrail::s3 {
namespace {

Result<> check_credential_options(const Options& options) {
  const std::string& source = options.credentials;
  const auto check = [&](const char* name, const std::string& value, bool is_needed) -> Result<> {
    if (value.empty() != is_needed) return {};
    return fail(Errc::kInvalid, fmt::format("{} {} with credentials = \"{}\"", name,
                                            is_needed ? "is required" : "has no effect", source));
  };
  if (source != "container")
    TRY(check("credentials_file", options.credentials_file, source != "instance"));
  TRY(check("credentials_url", options.credentials_url, source != "file"));
  TRY(check("role", options.role, source == "web-identity"));
  if (const auto url = http::Url::parse(options.credentials_url); !url && source != "file")
    return fail(url.error(), "credentials_url");
  return {};
}

}  // namespace

bool is_plain_key(std::string_view key) {
  return std::ranges::none_of(split_at(key, "/"), [](std::string_view part) {
    return part.empty() || part == "." || part == "..";
  });
}

Result<Location> locate(const Options& options) {
  std::string path = options.url.starts_with("s3://") ? options.url.substr(5) : "";
  if (path.ends_with('/')) path.pop_back();
  const std::string bucket = path.substr(0, path.find('/'));
  if (!is_plain_key(path) || !is_alphanumeric(bucket, ".-_") || printable(path) != path)
    return fail(Errc::kInvalid, "url must have the form s3://BUCKET or s3://BUCKET/PREFIX");
  Result<http::Url> server = http::Url::parse(options.endpoint);
  if (!server || server->target != "/")
    return fail(Errc::kInvalid,
                "endpoint must have the form https://HOST[:PORT] or http://HOST[:PORT]");
  if (options.region.empty() || !is_alphanumeric(options.region, ".-_"))
    return fail(Errc::kInvalid, "region must name the bucket's region, such as us-east-1");
  std::string& host = server->at.host;
  if (!options.path_style && (host.contains(':') || std::ranges::none_of(host, is_letter)))
    return fail(Errc::kInvalid, "path_style must be true if the endpoint is an IP address");
  if (!options.path_style) host.insert(0, bucket + ".");
  TRY(check_credential_options(options));
  if (!options.encryption_key.empty() && !options.encryption.starts_with("aws:kms"))
    return fail(Errc::kInvalid, "encryption_key has no effect without encryption = \"aws:kms\"");
  if (!options.encryption_key.empty() && !is_alphanumeric(options.encryption_key, ":/_.-"))
    return fail(Errc::kInvalid, "encryption_key must be the id, the alias or the ARN of a key");
  if (!options.trusted_file.empty() && !server->https &&
      !lower_case(options.credentials_url).starts_with("https:"))
    return fail(Errc::kInvalid, "trusted_file has no effect without an https address");
  return Location{*server, options.path_style ? "/" + bucket : "",
                  (path + "/").substr(bucket.size() + 1)};
}

}  // namespace taffrail::s3
