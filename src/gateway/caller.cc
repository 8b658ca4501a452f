#include "gateway/caller.h"

#include <fmt/core.h>

#include <algorithm>

#include "gateway/caller_login.h"
#include "security/audit_log.h"

namespace taffrail::gateway {
namespace {

constexpr std::string_view kNotByTheRules = "the rules do not allow it";

security::Right right_on_subject(security::Operation operation, std::string_view subject) {
  return {operation, security::ResourceType::kTopic, topic_of_subject(subject)};
}

}  // namespace

const std::string& Caller::principal() const { return login_->principal(); }
const std::string& Caller::name() const { return login_->name(); }
const std::string& Caller::user() const { return login_->is_anonymous() ? address_ : principal(); }
bool Caller::has_ended() const { return login_->has_ended(); }
bool Caller::is_gone() const { return has_ended() && !login_->is_token(); }
client::Cluster& Caller::cluster() { return login_->cluster(); }
client::Cluster& Caller::producer_cluster() { return login_->producer_cluster(); }
client::Producer& Caller::producer() { return login_->producer(); }

void Caller::continue_as(const Caller& later) {
  login_ = later.login_;
  address_ = later.address_;
  if (latest_security_) *latest_security_ = cluster().options().connection.security;
}

client::ClusterOptions Caller::lasting_options() {
  client::ClusterOptions options = cluster().options();
  if (!latest_security_)
    latest_security_ = std::make_shared<CallerLogin::Security>(options.connection.security);
  options.connection.latest_security = latest_security_;
  return options;
}

// Each of the next three holds its login, which continue_as() may replace during the wait.
Outcome<std::vector<std::string>> Caller::allowed(Task& task, security::Operation operation,
                                                  std::vector<std::string> subjects,
                                                  registry::Asking asking) {
  const auto login = login_;
  subjects = TRY(login->allowed(task, operation, std::move(subjects)));
  const auto is_warned = [&](const std::string& subject) {
    return login->is_only_warned(right_on_subject(operation, subject));
  };
  if (asking == registry::Asking::kForAny && !subjects.empty() &&
      std::ranges::all_of(subjects, is_warned))
    audit_refusal(right_on_subject(operation, subjects.front()).text(), kNotByTheRules, false);
  return subjects;
}

Outcome<> Caller::require(Task& task, security::Operation operation, std::string_view subject) {
  const auto login = login_;
  return decide(right_on_subject(operation, subject), TRY(login->may(task, operation, subject)));
}

Outcome<> Caller::require_on_cluster(Task& task, security::Operation operation) {
  const auto login = login_;
  return decide(security::on_cluster(operation), TRY(login->may_on_cluster(task, operation)));
}

Outcome<> Caller::decide(const security::Right& right, bool is_allowed) const {
  using enum security::Operation;
  if (!is_allowed || login_->is_only_warned(right))
    audit_refusal(right.text(), kNotByTheRules, !is_allowed);
  if (is_allowed) return {};
  // Brokers report rights only to a user who may describe the resource, which these do not imply.
  const bool needs_describe =
      right.operation == kDescribeConfigs || right.operation == kAlterConfigs;
  return refuse(rest::kForbidden, fmt::format("{} needs {}{}.", escaped(principal()),
                                              needs_describe ? "Describe and " : "", right.text()));
}

std::string Caller::request_name() const {
  return fmt::format("\"{} {}\"", route_.method, route_.path);
}

void Caller::audit_refusal(security::Operation operation, std::string_view subject) const {
  audit_refusal(right_on_subject(operation, subject).text(), kNotByTheRules);
}

void Caller::audit_refusal(std::string_view needs, std::string_view reason, bool enforced) const {
  audit_.refusal({principal(), address_}, request_name(), needs, reason, enforced);
}

void Caller::audit_change(std::string_view what) const {
  if (!login_->is_unchecked()) audit_.change({principal(), address_}, request_name(), what);
}

}  // namespace taffrail::gateway
