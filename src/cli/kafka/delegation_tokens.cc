// kafka-delegation-tokens: org.apache.kafka.tools.DelegationTokenCommand of Kafka 4.4.
#include <fmt/core.h>

#include <array>

#include "base/base64.h"
#include "base/text/strings.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "client/admin/token_admin.h"

namespace taffrail::cli {
namespace {

constexpr auto kTokenOptions = std::to_array<KafkaOption>({
    kBootstrapOption,
    kCommandConfigOption,
    {"create", KafkaOption::kNothing, "Create a delegation token."},
    {"describe", KafkaOption::kNothing, "List the tokens that you may see, with their HMACs."},
    {"expire", KafkaOption::kNothing, "End a token, now or after --expiry-time-period."},
    {"expiry-time-period", KafkaOption::kLong,
     "Milliseconds until the token expires; -1 ends it at once."},
    kHelpOption,
    {"hmac", KafkaOption::kValue, "The HMAC of the token."},
    {"max-life-time-period", KafkaOption::kLong,
     "Milliseconds for which the token can be renewed; -1 is the brokers' maximum."},
    {"owner-principal", KafkaOption::kValues,
     "The owner, as User:NAME. With --describe: an owner or a renewer."},
    {"renew", KafkaOption::kNothing, "Renew a token."},
    {"renew-time-period", KafkaOption::kLong,
     "Milliseconds until the renewed token expires; -1 is the brokers' default."},
    {"renewer-principal", KafkaOption::kValues,
     "A principal that may renew the token, as User:NAME."},
    kVersionOption,
});

Result<bool> check_tokens(KafkaArguments& given) {
  if (given.count({"create", "renew", "expire", "describe"}) != 1)
    return fail(
        Errc::kInvalid,
        "Command must include exactly one action: --create, --renew, --expire or --describe");
  if (given.has("create")) TRY(given.require("max-life-time-period"));
  if (given.count({"renew", "expire"}) > 0) {
    TRY(given.require("hmac"));
    TRY(given.require(given.has("renew") ? "renew-time-period" : "expiry-time-period"));
  }
  given.exclude("create", {"hmac", "renew-time-period", "expiry-time-period"});
  given.exclude("renew", {"renewer-principal", "max-life-time-period", "expiry-time-period",
                          "owner-principal"});
  given.exclude("expire", {"renewer-principal", "max-life-time-period", "renew-time-period",
                           "owner-principal"});
  given.exclude("describe", {"renewer-principal", "renew-time-period", "max-life-time-period",
                             "hmac", "expiry-time-period"});
  if (given.has("create") && given.all("owner-principal").size() > 1)
    given.object("A token has only one --owner-principal");
  return !given.has("describe");
}

/// "2026-01-31T23:59", in local time.
std::string token_date(const ToolRun& run, WallTime time) {
  std::string text = run.session.host.format_time(time, Zone::kLocal);
  std::ranges::replace(text, ' ', 'T');
  return text.substr(0, text.rfind(':'));
}

std::string principal_list(const std::vector<std::string>& principals) {
  return fmt::format("[{}]", printable(joined(principals, ", ")));
}

std::string token_table(const ToolRun& run, const std::vector<client::IssuedToken>& tokens) {
  constexpr std::string_view kRow = "\n{:<15} {:<30} {:<15} {:<15} {:<25} {:<15} {:<15} {:<15}\n";
  std::string text = fmt::format(kRow, "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS",
                                 "ISSUEDATE", "EXPIRYDATE", "MAXDATE");
  for (const auto& [token, hmac] : tokens)
    text += fmt::format(kRow, printable(token.id), to_base64(hmac, Base64::kStandard),
                        printable(token.owner), printable(token.requester),
                        principal_list(token.renewers), token_date(run, token.issued),
                        token_date(run, token.expires), token_date(run, token.expires_at_latest));
  return text;
}

Result<> create_token(Task& task, const ToolRun& run) {
  const std::vector<std::string> renewers = TRY(kafka_principals(run.given, "renewer-principal"));
  const int64_t lifetime_ms = run.given.number("max-life-time-period", -1);
  TRY(run.print(
      task,
      fmt::format("Calling create token operation with renewers :{} , max-life-time-period :{}\n",
                  principal_list(renewers), lifetime_ms)));
  const std::vector<std::string> owners = TRY(kafka_principals(run.given, "owner-principal"));
  const client::IssuedToken made =
      TRY(client::TokenAdmin(run.cluster)
              .create(task, owners.empty() ? std::nullopt : std::optional(owners.front()), renewers,
                      lifetime_ms, run.deadline()));
  return run.print(task, fmt::format("Created delegation token with tokenId : {}\n{}",
                                     printable(made.token.id), token_table(run, {made})));
}

Result<> change_token(Task& task, const ToolRun& run) {
  const bool renews = run.given.has("renew");
  const std::string_view verb = renews ? "renew" : "expire";
  const int64_t period_ms =
      run.given.number(renews ? "renew-time-period" : "expiry-time-period", -1);
  const std::string typed = run.given.get("hmac");
  TRY(run.print(
      task, fmt::format("Calling {0} token operation with hmac :{1} , {0}-time-period :{2}\n", verb,
                        printable(typed), period_ms)));
  const auto hmac = from_loose_base64(typed);
  if (!hmac) return fail(Errc::kInvalid, "The value of --hmac is not base64.");
  client::TokenAdmin admin(run.cluster);
  const WallTime expires = TRY(renews ? admin.renew(task, *hmac, period_ms, run.deadline())
                                      : admin.expire(task, *hmac, period_ms, run.deadline()));
  return run.print(task, fmt::format("Completed {} operation. New expiry date : {}", verb,
                                     token_date(run, expires)));
}

Result<> describe_tokens(Task& task, const ToolRun& run) {
  const std::vector<std::string> owners = TRY(kafka_principals(run.given, "owner-principal"));
  TRY(run.print(task, owners.empty()
                          ? "Calling describe token operation for current user.\n"
                          : fmt::format("Calling describe token operation for owners: {}\n",
                                        principal_list(owners))));
  const auto tokens = TRY(client::TokenAdmin(run.cluster).describe(task, owners, run.deadline()));
  return run.print(
      task, fmt::format("Total number of tokens : {}{}", tokens.size(), token_table(run, tokens)));
}

Result<ExitCode> run_tokens(Task& task, const ToolRun& run) {
  const auto action = run.given.has("create")     ? create_token
                      : run.given.has("describe") ? describe_tokens
                                                  : change_token;
  return reported_on_error(task, run, "", action(task, run));
}

}  // namespace

const KafkaTool& kafka_delegation_tokens_tool() {
  static const KafkaTool tool{"kafka-delegation-tokens",
                              "This tool creates, renews, expires and lists delegation tokens.",
                              kTokenOptions, &check_tokens, &run_tokens};
  return tool;
}

}  // namespace taffrail::cli
