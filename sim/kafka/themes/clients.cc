#include "sim/kafka/themes/clients.h"

#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/security.h"

namespace taffrail::sim {

void add_audited_clients(Scenario& scenario) {
  Trace unused;
  Tape tape(scenario.seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "main clients"});
  constexpr const char* kMain[] = {
      nullptr,           nullptr,           "clients.writes",   "clients.writes",  "clients.writes",
      "clients.members", "clients.members", "clients.pipeline", "clients.pipeline"};
  add_audited_clients(scenario, kMain[draws.draw(std::size(kMain), "which clients")]);
}

void add_audited_clients(Scenario& scenario, const char* main) {
  Trace unused;
  Tape tape(scenario.seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "audited clients"});
  scenario.stated["audit"] = 1;
  if (main != nullptr) scenario.stated[main] = 1;
  const bool has_more_to_read = main != nullptr || scenario.transactions > 0 || scenario.compaction;
  if (draws.hits(has_more_to_read ? 3 : 1, 4, "drawn reads")) scenario.stated["clients.reads"] = 1;
  if (draws.hits(1, 2, "drawn versions")) scenario.stated["clients.versions"] = 1;
}

bool has_clients(const Scenario& scenario, std::string_view setting) {
  const auto is_on = [&](std::string_view name) {
    const auto stated = scenario.stated.find(name);
    return stated != scenario.stated.end() && stated->second != 0;
  };
  // The oracle for the expiry of offsets knows only the group of `members`.
  const bool commits = setting != "clients.reads" && setting != "clients.versions";
  return is_on("audit") && is_on(setting) && !(commits && scenario.retention > Duration{});
}

bool has_drawn_transactions(const Scenario& scenario) {
  return has_clients(scenario, "clients.writes") || has_clients(scenario, "clients.pipeline") ||
         has_clients(scenario, "clients.members") || has_access_clients(scenario);
}

bool has_drawn_groups(const Scenario& scenario) {
  return has_drawn_transactions(scenario) || has_clients(scenario, "clients.members") ||
         has_queues(scenario) || has_streams_group(scenario);
}

}  // namespace taffrail::sim
