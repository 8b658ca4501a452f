#include "gateway/console/pages.h"

#include <cstring>

#include "base/base64.h"
#include "crypto/digest.h"

/// cmake/console.cmake writes the definition, and describes the layout.
extern "C" const char taffrail_console_files[];

namespace taffrail::gateway::console {
namespace {

constexpr std::string_view kPagesPath = "/console/";
constexpr std::string_view kStaticFilesPath = "/console/static/";

std::optional<std::string_view> embedded_file(std::string_view wanted) {
  for (const char* at = taffrail_console_files; *at != '\0';) {
    const std::string_view name = at;
    uint32_t size = 0;
    std::memcpy(&size, at + name.size() + 1, sizeof size);
    at += name.size() + 1 + sizeof size;
    if (name == wanted) return std::string_view(at, size);
    at += size;
  }
  return std::nullopt;
}

const char* type_of_embedded_file(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8";
}

}  // namespace

bool asks_for_page(const http::Request& request) {
  if (request.path != "/")
    return request.path == "/console" || request.path.starts_with(kPagesPath);
  // Accept does not decide, because Java's default prefers HTML. Over plain HTTP, browsers send
  // Sec-Fetch-Mode only to loopback.
  return request.method == "GET" && (request.header("sec-fetch-mode") == "navigate" ||
                                     request.header("upgrade-insecure-requests"));
}

http::Response serve_page(const http::Request& request) {
  if (request.method != "GET" && request.method != "HEAD")
    return {.status = 405,
            .body = "The methods of this path are GET, HEAD.\n",
            .headers = {{"Allow", "GET, HEAD"}}};
  if (!request.path.starts_with(kPagesPath))
    return {.status = 302,
            .headers = {{"Location", std::string(kPagesPath)}, {"Cache-Control", "no-store"}}};
  const std::string name = request.path.starts_with(kStaticFilesPath)
                               ? "pages/" + request.path.substr(kStaticFilesPath.size())
                               : "pages/index.html";
  const std::optional<std::string_view> content = embedded_file(name);
  if (!content) return {.status = 404, .body = "The console has no such file.\n"};
  const std::string_view policy = embedded_file("policy.txt").value();
  const std::string tag =
      '"' + to_base64(crypto::digest(crypto::Hash::kSha256, *content).substr(0, 12)) + '"';
  const bool is_cached = request.header("if-none-match").value_or("").contains(tag);
  return {.status = is_cached ? 304 : 200,
          .body = std::string(is_cached ? "" : *content),
          .type = type_of_embedded_file(name),
          .headers = {{"ETag", tag},
                      {"Cache-Control", "no-cache"},
                      {"Content-Security-Policy", std::string(policy.substr(0, policy.find('\n')))},
                      {"Cross-Origin-Opener-Policy", "same-origin"},
                      {"Cross-Origin-Resource-Policy", "same-origin"},
                      {"Referrer-Policy", "same-origin"}}};
}

}  // namespace taffrail::gateway::console
