#include "api/access/audit.h"

#include <fmt/core.h>

#include <utility>

#include "api/context.h"
#include "runtime/log.h"

namespace taffrail {
namespace {

// Quotes keep a name with spaces from passing for other fields.
std::string audited_client(const Audit::Client& client) {
  return fmt::format("principal=\"{}\" address={}", escaped(client.principal),
                     escaped(client.host));
}

// Beyond Audit::kLinesMax, a principal may still have a few lines, so that no user can hide the
// refusals of another.
bool is_among_first_of_principal(const std::map<std::string, uint64_t>& lines,
                                 const std::string& line) {
  constexpr size_t kLinesOfEveryPrincipal = 10;
  const std::string start = line.substr(0, line.find("\" address=") + 1);
  size_t count = 0;
  for (auto it = lines.lower_bound(start); it != lines.end() && it->first.starts_with(start); ++it)
    if (++count == kLinesOfEveryPrincipal) return false;
  return true;
}

}  // namespace

void Audit::login(const Client& client, std::string_view listener, std::string_view method) {
  ++counts_.logins;
  write_once(Kind::kLogin, fmt::format("login {} listener={} method={}", audited_client(client),
                                       escaped(listener), escaped(method)));
}

void Audit::failed_login(const Client& client, std::string_view listener, std::string_view method,
                         std::string_view why) {
  ++counts_.failed_logins;
  write_once(Kind::kFailedLogin,
             fmt::format("failed-login {} listener={} method=\"{}\": {}", audited_client(client),
                         escaped(listener), escaped(method), escaped(why)));
}

void Audit::refusal(const Client& client, std::string_view request, std::string_view right,
                    std::string_view reason, bool enforced) {
  ++(enforced ? counts_.refusals : counts_.warnings);
  write_once(enforced ? Kind::kRefusal : Kind::kWarning,
             fmt::format("{} {} request={} needs=\"{}\": {}", enforced ? "refused" : "would-refuse",
                         audited_client(client), request, right, reason));
}

void Audit::change(const Client& client, std::string_view request, std::string_view what) {
  ++counts_.changes;
  broker_.runtime().log().info("audit", "change {} request={}: {}", audited_client(client), request,
                               what);
}

void Audit::write(Kind kind, std::string_view line) {
  broker_.runtime().log().write(kind == Kind::kLogin ? LogLevel::kInfo : LogLevel::kWarn, "audit",
                                line);
}

void Audit::write_once(Kind kind, std::string line) {
  if (recent_.empty())
    broker_.run("broker/audit", [this](Task& task) {
      (void)broker_.runtime().sleep_for(task, kInterval);
      end_interval();
    });
  auto& lines = recent_[kind];
  if (const auto it = lines.find(line); it != lines.end()) {
    ++it->second;
  } else if (lines.size() >= kLinesMax &&
             (lines.size() >= 5 * kLinesMax || !is_among_first_of_principal(lines, line))) {
    ++counts_.lost_lines;
    ++lost_in_interval_;
  } else {
    write(kind, line);
    if (kind == Kind::kWarning) share_warnings(line);
    lines.emplace(std::move(line), 0);
  }
}

void Audit::end_interval() {
  for (const auto& [kind, lines] : std::exchange(recent_, {})) {
    for (const auto& [line, repeats] : lines)
      if (repeats > 0) write(kind, fmt::format("{} (repeated {} times)", line, repeats));
    if (kind == Kind::kWarning) share_warnings(lines.begin()->first);
  }
  if (const uint64_t lost = std::exchange(lost_in_interval_, 0); lost > 0)
    broker_.runtime().log().warn("audit", "{} more logins and refusals were not written", lost);
}

void Audit::share_warnings(const std::string& example) {
  const uint64_t more = counts_.warnings - std::exchange(warnings_shared_, counts_.warnings);
  if (more == 0) return;
  Runtime& runtime = broker_.runtime();
  for (uint32_t shard = 0; shard < runtime.shard_count(); ++shard)
    broker_.post(ShardId(shard), [more, example, at = runtime.wall_now()](BrokerContext& there) {
      Warnings& all = there.audit().warnings_;
      all = {all.count + more, at, example};
    });
}

}  // namespace taffrail
