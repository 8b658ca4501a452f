#include "node/token_upkeep.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/access/logins.h"
#include "base/printable.h"
#include "net/http/client.h"
#include "security/credentials.h"

namespace taffrail {
namespace {

const NoteKind kNoteTokenKeys("login.keys_fetched");

/// However many tokens with unknown keys arrive, the issuer is asked only this often.
constexpr Duration kKeyFetchPauseMin = 1_s;
constexpr Duration kKeyFetchPauseMax = 60_s;  ///< The pause doubles after each failure.
constexpr Duration kKeyFetchTimeout = 10_s;
constexpr Duration kTokenSweepInterval = 60_min;

Result<security::TokenKeys> fetch_token_keys(Task& task, BrokerContext& broker) {
  Runtime& runtime = broker.runtime();
  const security::OauthConfig& oauth = broker.config().security.oauth;
  http::ClientOptions options{broker.credentials()->oauth, security::kKeySetBytesMax};
  if (const std::string& token = broker.credentials()->oauth_keys_token; !token.empty())
    options.authorization = "Bearer " + token;
  options.proxy = oauth.proxy;
  const http::Response response =
      TRY(http::get(task, runtime, oauth.keys_url, options, runtime.now() + kKeyFetchTimeout));
  if (response.status != 200)
    return fail(Errc::kUnavailable, fmt::format("the response has the status {}", response.status));
  Result<security::TokenKeys> keys;
  runtime.compute(task, [&] { keys = security::TokenKeys::parse(response.body); });
  return keys;
}

void share_token_keys(BrokerContext& broker, const Result<security::TokenKeys>& keys,
                      Instant next_allowed) {
  Runtime& runtime = broker.runtime();
  const Logins& before = broker.logins();
  std::string trouble;
  if (!keys) {
    trouble =
        printable(fmt::format("the keys of tokens cannot be fetched from {}: {}. {}",
                              broker.config().security.oauth.keys_url, keys.error().text(),
                              before.fetched.size() > 0 ? "The previous keys stay in use"
                                                        : "No client can log in with OAUTHBEARER"));
    if (trouble != before.fetch_trouble) runtime.log().warn("login", "{}", trouble);
  } else if (!keys->left_out().empty() && keys->left_out() != before.fetched.left_out()) {
    runtime.log().warn("login", "of the issuer's keys, {} cannot be used: {}",
                       keys->left_out().size(), keys->left_out().front());
  }
  runtime.note(kNoteTokenKeys, [&](Note& note) {
    if (keys) return (void)note.says("has fetched {} keys of the issuer of tokens", keys->size());
    note.says("finds that {}", trouble);
  });
  for (uint32_t shard = 0; shard < runtime.shard_count(); ++shard)
    broker.post(ShardId(shard), [keys, trouble, next_allowed](BrokerContext& there) {
      Logins& logins = there.logins();
      if (keys) logins.fetched = *keys;
      logins.fetch_trouble = trouble;
      logins.next_fetch_allowed = next_allowed;
      logins.fetch_ended.notify_all();
    });
}

void run_token_key_fetcher(Task& task, BrokerContext& broker) {
  Runtime& runtime = broker.runtime();
  Logins& logins = broker.logins();
  const Duration refresh = broker.config().security.oauth.keys_refresh;
  for (Duration pause = kKeyFetchPauseMin;; pause = std::min(pause * 2, kKeyFetchPauseMax)) {
    const Result<security::TokenKeys> keys = fetch_token_keys(task, broker);
    if (task.cancelled()) return;
    if (keys) pause = kKeyFetchPauseMin;
    logins.fetch_wanted = false;
    const Instant allowed = runtime.now() + pause;
    const Instant due = runtime.now() + (keys ? refresh : std::min(pause, refresh));
    share_token_keys(broker, keys, std::min(allowed, due));
    if (!runtime.sleep_until(task, std::min(allowed, due))) return;
    if (!logins.fetch_wanted) (void)logins.fetcher.wait(task, due);
    if (task.cancelled()) return;
  }
}

// An expired token is refused whether or not it has been removed.
void run_token_sweeper(Task& task, BrokerContext& broker) {
  Runtime& runtime = broker.runtime();
  const auto count = [&] { return broker.controller().image().accounts().tokens.size(); };
  const auto has_work = [&] {
    const WallTime now = runtime.wall_now();
    return broker.controller().leader() == broker.id() &&
           std::ranges::any_of(broker.controller().image().accounts().tokens,
                               [&](const auto& token) { return token.second.expires < now; });
  };
  while (runtime.sleep_for(task, kTokenSweepInterval))
    for (size_t before = SIZE_MAX; count() < before && has_work();) {
      before = count();
      (void)broker.controller().submit(task, RemoveExpiredTokensCommand{runtime.wall_now()},
                                       runtime.now() + 30_s);
    }
}

}  // namespace

void start_token_upkeep(BrokerContext& broker) {
  if (broker.runtime().shard() != ShardId(0)) return;
  if (!broker.config().security.oauth.keys_url.empty())
    broker.run("login/keys", [&broker](Task& task) { run_token_key_fetcher(task, broker); });
  if (!broker.credentials()->token_key.empty())
    broker.run("login/tokens", [&broker](Task& task) { run_token_sweeper(task, broker); });
}

}  // namespace taffrail
