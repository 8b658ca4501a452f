#include "cli/security/missing_secret.h"

#include <fmt/core.h>

#include "cli/kafka/directories.h"
#include "cli/security/sources.h"
#include "node/startup/founding.h"

namespace taffrail::cli {
namespace {

/// Returns nothing once the node is in a cluster, or the task is cancelled.
std::optional<Endpoint> await_demand_for_secret(Task& task, Session& session,
                                                const NodeConfig& config,
                                                const security::CredentialsPtr& credentials) {
  Runtime& runtime = session.runtime;
  while (runtime.sleep_for(task, 2_s) && !has_run(task, session.host, config.data_dirs)) {
    Peers peers(runtime, {});
    peers.set_secret(credentials ? credentials->internal : nullptr, /*allow_plain=*/false);
    for (const Endpoint& seed : config.seeds)
      if (const auto answer = discover(task, peers, seed, runtime.now() + 1_s);
          !answer && answer.error().message.contains("internal.secret_file"))
        return seed;
  }
  return std::nullopt;
}

}  // namespace

Result<> start_unless_secret_is_missing(Task& task, Session& session, const NodePlan& plan,
                                        const security::CredentialsPtr& credentials, Node& node) {
  if (plan.credential_sources && plan.credential_sources->secret.is_set()) return node.start(task);
  Result<> started = fail(Errc::kCancelled);
  std::optional<Endpoint> seed;
  Event ended;
  Scope both;
  session.runtime.spawn(both, "serve/join", [&](Task& t) {
    started = node.start(t);
    ended.set();
  });
  session.runtime.spawn(both, "serve/secret", [&](Task& t) {
    seed = await_demand_for_secret(t, session, plan.config, credentials);
    if (seed) ended.set();
  });
  (void)ended.wait(task);
  both.cancel();
  both.join(task);
  if (started || !seed) return started;
  return fail(Errc::kInvalid,
              fmt::format("the node at {} asks for a secret that this node lacks: give every node "
                          "the same {}",
                          seed->text(),
                          plan.from_kafka ? "internal.secret (KAFKA_INTERNAL_SECRET)"
                                          : "internal.secret_file"));
}

}  // namespace taffrail::cli
