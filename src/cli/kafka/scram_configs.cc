#include "cli/kafka/scram_configs.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/text.h"
#include "client/admin/access_admin.h"
#include "security/scram.h"

namespace taffrail::cli {
namespace {

/// Reads "[iterations=N,]password=TEXT".
Result<client::PasswordChange> read_credential(security::ScramHash hash, std::string_view text) {
  constexpr std::string_view kIterations = "iterations=";
  constexpr std::string_view kPassword = "password=";
  const std::string_view mechanism = name_of(mechanism_of(hash));
  std::optional<int32_t> iterations = -1;
  if (const size_t comma = text.find(','); text.starts_with(kIterations) && comma != text.npos) {
    iterations =
        parse_java_number<int32_t>(text.substr(kIterations.size(), comma - kIterations.size()));
    text.remove_prefix(comma + 1);
  }
  if (!iterations || !text.starts_with(kPassword))
    return fail(
        Errc::kInvalid,
        fmt::format(
            "Invalid credential property {0}. Write it as {0}=[iterations=N,password=TEXT].",
            mechanism));
  if (iterations == -1) iterations = security::kIterationsMin;
  if (*iterations < security::kIterationsMin)
    return fail(Errc::kInvalid,
                fmt::format("Iterations {} is less than the minimum {} required for {}",
                            *iterations, security::kIterationsMin, mechanism));
  if (text == kPassword) return fail(Errc::kInvalid, "Password must not be empty");
  return client::PasswordChange{hash, std::string(text.substr(kPassword.size())), *iterations};
}

}  // namespace

bool changes_scram(const ConfigChanges& changes) {
  return std::ranges::any_of(
      changes, [](const auto& change) { return lower_case(change.first).starts_with("scram"); });
}

Result<> alter_scram(Task& task, const ToolRun& run, const std::string& user,
                     const ConfigChanges& changes) {
  std::vector<client::PasswordChange> passwords;
  for (const auto& [key, value] : changes) {
    const auto mechanism = security::parse_mechanism(key);
    const auto hash = mechanism ? security::scram_hash_of(*mechanism) : std::nullopt;
    if (!hash && changes_scram({{key, value}}))
      return fail(Errc::kInvalid,
                  fmt::format("Only quota and SCRAM credential configs can be {} for 'users' using "
                              "--bootstrap-server. Unexpected config names: {}",
                              value ? "added" : "deleted", key));
    if (!hash)
      return fail(Errc::kInvalid,
                  "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' "
                  "using --bootstrap-server.");
    passwords.push_back(value ? TRY(read_credential(*hash, *value))
                              : client::PasswordChange{*hash});
  }
  return client::AccessAdmin(run.cluster).change_passwords(task, user, passwords, run.deadline());
}

Result<> describe_scram(Task& task, const ToolRun& run, const std::optional<std::string>& user) {
  std::string text;
  for (const auto& [name, hashes] :
       TRY(client::AccessAdmin(run.cluster).users(task, user, run.deadline()))) {
    std::vector<std::string> parts;
    for (const auto& [hash, iterations] : hashes)
      parts.push_back(fmt::format("{}=iterations={}", name_of(mechanism_of(hash)), iterations));
    text += fmt::format("SCRAM credential configs for user-principal '{}' are {}\n",
                        printable(name), joined(parts, ", "));
  }
  return run.print(task, text);
}

}  // namespace taffrail::cli
