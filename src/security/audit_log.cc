#include "security/audit_log.h"

#include <fmt/core.h>

#include <utility>

#include "runtime/log.h"
#include "runtime/runtime.h"

namespace taffrail::security {
namespace {

// Quotes keep a name with spaces from passing for other fields.
std::string audited_client(const AuditLog::Client& client) {
  return fmt::format("principal=\"{}\" address={}", escaped(client.principal),
                     escaped(client.host));
}

// This bounds all sources together. It is several times the most lines that one source can have.
constexpr size_t kAllAuditLinesMax = 25 * AuditLog::kLinesMax;

}  // namespace

void AuditLog::login(const Client& client, std::string_view listener, std::string_view method) {
  ++counts_.logins;
  write_once(Kind::kLogin, client.principal, "",
             fmt::format("login {} listener={} method={}", audited_client(client),
                         escaped(listener), escaped(method)));
}

void AuditLog::failed_login(const Client& client, std::string_view listener,
                            std::string_view method, std::string_view why) {
  ++counts_.failed_logins;
  write_once(Kind::kFailedLogin, client.host, "",
             fmt::format("failed-login {} listener={} method=\"{}\": {}", audited_client(client),
                         escaped(listener), escaped(method), escaped(why)));
}

void AuditLog::refusal(const Client& client, std::string_view request, std::string_view right,
                       std::string_view reason, bool enforced) {
  ++(enforced ? counts_.refusals : counts_.warnings);
  write_once(enforced ? Kind::kRefusal : Kind::kWarning, client.principal, request,
             fmt::format("{} {} request={} needs=\"{}\": {}", enforced ? "refused" : "would-refuse",
                         audited_client(client), request, right, reason));
}

void AuditLog::change(const Client& client, std::string_view request, std::string_view what) {
  ++counts_.changes;
  if (recent_of(Kind::kChange).admits(client.principal, request))
    write(Kind::kChange,
          fmt::format("change {} request={}: {}", audited_client(client), request, what));
  else
    ++counts_.lost_lines;
}

void AuditLog::write(Kind kind, std::string_view line) {
  const bool is_permitted = kind == Kind::kLogin || kind == Kind::kChange;
  runtime_.log().write(is_permitted ? LogLevel::kInfo : LogLevel::kWarn, "audit", line);
}

bool AuditLog::Recent::admits(std::string_view source_name, std::string_view request) {
  if (lines >= kAllAuditLinesMax) {
    ++sources["various clients"].lost;
    return false;
  }
  Source& source = sources[escaped(source_name)];
  const bool is_among_first = ++source.lines_by_request[std::string(request)] <= kLinesOfRequest;
  const bool is_admitted = ++source.lines <= kLinesMax || is_among_first;
  ++(is_admitted ? lines : source.lost);
  return is_admitted;
}

AuditLog::Recent& AuditLog::recent_of(Kind kind) {
  if (recent_.empty())
    spawn_([this](Task& task) {
      (void)runtime_.sleep_for(task, kInterval);
      end_interval();
    });
  return recent_[kind];
}

void AuditLog::write_once(Kind kind, std::string_view source, std::string_view request,
                          std::string line) {
  Recent& recent = recent_of(kind);
  if (const auto it = recent.repeats.find(line); it != recent.repeats.end()) {
    ++it->second;
  } else if (recent.admits(source, request)) {
    write(kind, line);
    if (kind == Kind::kWarning && on_warning_) on_warning_(line);
    recent.repeats.emplace(std::move(line), 0);
  } else {
    ++counts_.lost_lines;
  }
}

void AuditLog::end_interval() {
  for (const auto& [kind, recent] : std::exchange(recent_, {})) {
    for (const auto& [line, repeats] : recent.repeats)
      if (repeats > 0) write(kind, fmt::format("{} (repeated {} times)", line, repeats));
    if (kind == Kind::kWarning && on_warning_) on_warning_(recent.repeats.begin()->first);
    for (const auto& [name, source] : recent.sources)
      if (source.lost > 0)
        runtime_.log().warn("audit", "{} more {} were not written for {}", source.lost,
                            kind == Kind::kChange ? "changes" : "logins and refusals", name);
  }
}

}  // namespace taffrail::security
