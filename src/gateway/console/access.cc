#include "gateway/console/access.h"

#include <fmt/core.h>

#include "admin/access/rules.h"
#include "client/admin/access_admin.h"
#include "client/security.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::access {
namespace {

constexpr Duration kConfirmationTime = 3_s;
constexpr size_t kNameBytesMax = INT16_MAX;

}  // namespace

Refusal refusal_for(const Error& error) {
  return error.code == Errc::kInvalid ? Refusal{400, error.message} : refusal_of(error);
}

Outcome<> check_length(std::string_view what, std::string_view name) {
  if (name.size() <= kNameBytesMax) return {};
  return refuse(400, fmt::format("The {} is longer than {} bytes.", what, kNameBytesMax));
}

Outcome<std::vector<admin::RegisteredBroker>> reach_brokers(Task& task, Call& call) {
  for (Duration time = 2_s;; time = time * 2) {
    auto brokers =
        admin::registered_brokers(task, call.caller->cluster(), call.services.runtime.now() + time);
    if (brokers || time > 2_s * 2 || refusal_of(brokers.error()).code != rest::kRetriable ||
        task.cancelled())
      return or_refusal(std::move(brokers));
  }
}

json::Value Rulebook::mode() const {
  if (is_off()) return "off";
  if (!state.settings_unknown.empty()) return {};
  return state.config.acls == security::AclMode::kWarn ? "warn" : "enforce";
}

Outcome<Rulebook> read_rulebook(Task& task, Call& call, Indexing indexing) {
  client::Cluster& cluster = call.caller->cluster();
  Rulebook book;
  book.brokers = TRY(reach_brokers(task, call));
  auto rules = client::AccessAdmin(cluster).rules(task, {}, call.deadline);
  if (!rules && rules.error().code == Errc::kUnsupported) return book;
  book.rules = TRY(or_refusal(std::move(rules)));
  const std::vector<security::Rule> none;
  book.state = admin::access_state(task, cluster, book.brokers,
                                   indexing == Indexing::kAll ? book.rules : none);
  return book;
}

bool has_login(Call& call) {
  const client::ClientSecurity* own = call.caller->cluster().options().connection.security.get();
  return own != nullptr && own->mechanism.has_value();
}

json::Array notes_json(const std::vector<std::string>& lines) {
  json::Array notes;
  for (const std::string& line : lines) {
    const size_t colon = line.find(": ");
    notes.emplace_back(
        json::Object{{"level", line.substr(0, colon)}, {"text", line.substr(colon + 2)}});
  }
  return notes;
}

Outcome<json::Array> await_brokers(Task& task, Call& call,
                                   const std::vector<admin::RegisteredBroker>& brokers,
                                   const admin::AwaitedChange& change) {
  Runtime& runtime = call.services.runtime;
  const auto unconfirmed = TRY(or_refusal(admin::await_every_broker(
      task, runtime, brokers, change, runtime.now() + kConfirmationTime)));
  json::Array items;
  for (const admin::UnconfirmedBroker& broker : unconfirmed)
    items.emplace_back(json::Object{{"broker", broker.id.value}, {"text", broker.text}});
  return items;
}

}  // namespace taffrail::gateway::console::access
