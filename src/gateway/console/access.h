// What the routes for schemas, users and access rules share.
#pragma once

#include <string>
#include <vector>

#include "admin/access/effects.h"
#include "admin/access/every_broker.h"
#include "gateway/call.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::access {

std::vector<Route> subject_routes();
std::vector<Route> user_routes();
std::vector<Route> rule_routes();

/// The code of a refused change that would take the caller's own access away.
inline constexpr int kLocksCallerOut = 40910;
inline constexpr Field kForceField{
    "force", Field::kBoolean,
    "Makes the change even if the caller loses access by it. Otherwise the error is 40910."};

/// The refusal for an error of the brokers, or of a check of the caller's input.
Refusal refusal_for(const Error& error);
template <class T>
Outcome<T> or_refusal(Result<T> result) {
  return as_outcome(std::move(result), refusal_for);
}
/// Errors: 400 if the protocol cannot carry so long a name.
Outcome<> check_length(std::string_view what, std::string_view name);

/// A route's first request. It gives up on a silent broker within seconds, so the requests that
/// follow use a connection that has just responded.
Outcome<std::vector<admin::RegisteredBroker>> reach_brokers(Task& task, Call& call);

struct Rulebook {
  std::vector<admin::RegisteredBroker> brokers;
  std::vector<security::Rule> rules;  ///< Sorted.
  admin::AccessState state;           ///< It has the settings, and the rules if they were indexed.

  bool is_off() const { return state.config.acls == security::AclMode::kOff; }
  /// "off", "warn" or "enforce"; null if rules are used and the settings are unknown.
  json::Value mode() const;
};
enum class Indexing : uint8_t { kNone, kAll };
Outcome<Rulebook> read_rulebook(Task& task, Call& call, Indexing indexing);

/// Whether the caller has logged in, which it must if the gateway's listener has logins.
bool has_login(Call& call);

/// [{"level": "warning", "text": "..."}] from lines that begin with "note: " or "warning: ".
json::Array notes_json(const std::vector<std::string>& lines);

/// Waits a few seconds for every broker, and returns [{"broker": 2, "text": "..."}] for those that
/// have not confirmed the change.
Outcome<json::Array> await_brokers(Task& task, Call& call,
                                   const std::vector<admin::RegisteredBroker>& brokers,
                                   const admin::AwaitedChange& change);

}  // namespace taffrail::gateway::console::access
