#include "security/scram_exchange.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>

#include "base/base64.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "security/sasl_messages.h"
#include "security/scram.h"

namespace taffrail::security {
namespace {

constexpr size_t kScramMessageBytesMax = 8 << 10;

std::unexpected<Error> malformed_scram() {
  return fail(Errc::kRefused, "a SCRAM message is malformed");
}

/// The fields of a message, with the leading ones stripped of their names, which are the letters of
/// `names`. Extensions may follow.
Result<std::vector<std::string_view>> scram_fields(std::string_view message,
                                                   std::string_view names) {
  if (message.size() > kScramMessageBytesMax || message.contains('\0')) return malformed_scram();
  std::vector<std::string_view> fields = split_at(message, ",");
  if (fields.size() < names.size()) return malformed_scram();
  for (size_t i = 0; i < fields.size(); ++i) {
    // An extension named m must be understood, and none is defined.
    if (!fields[i].contains('=') || fields[i].starts_with("m=")) return malformed_scram();
    if (i >= names.size()) continue;
    if (fields[i].size() < 3 || fields[i][0] != names[i] || fields[i][1] != '=')
      return malformed_scram();
    fields[i].remove_prefix(2);
  }
  return fields;
}

bool is_nonce(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7F; });
}

// Kafka reads the value as Java's Boolean.parseBoolean() does.
bool is_token_extension(std::string_view field) {
  constexpr std::string_view kName = "tokenauth=";
  return field.starts_with(kName) && equal_ignoring_case(field.substr(kName.size()), "true");
}

/// Both have the same size.
std::string exclusive_or(std::string a, std::string_view b) {
  for (size_t i = 0; i < a.size(); ++i) a[i] = static_cast<char>(a[i] ^ b[i]);
  return a;
}

/// Returns the server's signature of `transcript` if the client's proof is right.
Result<std::string> verify_proof(ScramHash hash, const ScramSecret& secret,
                                 std::string_view transcript, std::string_view proof) {
  const crypto::Hash method = digest_of(hash);
  const auto derive = [&](std::string_view password) {
    return make_scram_keys(hash, password, secret.keys.salt, kIterationsMin);
  };
  const ScramKeys keys = secret.password ? derive(*secret.password) : secret.keys;
  const std::string client_key =
      exclusive_or(crypto::hmac(method, keys.stored_key, transcript), proof);
  if (crypto::same_secret(crypto::digest(method, client_key), keys.stored_key) && secret.identity)
    return crypto::hmac(method, keys.server_key, transcript);
  if (secret.fails_slowly && !secret.password) derive("unknown");
  if (!secret.identity) return std::unexpected(secret.identity.error());
  return fail(Errc::kRefused, "the password is wrong");
}

}  // namespace

Result<std::string> ScramServer::answer_first(const Directory& directory,
                                              std::string_view message) {
  std::string_view bare = message;
  if (message.size() > kScramMessageBytesMax) return malformed_scram();
  acts_for_ = TRY(take_gs2_header(bare));
  header_ = message.substr(0, message.size() - bare.size());
  const std::vector<std::string_view> fields = TRY(scram_fields(bare, "nr"));
  name_ = TRY(unescape_sasl_name(fields[0]));
  if (!is_nonce(fields[1])) return malformed_scram();
  client_nonce_ = fields[1];
  is_token_ = std::ranges::any_of(std::span(fields).subspan(2), is_token_extension);
  const ScramKeys keys = find_scram_secret(directory, hash_, name_, is_token_).keys;
  salt_ = keys.salt;
  const std::string answer =
      fmt::format("r={}{},s={},i={}", client_nonce_, nonce_, to_base64(salt_), keys.iterations);
  first_messages_ = fmt::format("{},{}", bare, answer);
  return answer;
}

Result<Check> ScramServer::check_final(const Directory& directory, std::string_view message) {
  const std::vector<std::string_view> fields = TRY(scram_fields(message, "cr"));
  if (fields.size() < 3 || !fields.back().starts_with("p=")) return malformed_scram();
  const std::optional<std::string> proof = from_base64(fields.back().substr(2));
  if (!proof || proof->size() != crypto::digest_size(digest_of(hash_))) return malformed_scram();
  if (from_base64(fields[0]) != header_)
    return fail(Errc::kRefused, "the final SCRAM message does not repeat the GS2 header");
  // librdkafka before 2.6.1 puts its own nonce in front once more.
  const std::string both = client_nonce_ + nonce_;
  if (fields[1] != both && fields[1] != client_nonce_ + both)
    return fail(Errc::kRefused, "the final SCRAM message has the wrong nonce");

  // The second lookup makes a password that was changed in the meantime fail.
  ScramSecret secret = find_scram_secret(directory, hash_, name_, is_token_);
  if (secret.password) secret.keys.salt = salt_;
  std::string transcript =
      fmt::format("{},{}", first_messages_, message.substr(0, message.rfind(',')));
  return Check([this, secret = std::move(secret), transcript = std::move(transcript),
                proof = *proof]() -> Result<Identity> {
    const std::string signature = TRY(verify_proof(hash_, secret, transcript, proof));
    if (!acts_for_.empty() && acts_for_ != name_)
      return fail(Errc::kRefused, "the client asks to act for another user");
    final_ = "v=" + to_base64(signature);
    return *secret.identity;
  });
}

ScramClient::ScramClient(ScramHash hash, std::string_view user, std::string nonce, bool is_token)
    : hash_(hash),
      nonce_(std::move(nonce)),
      first_(fmt::format("n={},r={}{}", escape_sasl_name(user), nonce_,
                         is_token ? ",tokenauth=true" : "")) {}

Result<ScramClient::Challenge> ScramClient::read_challenge(std::string_view message) {
  const std::vector<std::string_view> fields = TRY(scram_fields(message, "rsi"));
  if (!fields[0].starts_with(nonce_) || fields[0] == nonce_ || !is_nonce(fields[0]))
    return fail(Errc::kRefused, "the broker's nonce does not extend the client's nonce");
  const std::optional<std::string> salt = from_base64(fields[1]);
  const int32_t iterations = parse_number<int32_t>(fields[2]).value_or(0);
  if (!salt || iterations < 1) return malformed_scram();
  // Too few would make the password easy to guess, and too many would stall the client.
  if (iterations < kIterationsMin || iterations > kIterationsMax)
    return fail(Errc::kRefused,
                fmt::format("the broker asks for {} iterations, and {} to {} are accepted",
                            iterations, kIterationsMin, kIterationsMax));
  nonce_ = fields[0];
  challenge_ = message;
  return Challenge{*salt, iterations};
}

std::string ScramClient::final_message(std::string_view salted) {
  const crypto::Hash method = digest_of(hash_);
  const std::string unsigned_part = fmt::format("c={},r={}", to_base64("n,,"), nonce_);
  const std::string transcript = fmt::format("{},{},{}", first_, challenge_, unsigned_part);
  const ScramKeys keys = keys_of_salted_password(hash_, salted, "", kIterationsMin);
  server_signature_ = crypto::hmac(method, keys.server_key, transcript);
  const std::string proof = exclusive_or(crypto::hmac(method, salted, "Client Key"),
                                         crypto::hmac(method, keys.stored_key, transcript));
  return fmt::format("{},p={}", unsigned_part, to_base64(proof));
}

Result<> ScramClient::verify_server(std::string_view message) const {
  const auto fields = scram_fields(message, "v");
  const std::optional<std::string> signature = fields ? from_base64(fields->front()) : std::nullopt;
  if (!signature || !crypto::same_secret(*signature, server_signature_))
    return fail(Errc::kRefused, "the broker did not prove that it knows the user's keys");
  return {};
}

}  // namespace taffrail::security
