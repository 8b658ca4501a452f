#include "cli/with_cluster.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "cli/client_options.h"

namespace taffrail::cli {

Result<ExitCode> list_names(Task& task, Session& session, const Table& table) {
  std::string text;
  for (const auto& row : table.rows) text += printable(std::get<std::string>(row.front())) + "\n";
  TRY(session.out.raw(task, text));
  return ExitCode::kOk;
}

Result<std::vector<Endpoint>> parse_endpoints(std::string_view text) {
  std::vector<Endpoint> all;
  while (!text.empty()) {
    // `up --ready-file` writes an address on each line.
    const size_t comma = std::min(text.find_first_of(",\n"), text.size());
    std::string_view one = text.substr(0, comma);
    text.remove_prefix(std::min(comma + 1, text.size()));
    one = trimmed(one);
    if (one.empty()) continue;
    const size_t scheme = one.find("://");
    if (scheme != std::string_view::npos)
      return fail(Errc::kInvalid, fmt::format("\"{}\": an address must be HOST:PORT; leave {} out",
                                              one, one.substr(0, scheme + 3)));
    const bool has_port = one.ends_with(']') ? false : one.find(':') != std::string_view::npos;
    all.push_back(TRY(Endpoint::parse(has_port ? std::string(one) : fmt::format("{}:9092", one))));
  }
  if (all.empty()) return fail(Errc::kInvalid, "no address given");
  return all;
}

void suggest_next_step(Out& out, const client::Cluster& cluster, const Result<ExitCode>& outcome) {
  if (outcome || exit_code_of(outcome.error()) != ExitCode::kCannotConnect) return;
  switch (cluster.contact()) {
    case client::Contact::kNone:
      return;
    case client::Contact::kSilent:
      return out.suggest(
          "a starting broker responds only once the cluster's metadata has a leader; its log shows "
          "what it is waiting for. Start a majority of the brokers. If their disks are lost, start "
          "a broker whose disk survived with `taffrail serve --unclean`");
    case client::Contact::kConnected:
      return out.suggest("run `taffrail cluster health` to find the cause");
  }
}

Result<ExitCode> with_cluster(
    Task& task, Session& session,
    const std::function<Result<ExitCode>(client::Cluster&, Instant deadline)>& body) {
  const GlobalOptions& global = session.global;
  client::Cluster cluster(session.runtime,
                          TRY(cluster_options_of_file(task, session, global.command_config)));
  const Result<ExitCode> code = body(cluster, session.deadline());
  if (session.out.suggestion().empty()) suggest_next_step(session.out, cluster, code);
  if (!code && code.error().code == Errc::kRefused && global.command_config.empty() &&
      cluster.brokers().empty())
    session.out.suggest("give the cluster's client.properties with --command-config FILE");
  cluster.close(task);
  return code;
}

std::vector<int64_t> ids_of(const std::vector<BrokerId>& brokers) {
  std::vector<int64_t> ids;
  for (const BrokerId b : brokers) ids.push_back(b.value);
  return ids;
}

}  // namespace taffrail::cli
