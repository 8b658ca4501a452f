#include <fmt/core.h>

#include "cli/commands.h"

namespace taffrail::cli {

Result<std::pair<std::string, std::string>> split_pair(std::string_view text) {
  const size_t at = text.find('=');
  if (at == std::string_view::npos || at == 0)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not KEY=VALUE", text));
  return std::pair(std::string(text.substr(0, at)), std::string(text.substr(at + 1)));
}

Result<std::vector<Endpoint>> parse_endpoints(std::string_view text) {
  constexpr std::string_view kBlanks = " \t";
  std::vector<Endpoint> all;
  while (!text.empty()) {
    const size_t comma = std::min(text.find(','), text.size());
    std::string_view one = text.substr(0, comma);
    text.remove_prefix(std::min(comma + 1, text.size()));
    one.remove_prefix(std::min(one.find_first_not_of(kBlanks), one.size()));
    one = one.substr(0, one.find_last_not_of(kBlanks) + 1);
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

Result<ExitCode> with_cluster(
    Task& task, Session& session,
    const std::function<Result<ExitCode>(client::Cluster&, Instant deadline)>& body) {
  client::ClusterOptions options;
  options.bootstrap = TRY(parse_endpoints(session.global.bootstrap));
  options.on_unreachable = [&session](Task& t, const Error& why) {
    (void)session.out.note(
        t, fmt::format("{}; trying for {} s", printable(why.text()), session.global.timeout_s));
  };
  client::Cluster cluster(session.runtime, options);
  const Instant deadline =
      session.runtime.now() + Duration::from_ms(session.global.timeout_s * 1000);
  const Result<ExitCode> code = body(cluster, deadline);
  cluster.close(task);
  return code;
}

}  // namespace taffrail::cli
