// The clients of the registry's REST API.
#include <algorithm>

#include "sim/kafka/registry/registry_clients.h"
#include "sim/kafka/registry/registry_http.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim::schemas {
namespace {

constexpr int64_t kTicks = 40;
constexpr const char* kLastSubject = "last";
constexpr const char* kLevels[] = {
    "NONE",           "NONE", "NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE",
    "FULL_TRANSITIVE"};

}  // namespace

std::optional<Answer> RegistryClients::ask(User& u, const Query& query, bool is_caught_up) {
  const size_t index = begin_attempt(query, world_.name(gateways_.machine(u.gateway)));
  attempts_[index].may_be_stale = query.kind == Query::kGetId && !is_caught_up;
  const Result<http::Response> response =
      u.connections[u.gateway]->send(u.c.task, request_of(query), u.c.in(u.timeout));
  const std::optional<Answer> answer = response ? answer_in(*response, query) : std::nullopt;
  if (answer || (response && denies_effect(*response))) end_attempt(u.c, index, answer);
  if (!answer) last_failure_ = response ? response->body : response.error().text();
  if (!answer || query.kind != Query::kRegister) return answer;
  if (answer->code == 409) ++reached_["incompatible schemas refused"];
  highest_id_ = std::max(highest_id_, answer->number);
  if (answer->code == 200 && query.subject == kTypedSubject) typed_ids_.push_back(answer->number);
  return answer;
}

std::optional<Answer> RegistryClients::ask_any(User& u, const Query& query) {
  for (int tries = 0; tries < 3; ++tries) {
    if (std::optional<Answer> answer = ask(u, query)) return answer;
    u.gateway = (u.gateway + 1) % gateways_.size();
    if (!rest(u.c, 10_ms)) break;
  }
  return std::nullopt;
}

std::optional<Answer> RegistryClients::insist(User& u, const Query& query, bool is_caught_up) {
  const Instant since = world_.now();
  for (Wait wait(world_, "gateway", 60_s); !look() && !is_over_;) {
    if (std::optional<Answer> answer = ask(u, query, is_caught_up)) return answer;
    const std::string& gateway = world_.name(gateways_.machine(u.gateway));
    blame(wait.see(
        violated("liveness", "a gateway does not answer: {} fails {} with {}", gateway,
                 describe(query), last_failure_)
            .about(subject::topic(kTopic))
            .seen(world_.name(cluster_.client(0)), "begins to ask in a healed cluster", since)
            .seen(gateway, "still fails the request")));
    if (!u.c.runtime.sleep_for(u.c.task, 100_ms)) break;
  }
  return std::nullopt;
}

// The clients wake at the same instants, so that their requests race.
bool RegistryClients::await_tick(Client& c) const {
  const int64_t tick = std::max(options_.length / kTicks, 1_ms).ns;
  return c.runtime.sleep_for(c.task, Duration{tick - world_.now().ns % tick}) && rest(c, 300_us);
}

void RegistryClients::use_registry(User& u) {
  Stream& draws = u.c.draws;
  while (await_tick(u.c)) {
    u.gateway = static_cast<uint32_t>(draws.draw(gateways_.size(), "which gateway"));
    u.timeout = draws.hits(1, 8, "it waits long") ? 3_s : 1_ms * draws.draw_between(200, 700, "ms");
    const std::string& subject = subjects_[draws.draw(5, "which subject") / 2];
    if (draws.hits(2, 3, "it changes something")) change_something(u, subject);
    // The read follows an acknowledgement at once, and usually goes to another gateway.
    u.gateway = static_cast<uint32_t>(draws.draw(gateways_.size(), "which gateway"));
    if (draws.hits(1, 2, "it reads something")) read_something(u, subject);
  }
}

Shape RegistryClients::some_shape(Stream& draws, bool is_json) {
  if (shapes_.empty() || draws.hits(2, 3, "a new schema"))
    return shapes_.emplace_back(Shape::drawn(draws, is_json));
  return shapes_[shapes_.size() - 1 - draws.draw(std::min<size_t>(shapes_.size(), 4), "which one")];
}

void RegistryClients::change_something(User& u, const std::string& subject) {
  Stream& draws = u.c.draws;
  const uint64_t lot = draws.draw(20, "which change");
  if (lot < 11) {
    const Shape shape = some_shape(draws, /*is_json=*/subject == subjects_.back());
    const std::optional<Answer> answer = ask_any(u, {Query::kRegister, subject, shape});
    if (options_.validates && subject == kTypedSubject && answer && answer->code == 200 &&
        draws.hits(1, 2, "it uses the id at once"))
      produce_with(u.c, answer->number);
  } else if (lot < 16) {
    Query query{Query::kDeleteVersion, subject};
    if (draws.hits(1, 2, "by its number"))
      query.number = static_cast<int32_t>(draws.draw_between(1, 4, "which version"));
    const std::optional<Answer> answer = ask_any(u, query);
    if (answer && answer->code == 200) query.number = answer->number;
    query.is_thorough = true;
    if (query.number != 0 && draws.hits(2, 3, "permanently")) ask_any(u, query);
  } else if (lot < 17) {
    Query query{Query::kDeleteSubject, subject};
    ask_any(u, query);
    query.is_thorough = true;
    if (draws.hits(2, 3, "permanently")) ask_any(u, query);
  } else if (draws.hits(1, 4, "the level is deleted")) {
    ask_any(u, {Query::kDeleteLevel, subject});
  } else {
    Query query{Query::kSetLevel, draws.hits(1, 4, "the global level") ? "" : subject};
    query.level = kLevels[draws.draw(std::size(kLevels), "which level")];
    ask_any(u, query);
  }
}

void RegistryClients::read_something(User& u, const std::string& subject) {
  constexpr Query::Kind kKinds[] = {Query::kLookUp,   Query::kGetVersion, Query::kGetId,
                                    Query::kGetLevel, Query::kList,       Query::kList};
  Stream& draws = u.c.draws;
  Query query{kKinds[draws.draw(std::size(kKinds), "which read")], subject};
  if (query.kind == Query::kLookUp) query.shape = some_shape(draws, /*is_json=*/false);
  if (query.kind == Query::kGetVersion)
    query.number = static_cast<int32_t>(draws.draw(3, "which version"));
  if (query.kind == Query::kGetId)
    query.number = std::max(1, highest_id_ + static_cast<int32_t>(draws.draw_between(-3, 1, "id")));
  if (query.kind == Query::kList) query.is_thorough = draws.hits(1, 2, "with deleted versions");
  ask_any(u, query);
}

std::optional<Answer> RegistryClients::register_new(User& u, const std::string& subject) {
  return insist(u, {Query::kRegister, subject, {.serial = ++last_serial_}});
}

void RegistryClients::erase_subject(User& u, const std::string& subject) {
  insist(u, {Query::kDeleteSubject, subject});
  insist(u, {.kind = Query::kDeleteSubject, .subject = subject, .is_thorough = true});
}

// The lists make the gateway catch up, so it must not serve a deleted id afterwards.
void RegistryClients::read_everything(User& u) {
  insist(u, {.kind = Query::kList});
  insist(u, {.kind = Query::kList, .is_thorough = true});
  for (const std::string& subject : subjects_) insist(u, {Query::kGetLevel, subject});
  for (int left = 3; left > 0; --left) {
    const auto id = static_cast<int32_t>(u.c.draws.draw_between(1, highest_id_, "which id"));
    insist(u, {.kind = Query::kGetId, .number = id}, /*is_caught_up=*/true);
  }
}

// Each registration reaches the end of the log, so the reads after it have to show all of the log.
// The highest ids are then deleted and compacted away, and a gateway starts from the rest.
void RegistryClients::compare_gateways(User& u) {
  for (u.gateway = 0; u.gateway < gateways_.size(); ++u.gateway) {
    register_new(u, kLastSubject);
    read_everything(u);
  }
  u.gateway = static_cast<uint32_t>(u.c.draws.draw(gateways_.size(), "which gateway"));
  if (options_.validates) outlive_schema(u);
  erase_subject(u, kLastSubject);
  const Offset end = moment().log_end;
  persist(u.c, 2_s, [&] { return forgotten_below() >= end; });
  world_.restart(gateways_.machine(u.gateway));
  (void)u.c.runtime.sleep_for(u.c.task, 1_ms);
  read_everything(u);
  register_new(u, kLastSubject);
}

}  // namespace taffrail::sim::schemas
