#include "security/sasl_messages.h"

#include <algorithm>

#include "base/text/strings.h"

namespace taffrail::security {
namespace {

std::unexpected<Error> malformed_part(std::string_view what) {
  return fail(Errc::kRefused, std::string(what) + " is malformed");
}

Result<std::string> token_of_auth_field(std::string_view value) {
  constexpr std::string_view kScheme = "bearer ";
  if (!equal_ignoring_case(value.substr(0, kScheme.size()), kScheme))
    return fail(Errc::kRefused, "the OAUTHBEARER message has no bearer token");
  const size_t begin = value.find_first_not_of(' ', kScheme.size());
  if (begin == std::string_view::npos) return malformed_part("the OAUTHBEARER message");
  return std::string(value.substr(begin));
}

}  // namespace

std::string escape_sasl_name(std::string_view name) {
  std::string text;
  for (const char& c : name) text += c == ',' ? "=2C" : c == '=' ? "=3D" : std::string_view(&c, 1);
  return text;
}

Result<std::string> unescape_sasl_name(std::string_view text) {
  if (text.empty() || text.contains('\0')) return malformed_part("a name");
  std::string name;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '=') {
      name += text[i];
      continue;
    }
    const std::string_view code = text.substr(i, 3);
    if (code != "=2C" && code != "=3D") return malformed_part("a name");
    name += code == "=2C" ? ',' : '=';
    i += 2;
  }
  return name;
}

Result<std::string> take_gs2_header(std::string_view& message) {
  if (message.starts_with("p=")) return fail(Errc::kRefused, "channel binding is not supported");
  const size_t end = message.find(',', 2);
  if ((!message.starts_with("n,") && !message.starts_with("y,")) || end == std::string_view::npos)
    return malformed_part("the GS2 header");
  const std::string_view field = message.substr(2, end - 2);
  message.remove_prefix(end + 1);
  if (field.empty()) return std::string();
  if (!field.starts_with("a=")) return malformed_part("the GS2 header");
  return unescape_sasl_name(field.substr(2));
}

std::string plain_message(std::string_view user, std::string_view password) {
  return std::string(1, '\0').append(user).append(1, '\0').append(password);
}

Result<PlainMessage> parse_plain_message(std::string_view message) {
  if (std::ranges::count(message, '\0') != 2) return malformed_part("the PLAIN message");
  const std::vector<std::string_view> fields = split_at(message, {"\0", 1});
  if (fields[1].empty() || fields[2].empty())
    return fail(Errc::kRefused, "the user name or the password is empty");
  return PlainMessage{std::string(fields[0]), std::string(fields[1]), std::string(fields[2])};
}

std::string bearer_message(std::string_view token) {
  return std::string("n,,\1auth=Bearer ").append(token).append("\1\1");
}

Result<BearerMessage> parse_bearer_message(std::string_view message) {
  BearerMessage parsed{TRY(take_gs2_header(message)), ""};
  if (message.size() < 3 || !message.starts_with('\1') || !message.ends_with("\1\1"))
    return malformed_part("the OAUTHBEARER message");
  for (const std::string_view field : split_at(message.substr(1, message.size() - 3), "\1")) {
    const std::string_view key = field.substr(0, field.find('='));
    if (key.empty() || key == field || !std::ranges::all_of(key, is_letter))
      return malformed_part("the OAUTHBEARER message");
    if (key != "auth") continue;
    if (!parsed.token.empty()) return malformed_part("the OAUTHBEARER message");
    parsed.token = TRY(token_of_auth_field(field.substr(5)));
  }
  if (parsed.token.empty())
    return fail(Errc::kRefused, "the OAUTHBEARER message has no bearer token");
  return parsed;
}

}  // namespace taffrail::security
