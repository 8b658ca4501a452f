// Ends all logins of a principal. Its delegation tokens are removed. Brokers close the sessions
// that began under another time of logout, and refuse the tokens that an issuer made before that
// time.
#include <fmt/core.h>

#include <algorithm>

#include "controller/command_table.h"
#include "controller/configs/features.h"
#include "security/identity.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

/// A full table gives up its oldest entry after this time, which few issuers' tokens outlive.
constexpr int64_t kLogoutKeptDays = 90;

bool can_be_logged_out(std::string_view principal) {
  const size_t prefix = security::kUserPrefix.size();
  return principal.starts_with(security::kUserPrefix) && principal.size() > prefix &&
         principal.size() <= prefix + kLogoutNameMax && principal != security::kAnonymous &&
         !principal.ends_with('*');
}

Decision decide_log_out(const ClusterImage& image, const LogOutCommand& command,
                        const DecisionContext&) {
  Decision out;
  const auto refused = [&out](ErrorCode error, std::string message) {
    refuse(out.reply.items.front(), error, std::move(message));
    return out;
  };
  out.reply.items.emplace_back();
  if (feature_level(image, kFormatVersion) < kOperationsFormatLevel)
    return refused(ErrorCode::kUnsupportedVersion, std::string(kLogoutTooEarly));
  if (!can_be_logged_out(command.principal) || command.now.ms < 0)
    return refused(ErrorCode::kInvalidRequest,
                   fmt::format("A logout needs the whole name of one user who logs in, of at most "
                               "{} bytes.",
                               kLogoutNameMax));
  // The answer to the first attempt was lost.
  if (image.accounts().logout_of(command.principal) == command.now) return out;
  const auto& logouts = image.accounts().logouts;
  if (logouts.size() >= kLogoutsMax && !logouts.contains(command.principal)) {
    const auto oldest =
        std::ranges::min_element(logouts, {}, [](const auto& entry) { return entry.second; });
    if (oldest->second.ms > command.now.ms - kLogoutKeptDays * 86'400'000)
      return refused(ErrorCode::kPolicyViolation,
                     fmt::format("At most {} users can be logged out within {} days.", kLogoutsMax,
                                 kLogoutKeptDays));
    out.records.emplace_back(SetLogout{oldest->first, std::nullopt});
  }
  out.records.emplace_back(SetLogout{command.principal, command.now});
  remove_tokens_of(image, {command.principal}, out);
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const SetLogout& record, LogIndex) {
  if (!record.time) return accounts_.logouts.erase(record.principal) == 1;
  if (!can_be_logged_out(record.principal)) return false;
  accounts_.logouts[record.principal] = *record.time;
  return true;
}

void add_log_out(CommandTable& table) {
  table.command<LogOutCommand>(41, decide_log_out, [](auto& self, auto& walk) {
    walk("principal", self.principal);
    walk("now", self.now);
  });
  table.record<SetLogout>(41, 7, [](auto& self, auto& walk) {
    walk("principal", self.principal);
    walk("time", self.time);
  });
}

}  // namespace taffrail
