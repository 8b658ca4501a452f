// AlterUserScramCredentials (KIP-554). The salted password that a client sends is enough to log in,
// so only the keys that are derived from it leave this broker.
#include "protocol/messages/alter_user_scram_credentials.h"

#include <fmt/core.h>

#include <map>
#include <set>

#include "api/access/access.h"
#include "api/access/rule_changes.h"
#include "api/common.h"
#include "api/routing/pace.h"
#include "base/printable.h"
#include "controller/configs/features.h"
#include "runtime/log.h"
#include "security/credentials.h"
#include "security/identity.h"
#include "security/scram.h"

namespace taffrail::handlers {
namespace {

using AlterUsersRequest = protocol::AlterUserScramCredentialsRequest;
using AlterUsersResponse = protocol::AlterUserScramCredentialsResponse;
using UserRefusals = std::map<std::string, AlterUsersResponse::Result>;

/// The users that this broker refuses without asking the controller.
UserRefusals refuse_users_here(BrokerContext& broker, const AlterUsersRequest& message,
                               Pace& pace) {
  UserRefusals refused;
  const security::CredentialsPtr files = broker.credentials();
  const auto check_file = [&](const std::string& name, bool deletes) {
    pace.step();
    if (!files->users.contains(name)) return;
    const auto variable = files->changeable_users.find(name);
    const bool is_changeable = variable != files->changeable_users.end();
    if (is_changeable && !deletes) return;
    refused[name] = {
        name, protocol::ErrorCode::kPolicyViolation,
        is_changeable
            ? fmt::format("This user is defined in {}. Remove it there on every broker first.",
                          variable->second)
            : fmt::format("This user is defined in {}, so the change would have no "
                          "effect. Edit that file on every broker.",
                          files->users_setting)};
  };
  for (const auto& deletion : message.deletions) check_file(deletion.name, /*deletes=*/true);
  for (const auto& upsertion : message.upsertions) {
    if (upsertion.salt.empty() || upsertion.salted_password.empty())
      refused[upsertion.name] = {upsertion.name, protocol::ErrorCode::kUnacceptableCredential,
                                 "The salt and the salted password must not be empty."};
    check_file(upsertion.name, /*deletes=*/false);
  }
  return refused;
}

// The controller refuses an unknown mechanism, whatever keys come with it.
AlterCredentialsCommand command_for_users(Runtime& runtime, const AlterUsersRequest& message,
                                          const UserRefusals& refused, Pace& pace) {
  AlterCredentialsCommand command;
  command.salt_key = runtime.entropy().bytes(32);
  for (const auto& deletion : message.deletions) {
    pace.step();
    if (!refused.contains(deletion.name))
      command.changes.push_back({deletion.name, security::ScramHash(deletion.mechanism), {}});
  }
  for (const auto& upsertion : message.upsertions) {
    pace.step(20);
    if (refused.contains(upsertion.name)) continue;
    const auto hash = security::ScramHash(upsertion.mechanism);
    security::ScramKeys keys = security::keys_of_salted_password(
        hash, as_text(upsertion.salted_password), as_text(upsertion.salt), upsertion.iterations);
    keys.incarnation = static_cast<int64_t>(runtime.random().next());
    command.changes.push_back({upsertion.name, hash, std::move(keys)});
  }
  return command;
}

void log_user_out(Task& task, BrokerContext& broker, const std::string& name,
                  AlterUsersResponse& response) {
  // The controller of an earlier release could not decode the command.
  if (feature_level(broker.controller().image(), kFormatVersion) < kOperationsFormatLevel)
    return response.results.push_back(
        {name, protocol::ErrorCode::kUnsupportedVersion, std::string(kLogoutTooEarly)});
  const LogOutCommand command{std::string(security::kUserPrefix) + name,
                              broker.runtime().wall_now()};
  const ItemReply item = change_rules(task, broker, command, 1).front();
  response.results.push_back({name, item.error, message_of(item)});
  if (item.error == protocol::ErrorCode::kNone) response.logout_ms = command.now.ms;
}

AlterUsersResponse alter_users(Task& task, const Request& request,
                               const AlterUsersRequest& message) {
  BrokerContext& broker = request.broker;
  Pace pace(task);
  UserRefusals refused = refuse_users_here(broker, message, pace);
  const AlterCredentialsCommand command =
      command_for_users(broker.runtime(), message, refused, pace);
  // The reply has an item for each user, in this order.
  std::vector<const SetCredential*> firsts;
  std::set<std::string_view> seen;
  for (const SetCredential& change : command.changes) {
    if (seen.insert(change.user).second) firsts.push_back(&change);
    pace.step();
  }
  std::vector<ItemReply> items;
  if (!firsts.empty())
    items = items_of(broker.controller().submit(task, command, broker.runtime().now() + 30_s),
                     firsts.size());
  AlterUsersResponse response;
  const Access access(broker, request.connection, "AlterUserScramCredentials");
  for (size_t i = 0; i < items.size(); ++i, pace.step()) {
    const SetCredential& change = *firsts[i];
    response.results.push_back({change.user, items[i].error, message_of(items[i])});
    if (items[i].error == protocol::ErrorCode::kNone)
      access.audit_change(fmt::format("{} the {} password of {}", change.keys ? "set" : "deleted",
                                      security::name_of(security::mechanism_of(change.hash)),
                                      printable(change.user)));
  }
  for (auto& [name, result] : refused) response.results.push_back(std::move(result));
  if (!message.logout.empty()) {
    access.audit_change("log out " + escaped(message.logout));
    log_user_out(task, broker, message.logout, response);
  }
  return response;
}

}  // namespace

Outcome<protocol::AlterUserScramCredentialsResponse> alter_user_scram_credentials(
    const Request& request, protocol::AlterUserScramCredentialsRequest message) {
  return Outcome<AlterUsersResponse>::later([request, message = std::move(message)](Task& task) {
    return alter_users(task, request, message);
  });
}

}  // namespace taffrail::handlers
