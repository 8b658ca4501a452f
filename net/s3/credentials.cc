#include "net/s3/credentials.h"

#include <algorithm>

#include "base/text/strings.h"
#include "base/text/times.h"
#include "crypto/tls_context.h"
#include "json/json.h"
#include "net/s3/xml.h"

namespace taffrail::s3 {
namespace {

constexpr Duration kSourceTime = 5_s;
constexpr Duration kRenewalPause = 10_s;

Result<Keys> parse_key_file(std::string_view text) {
  Keys keys;
  size_t number = 0;
  bool has_profile = false;
  for (std::string_view line : split_at(text, "\n")) {
    ++number;
    line = trimmed(line);
    if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
    if (line.starts_with('[') && !std::exchange(has_profile, true)) continue;
    const size_t equals = line.find('=');
    const std::string name = lower_case(trimmed(line.substr(0, equals)));
    std::string* field = nullptr;
    if (name == "aws_access_key_id") field = &keys.id;
    if (name == "aws_secret_access_key") field = &keys.secret;
    if (name == "aws_session_token") field = &keys.token;
    if (field == nullptr || equals == line.npos || !field->empty())
      return fail(Errc::kRefused,
                  fmt::format("line {} is invalid; the file may set aws_access_key_id, "
                              "aws_secret_access_key and aws_session_token, for one profile",
                              number));
    *field = trimmed(line.substr(equals + 1));
  }
  return keys;
}

}  // namespace

Result<std::string> Credentials::read(Task& task, const std::string& path) {
  Result<std::string> text = options_.read_file(task, path);
  if (!text) return fail(Errc::kRefused, text.error());
  return text;
}

Result<std::unique_ptr<http::Client>> Credentials::client_for(Task& task, const http::Url& server) {
  const Mutex::Lock lock = TRY(trusting_.lock(task));
  if (server.https && tls_ == nullptr) {
    const std::string pem = TRY(read(task, options_.trusted_file));
    Entropy& entropy = runtime_.entropy();
    Result<crypto::TlsContextPtr> made;
    runtime_.compute(task, [&] { made = crypto::make_client_context(entropy, {{}, pem}); });
    if (!made) return fail(Errc::kRefused, "trusted_file: " + made.error().message);
    tls_ = *made;
  }
  return std::make_unique<http::Client>(runtime_, server, http::ClientOptions{tls_, 64_KiB});
}

Error Credentials::on_failure(const Error& error) {
  if (error.cause == Cause::kUnknownAuthority) tls_ = nullptr;
  const bool lasts = error.cause == Cause::kUnknownAuthority ||
                     error.cause == Cause::kBadCertificate || error.code == Errc::kInvalid;
  const bool is_late = error.code == Errc::kTimedOut;
  return error.retold(lasts ? Errc::kRefused : Errc::kUnavailable,
                      is_late ? "the server does not respond in time" : error.text());
}

Result<std::string> Credentials::call(Task& task, const http::Request& request, Instant deadline) {
  const http::Url url = TRY(http::Url::parse(options_.credentials_url));
  const std::unique_ptr<http::Client> client = TRY(client_for(task, url));
  Result<http::Response> response = client->send(task, request, deadline);
  if (!response) return std::unexpected(on_failure(response.error()));
  const int status = response->status;
  if (status == 200) return std::move(response->body);
  // The rest of the body may repeat the token.
  const Element error = parse_xml(response->body, "ErrorResponse").value_or(Element());
  return fail(status >= 500 || status == 429 ? Errc::kUnavailable : Errc::kRefused,
              std::string(trimmed(fmt::format("the server responds with status {} {}", status,
                                              escaped(error.text_at("Error/Code"), 40)))));
}

Result<Credentials::Issued> Credentials::assume_role(Task& task, Instant deadline) {
  const std::string token = TRY(read(task, options_.credentials_file));
  http::Request request{"POST", ""};
  request.headers = {{"content-type", "application/x-www-form-urlencoded"}};
  request.body = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=taffrail&RoleArn={}"
      "&WebIdentityToken={}",
      http::percent_encoded(options_.role), http::percent_encoded(trimmed(token)));
  const std::string body = TRY(call(task, request, deadline));
  const Element root = parse_xml(body, "AssumeRoleWithWebIdentityResponse").value_or(Element());
  const auto field = [&](const std::string& name) {
    return root.text_at("AssumeRoleWithWebIdentityResult/Credentials/" + name);
  };
  return Issued{{field("AccessKeyId"), field("SecretAccessKey"), field("SessionToken")},
                field("Expiration")};
}

Result<Credentials::Issued> Credentials::ask_platform(Task& task, Instant deadline) {
  http::Request request{"GET", ""};
  if (options_.credentials == "instance") {
    http::Request session{"PUT", "/latest/api/token"};
    session.headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "60"}};
    const std::string token = TRY(call(task, session, deadline));
    request.headers = {{"x-aws-ec2-metadata-token", token}};
    request.path = "/latest/meta-data/iam/security-credentials/";
    const std::string role = TRY(call(task, request, deadline));
    request.path += trimmed(role);
  } else if (!options_.credentials_file.empty()) {
    const std::string token = TRY(read(task, options_.credentials_file));
    request.authorization = trimmed(token);
  }
  const std::string body = TRY(call(task, request, deadline));
  const json::Value root = json::parse(body).value_or(json::Value());
  const auto field = [&](std::string_view name) {
    const json::Value* value = root.find(name);
    return value != nullptr && value->string() != nullptr ? *value->string() : std::string();
  };
  return Issued{{field("AccessKeyId"), field("SecretAccessKey"), field("Token")},
                field("Expiration")};
}

Result<> Credentials::renew(Task& task, WallTime now, Instant deadline) {
  Issued issued;
  if (options_.credentials == "file") {
    const std::string text = TRY(read(task, options_.credentials_file));
    issued.keys = TRY(parse_key_file(text));
  } else {
    issued = TRY(options_.credentials == "web-identity" ? assume_role(task, deadline)
                                                        : ask_platform(task, deadline));
  }
  if (issued.keys.id.empty() || issued.keys.secret.empty())
    return fail(Errc::kRefused, "the access key id or the secret access key is missing");
  const std::optional<WallTime> end = parse_rfc3339(issued.expiration);
  keys_ = std::move(issued.keys);
  renewed_at_ = runtime_.now();
  // A source may give out the same keys beyond their end.
  const Duration least = std::exchange(keys_end_, end) == end || !end ? 1_min : 1_s;
  renew_at_ = renewed_at_ + std::max(Duration::from_ms(end.value_or(now).ms - now.ms) / 2, least);
  return {};
}

Result<Keys> Credentials::keys(Task& task, WallTime now, Instant deadline) {
  const Instant began = runtime_.now();
  if (keys_ && (began < renew_at_ || renewing_.is_held())) return *keys_;
  const Result<Mutex::Lock> lock = renewing_.lock(task, deadline);
  if (!lock) return fail(Errc::kUnavailable, "the source of credentials does not respond in time");
  if (keys_ && began < renew_at_) return *keys_;
  Duration time = std::min(deadline, runtime_.now() + kSourceTime) - runtime_.now();
  if (keys_) time = time / 2;  // The request still needs time with the old keys.
  const Result<> renewed = renew(task, now, runtime_.now() + time);
  if (renewed) return *keys_;
  const std::string& url = options_.credentials_url;
  // The path of a container's address is a secret.
  const auto failed = fail(
      renewed.error(), "no credentials from " + (url.empty() ? options_.credentials_file
                                                             : http::Url::parse(url)->at.text()));
  if (!keys_ || task.cancelled()) return failed;
  runtime_.log().warn("s3", "the old keys stay in use: {}", failed.error().message);
  renew_at_ = runtime_.now() + kRenewalPause;
  return *keys_;
}

void Credentials::on_rejected_keys() {
  // Requests that keep failing must not flood a service.
  if (options_.credentials == "file" || runtime_.now() - renewed_at_ >= 1_s) keys_.reset();
}

}  // namespace taffrail::s3
