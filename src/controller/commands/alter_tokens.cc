// Delegation tokens (KIP-48). The asking broker supplies the time, and finds a token by its HMAC.
#include <fmt/core.h>

#include <algorithm>

#include "controller/command_table.h"

namespace taffrail {

using protocol::ErrorCode;
using security::DelegationToken;

namespace {

// With kTokenTextMax, one decision stays far below the limit of an entry.
constexpr size_t kTokensRemovedMax = 1000;

size_t token_text_bytes(const DelegationToken& token) {
  size_t bytes = token.id.size() + token.owner.size() + token.requester.size();
  for (const std::string& renewer : token.renewers) bytes += renewer.size() + 4;
  for (const std::string& name : token.file_users) bytes += name.size() + 4;
  return bytes;
}

bool is_valid_token(const DelegationToken& token) {
  return !token.id.empty() && token.owner.contains(':') && token.requester.contains(':') &&
         token.expires <= token.expires_at_latest;
}

Decision refused_token(Refusal refusal) {
  Decision out;
  refuse(out.reply.items.emplace_back(), std::move(refusal));
  return out;
}

Decision decide_remove_expired_tokens(const ClusterImage& image,
                                      const RemoveExpiredTokensCommand& command,
                                      const DecisionContext&) {
  if (auto refusal = refuse_below_level_3(image)) return refused_token(*std::move(refusal));
  Decision out;
  out.reply.items.emplace_back();
  for (const auto& [id, token] : image.accounts().tokens)
    if (token.expires < command.now && out.records.size() < kTokensRemovedMax)
      out.records.push_back(RemoveToken{id});
  return out;
}

bool has_session_ended(const security::Accounts& accounts, const CreateTokenCommand& command) {
  if (!command.session) return false;
  const auto& [incarnation, logout] = *command.session;
  const std::string& principal = command.token.requester;
  const std::string name = principal.substr(principal.find(':') + 1);
  return accounts.logout_of(principal) != logout ||
         (incarnation && accounts.incarnation_of(name) != incarnation);
}

Decision decide_create_token(const ClusterImage& image, const CreateTokenCommand& command,
                             const DecisionContext& context) {
  if (auto refusal = refuse_below_level_3(image)) return refused_token(*std::move(refusal));
  const DelegationToken& token = command.token;
  const auto& tokens = image.accounts().tokens;
  if (const auto it = tokens.find(token.id); it != tokens.end()) {
    // The answer to the first attempt was lost.
    if (it->second == token) return {{}, {.items = {ItemReply{}}}};
    return refused_token({ErrorCode::kDuplicateResource, "A token with this id exists."});
  }
  if (!is_valid_token(token) || token_text_bytes(token) > kTokenTextMax)
    return refused_token(
        {ErrorCode::kInvalidRequest,
         fmt::format("The token is invalid, or its principals exceed {} bytes.", kTokenTextMax)});
  if (has_session_ended(image.accounts(), command))
    return refused_token(
        {ErrorCode::kDelegationTokenRequestNotAllowed, "The requester's login has ended."});
  size_t live = 0;
  size_t live_bytes = 0;
  size_t of_requester = 0;
  for (const auto& [id, other] : tokens) {
    if (other.expires < token.issued) continue;
    ++live;
    live_bytes += token_text_bytes(other);
    if (other.requester == token.requester) ++of_requester;
  }
  if (live >= kTokensMax || live_bytes >= kTokensTextMax || of_requester >= kTokensOfRequesterMax)
    return refused_token({ErrorCode::kPolicyViolation,
                          fmt::format("A cluster holds at most {} tokens, and {} of one requester.",
                                      kTokensMax, kTokensOfRequesterMax)});
  Decision out = decide_remove_expired_tokens(image, {token.issued}, context);
  out.records.push_back(SetToken{token});
  return out;
}

Decision decide_change_token(const ClusterImage& image, const ChangeTokenCommand& command,
                             const DecisionContext&) {
  if (auto refusal = refuse_below_level_3(image)) return refused_token(*std::move(refusal));
  const auto it = image.accounts().tokens.find(command.id);
  if (it == image.accounts().tokens.end())
    return refused_token({ErrorCode::kDelegationTokenNotFound, "The token does not exist."});
  DelegationToken token = it->second;
  if (command.principal != token.owner &&
      std::ranges::find(token.renewers, command.principal) == token.renewers.end())
    return refused_token({ErrorCode::kDelegationTokenOwnerMismatch,
                          "Only its owner and its renewers may change a token."});
  if (command.expires && token.expires < command.now)
    return refused_token({ErrorCode::kDelegationTokenExpired, "The token has expired."});
  Decision out;
  out.reply.items.emplace_back();
  if (!command.expires) {
    out.records.push_back(RemoveToken{token.id});
    return out;
  }
  token.expires = std::min(*command.expires, token.expires_at_latest);
  out.records.push_back(SetToken{std::move(token)});
  return out;
}

}  // namespace

void remove_tokens_of(const ClusterImage& image, const std::set<std::string>& principals,
                      Decision& out) {
  if (principals.empty()) return;
  for (const auto& [id, token] : image.accounts().tokens)
    if (principals.contains(token.owner) || principals.contains(token.requester))
      out.records.push_back(RemoveToken{id});
}

bool ClusterImage::apply_one(const SetToken& record, LogIndex) {
  if (!is_valid_token(record.token)) return false;
  accounts_.tokens[record.token.id] = record.token;
  return true;
}

bool ClusterImage::apply_one(const RemoveToken& record, LogIndex) {
  return accounts_.tokens.erase(record.id) == 1;
}

void add_alter_tokens(CommandTable& table) {
  const auto one_token = [](auto& self, auto& walk) {
    walk("id", self.token.id);
    walk("owner", self.token.owner);
    walk("requester", self.token.requester);
    walk("renewers", self.token.renewers);
    walk("issued", self.token.issued);
    walk("expires", self.token.expires);
    walk("expires_at_latest", self.token.expires_at_latest);
  };
  const auto with_file_users = [one_token](auto& self, auto& walk) {
    one_token(self, walk);
    walk("file_users", self.token.file_users);
  };
  table.command<CreateTokenCommand>(
      42, decide_create_token,
      [with_file_users](auto& self, auto& walk) {
        with_file_users(self, walk);
        if constexpr (requires { self.session.emplace(); }) self.session.emplace();
        walk("incarnation", self.session->incarnation);
        walk("logout", self.session->logout);
      },
      [](const auto& self) { return self.session.has_value(); });
  table.command<CreateTokenCommand>(20, decide_create_token, one_token);
  table.command<ChangeTokenCommand>(21, decide_change_token, [](auto& self, auto& walk) {
    walk("id", self.id);
    walk("principal", self.principal);
    walk("now", self.now);
    walk("expires", self.expires);
  });
  table.command<RemoveExpiredTokensCommand>(22, decide_remove_expired_tokens,
                                            [](auto& self, auto& walk) { walk("now", self.now); });
  table.record<SetToken>(42, 7, with_file_users,
                         [](const auto& self) { return !self.token.file_users.empty(); });
  table.record<SetToken>(20, 5, one_token);
  table.record<RemoveToken>(21, 5, [](auto& self, auto& walk) { walk("id", self.id); });
}

}  // namespace taffrail
