// AlterUserScramCredentials (KIP-554).
#include <fmt/core.h>

#include <map>

#include "controller/command_table.h"
#include "security/identity.h"

namespace taffrail {

using protocol::ErrorCode;
using security::ScramHash;

namespace {

constexpr size_t kSaltKeyBytesMin = 16;

// The reason why a change is wrong whatever is stored.
std::optional<Refusal> check_credential(const SetCredential& change) {
  const auto unacceptable = [](std::string why) {
    return Refusal{ErrorCode::kUnacceptableCredential, std::move(why)};
  };
  if (change.user.empty()) return unacceptable("Username must not be empty");
  if (change.hash != ScramHash::kSha256 && change.hash != ScramHash::kSha512)
    return Refusal{ErrorCode::kUnsupportedSaslMechanism, "Unknown SCRAM mechanism"};
  if (!change.keys) return std::nullopt;
  const security::ScramKeys& keys = *change.keys;
  if (keys.iterations < security::kIterationsMin) return unacceptable("Too few iterations");
  if (keys.iterations > security::kIterationsMax) return unacceptable("Too many iterations");
  if (change.user.size() + keys.salt.size() > kUserTextMax)
    return unacceptable(
        fmt::format("The name and the salt may have {} bytes together.", kUserTextMax));
  const size_t key_bytes = change.hash == ScramHash::kSha256 ? 32 : 64;
  if (keys.stored_key.size() != key_bytes || keys.server_key.size() != key_bytes)
    return unacceptable("The keys do not have the length of the mechanism's hash.");
  return std::nullopt;
}

bool has_credential(const security::Users& users, const SetCredential& change) {
  const auto user = users.find(change.user);
  return user != users.end() && user->second.contains(change.hash);
}

Decision decide_alter_credentials(const ClusterImage& image, const AlterCredentialsCommand& command,
                                  const DecisionContext&) {
  Decision out;
  const security::Accounts& accounts = image.accounts();
  // A user's first error counts, and cancels the user's change.
  std::map<std::string_view, size_t> places;
  std::vector<const SetCredential*> changes;
  for (const SetCredential& change : command.changes) {
    const auto [place, first] = places.try_emplace(change.user, changes.size());
    if (first) {
      changes.push_back(&change);
      out.reply.items.emplace_back().name = change.user;
    }
    ItemReply& item = out.reply.items[place->second];
    if (item.error != ErrorCode::kNone) continue;
    if (!first)
      refuse(item, ErrorCode::kDuplicateResource,
             "A user credential cannot be altered twice in the same request");
    else if (auto too_early = refuse_below_level_3(image))
      refuse(item, *std::move(too_early));
    else if (auto wrong = check_credential(change))
      refuse(item, *std::move(wrong));
    else if (!change.keys && !has_credential(accounts.users, change))
      refuse(item, ErrorCode::kResourceNotFound,
             "Attempt to delete a user credential that does not exist");
    else if (change.keys && accounts.salt_key.empty() && command.salt_key.size() < kSaltKeyBytesMin)
      refuse(item, ErrorCode::kInvalidRequest, "The broker supplied no key for salts.");
  }
  std::set<std::string> removed;
  size_t users = accounts.users.size();
  for (size_t i = 0; i < changes.size(); ++i) {
    ItemReply& item = out.reply.items[i];
    if (item.error != ErrorCode::kNone) continue;
    if (!accounts.users.contains(item.name) && ++users > kUsersMax) {
      refuse(item, ErrorCode::kPolicyViolation,
             fmt::format("A cluster holds at most {} users.", kUsersMax));
      continue;
    }
    if (accounts.salt_key.empty() && out.records.empty() && changes[i]->keys)
      out.records.push_back(SetSaltKey{command.salt_key});
    SetCredential record = *changes[i];
    // A new password does not end the user's sessions.
    if (record.keys)
      record.keys->incarnation =
          accounts.incarnation_of(record.user).value_or(record.keys->incarnation);
    else if (accounts.users.at(record.user).size() == 1)
      removed.insert(std::string(security::kUserPrefix) + record.user);
    out.records.push_back(std::move(record));
  }
  remove_tokens_of(image, removed, out);
  return out;
}

// The key for salts outlasts all users, so a restart cannot bring back a deleted user.
Decision decide_first_users(const ClusterImage& image, const AlterCredentialsCommand& command,
                            const DecisionContext& context) {
  Decision out;
  if (!image.accounts().salt_key.empty()) return out;
  for (const SetCredential& change : command.changes) {
    Decision one = decide_alter_credentials(image, {{change}, command.salt_key}, context);
    if (one.records.empty()) return one;
    if (out.records.empty()) out.records.push_back(SetSaltKey{command.salt_key});
    out.records.push_back(change);
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const SetCredential& record, LogIndex) {
  if (check_credential(record)) return false;
  if (record.keys) {
    accounts_.users[record.user][record.hash] = *record.keys;
    return true;
  }
  if (!has_credential(accounts_.users, record)) return false;
  security::UserKeys& keys = accounts_.users[record.user];
  keys.erase(record.hash);
  if (keys.empty()) accounts_.users.erase(record.user);
  return true;
}

bool ClusterImage::apply_one(const SetSaltKey& record, LogIndex) {
  if (!accounts_.salt_key.empty() || record.key.size() < kSaltKeyBytesMin) return false;
  accounts_.salt_key = record.key;
  return true;
}

void add_alter_credentials(CommandTable& table) {
  const auto credential = [](auto& self, auto& walk) {
    walk("user", self.user);
    walk.number("hash", self.hash);
    walk("keys", self.keys);
  };
  const auto fields = [credential](auto& self, auto& walk) {
    walk("salt_key", self.salt_key);
    walk.each("changes", self.changes, credential);
  };
  table.command<AlterCredentialsCommand>(19, decide_alter_credentials, fields,
                                         [](const auto& command) { return !command.is_first; });
  table.command<AlterCredentialsCommand>(
      47, decide_first_users,
      [fields](auto& self, auto& walk) {
        fields(self, walk);
        walk("is_first", self.is_first);
      },
      [](const auto& command) { return command.is_first; });
  table.record<SetCredential>(18, 5, credential);
  table.record<SetSaltKey>(19, 5, [](auto& self, auto& walk) { walk("key", self.key); });
}

}  // namespace taffrail
