#include "sim/kafka/access/access_workload.h"

#include <fmt/core.h>

#include <algorithm>

#include "crypto/digest.h"
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/delete_acls.h"
#include "protocol/messages/find_coordinator.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "sim/kafka/access/probes.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

constexpr int kAccessUsers = 2;
constexpr int kFirstRules = 24;

// Rules for everybody name only the zone, so that the ordinary clients keep their rights.
security::Rule drawn_rule(Prober& p) {
  using enum security::Operation;
  using security::ResourceType;
  security::Rule rule;
  const bool for_everybody = p.one_in(3);
  rule.principal = fmt::format("User:{}", for_everybody ? "*" : p.one_of(kZoneUsers));
  const bool for_team = !for_everybody && p.one_in(3);
  if (for_team) rule.principal = fmt::format("Group:{}", p.one_of(kZoneTeams));
  rule.type = p.one_of({ResourceType::kTopic, ResourceType::kTopic, ResourceType::kTopic,
                        ResourceType::kTopic, ResourceType::kGroup, ResourceType::kGroup,
                        ResourceType::kTransactionalId, ResourceType::kTransactionalId,
                        ResourceType::kCluster, ResourceType::kCluster, ResourceType::kUser,
                        ResourceType::kDelegationToken});
  const bool denies =
      p.one_in(for_team ? 3 : 6) && !(for_everybody && rule.type == ResourceType::kCluster);
  if (denies) rule.permission = security::Permission::kDeny;
  if (p.one_in(6)) rule.host = p.one_in(2) ? p.host() : "10.0.0.0/8";
  if (rule.type == ResourceType::kTopic) {
    rule.name = p.one_of(kZoneTopics);
    rule.operation = p.one_of({kRead, kRead, kWrite, kWrite, kCreate, kDelete, kAlter, kDescribe,
                               kDescribeConfigs, kAlterConfigs, kAll});
  } else if (rule.type == ResourceType::kGroup) {
    rule.name = p.one_of(kZoneGroups);
    rule.operation = p.one_of({kRead, kRead, kDelete, kDescribe, kAlterConfigs, kAll});
  } else if (rule.type == ResourceType::kTransactionalId) {
    rule.name = p.one_of(kZoneTransactions);
    rule.operation = p.one_of({kWrite, kWrite, kDescribe, kAll});
  } else if (rule.type == ResourceType::kCluster) {
    rule.name = security::kClusterName;
    rule.operation = p.one_of({kAlter, kDescribe, kAlterConfigs, kDescribeConfigs, kCreate,
                               kClusterAction, kIdempotentWrite, kAll});
  } else {
    rule.name =
        rule.type == ResourceType::kUser ? fmt::format("User:{}", p.one_of(kZoneUsers)) : "*";
    rule.operation =
        rule.type == ResourceType::kUser ? p.one_of({kCreateTokens, kDescribeTokens}) : kDescribe;
  }
  if (!rule.name.starts_with(kZonePrefix)) return rule;
  const uint64_t reach = p.draws.draw(6, "which pattern");
  if (reach < 3) rule.pattern = security::PatternType::kPrefixed;
  if (reach < 2) rule.name = kZonePrefix;
  if (reach == 3 && !for_everybody) rule.name = "*";
  return rule;
}

class AccessWorkload final : public ClientActivity {
 public:
  AccessWorkload(SimCluster& cluster, Keyring& keyring, SecretWatch& secrets,
                 const AppliedLogs& applied, AccessOptions options)
      : ClientActivity(cluster, kFirstAccessStream, options.length),
        applied_(applied),
        pause_(options.length / 200),
        log_(cluster, options.clocks_jump),
        judge_(world_, log_),
        zone_{cluster, keyring,  secrets,          log_,
              judge_,  reached_, options.replicas, options.may_auto_create ? 1 : 0} {
    for (const AccessProbe& probe : all_access_probes())
      probes_.insert(probes_.end(), probe.weight, probe);
    if (!keyring.options().tls)
      zone_.passwords.push_back({.kind = Proof::Kind::kStored,
                                 .user = kFirstUser,
                                 .mechanism = security::Mechanism::kScramSha256,
                                 .salt = kFirstUserSalt,
                                 .salted = kFirstUserSalted});
  }

  void start() override;
  std::optional<Violation> look() override { return judge_.violation(); }
  std::optional<Violation> finish() override { return await_clients(); }
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

 private:
  Prober as_root(Client& c) {
    const std::string name(kRootUser);
    return {
        zone_, c.task, c.runtime, c.draws, {.user = name, .password = Keyring::password_of(name)}};
  }
  uint32_t any_broker(Client& c) const {
    return static_cast<uint32_t>(c.draws.draw(cluster_.broker_count(), "which broker"));
  }
  const AccessState& present() const {
    return log_.states(log_.newest_index(), log_.newest_index()).front();
  }

  void feed(Client& c);
  void administrate(Client& c);
  void add_rules(Prober& root, const std::vector<security::Rule>& rules);
  void remove_rules(Prober& root, const security::Rule& rule, bool of_its_resource);
  void change_rules(Prober& root);
  void set_password(Prober& root, const std::string& user);
  void delete_user(Prober& root, const std::string& user);
  void log_out(Client& c, Prober& root);
  void switch_strictness(Prober& root);
  void expect(Prober& root, const std::function<bool(const AccessState&)>& has_effect);
  Proof drawn_proof(Client& c, bool may_be_certificate);
  void use(Client& c);
  void race_for_new_topic(Prober& user);
  void cheat(Client& c);
  void check_first_user();

  const AppliedLogs& applied_;
  const Duration pause_;  ///< Between two requests of a user, on average.
  AccessLog log_;
  AccessJudge judge_;
  Zone zone_;
  std::vector<AccessProbe> probes_;
  std::optional<Proof> certificate_;
  bool has_topics_ = false;
  bool wants_new_topic_ = false;  ///< The administrator is to create the third topic anew.
};

void AccessWorkload::start() {
  spawn("access/feeder", [this](Client& c) { feed(c); });
  spawn("access/administrator", [this](Client& c) { administrate(c); });
  spawn("access/cheat", [this](Client& c) { cheat(c); });
  for (int i = 0; i < kAccessUsers; ++i) spawn("access/user", [this](Client& c) { use(c); });
}

// Creates the topics, those of the coordinators too, and then gives long polls something to read.
void AccessWorkload::feed(Client& c) {
  has_topics_ = create(c, {kZoneTopics[0], 1, zone_.replicas}) &&
                create(c, {kZoneTopics[1], 1, zone_.replicas});
  if (!has_topics_) return;
  Prober root = as_root(c);
  for (const auto type :
       {protocol::CoordinatorType::kGroup, protocol::CoordinatorType::kTransaction})
    root.send(protocol::FindCoordinatorRequest{"zone", type}, 3, {});
  while (rest(c, pause_ * 4)) probe_produce(root, /*crafted=*/false);
  root.close();
}

void AccessWorkload::administrate(Client& c) {
  Prober root = as_root(c);
  while (rest(c, pause_ * 2)) {
    if (root.one_in(10) || !cluster_.serving(root.broker)) root.broker = any_broker(c);
    const std::string user = kZoneUsers[c.draws.draw(2, "which stored user")];
    const uint64_t step = c.draws.draw(20, "which change");
    if (present().rules.size() < kFirstRules) {
      std::vector<security::Rule> rules;
      for (int i = 0; i < kFirstRules; ++i) rules.push_back(drawn_rule(root));
      add_rules(root, rules);
    } else if (std::exchange(wants_new_topic_, false)) {
      if (present().topics.contains(kZoneTopics[2])) probe_delete_topic(root, /*by_id=*/false);
      probe_create_topic(root, /*validate_only=*/false);
    } else if (step == 0 || (step < 12 && !present().users.contains(user))) {
      set_password(root, user);
    } else if (step == 1) {
      delete_user(root, user);
    } else if (step == 2 || (step < 12 && zone_.tokens.empty())) {
      probe_create_token(root);
    } else if (step == 3) {
      probe_change_token(root);
    } else if (step == 12) {
      log_out(c, root);
    } else if (step == 13 && (present().is_lenient || root.one_in(2))) {
      switch_strictness(root);
    } else {
      change_rules(root);
    }
  }
  root.close();
}

// An acknowledged change holds at some entry up to the response.
void AccessWorkload::expect(Prober& root,
                            const std::function<bool(const AccessState&)>& has_effect) {
  if (std::ranges::none_of(log_.states(root.call.window), has_effect))
    judge_.wrongly_served(root.call, "gets no error", "the change has no effect");
}

void AccessWorkload::add_rules(Prober& root, const std::vector<security::Rule>& rules) {
  protocol::CreateAclsRequest request;
  for (const security::Rule& rule : rules) request.creations.push_back(creation_of(rule));
  const auto response = root.ask(request, {});
  for (size_t i = 0; response && i < rules.size(); ++i) {
    if (response->results.at(i).error_code != protocol::ErrorCode::kNone) continue;
    ++reached_["rules changed"];
    expect(root,
           [&](const AccessState& state) { return std::ranges::count(state.rules, rules[i]); });
  }
}

void AccessWorkload::remove_rules(Prober& root, const security::Rule& rule, bool of_its_resource) {
  const auto exact = creation_of(rule);
  protocol::DeleteAclsRequest request;
  request.filters.push_back({exact.resource_type, rule.name, exact.resource_pattern_type,
                             rule.principal, rule.host, exact.operation, exact.permission_type});
  if (of_its_resource) request.filters[0].operation = request.filters[0].permission_type = 1;
  const auto response = root.ask(request, {});
  if (!response || response->filter_results.at(0).error_code != protocol::ErrorCode::kNone) return;
  ++reached_["rules changed"];
  expect(root,
         [&](const AccessState& state) { return std::ranges::count(state.rules, rule) == 0; });
}

// The right to read the first topic changes most often, because polls wait there.
void AccessWorkload::change_rules(Prober& root) {
  std::vector<security::Rule> own = present().rules;
  std::erase_if(own, [](const auto& rule) { return rule.principal.ends_with(kAppUser); });
  const security::Rule no_reading{.name = kZoneTopics[0],
                                  .principal = "User:*",
                                  .operation = security::Operation::kRead,
                                  .permission = security::Permission::kDeny};
  if (std::ranges::count(own, no_reading) > 0) return remove_rules(root, no_reading, false);
  if (root.one_in(4)) return add_rules(root, {no_reading});
  if (own.empty() || root.one_in(2)) {
    std::vector<security::Rule> rules{drawn_rule(root)};
    rules.push_back(drawn_rule(root));
    return add_rules(root, rules);
  }
  const security::Rule& rule = own[root.draws.draw(own.size(), "which rule")];
  remove_rules(root, rule, root.one_in(3));
}

// The request carries only the hash of a password, and no broker can tell whether a password has
// that hash. Most are therefore made up, which saves the time for hashing. PLAIN needs a real one.
void AccessWorkload::set_password(Prober& root, const std::string& user) {
  const bool is_long = root.one_in(2);
  const size_t number = zone_.passwords.size();
  Proof proof{
      .kind = Proof::Kind::kStored,
      .user = user,
      .mechanism = is_long ? security::Mechanism::kScramSha512 : security::Mechanism::kScramSha256,
      .password = fmt::format("{}{}", kSecretMark, number),
      .salt = fmt::format("salt-{}", number)};
  proof.salted = fmt::format("{:.<{}}", proof.password, is_long ? 64 : 32);
  if (root.one_in(12)) {
    proof.mechanism = security::Mechanism::kPlain;
    proof.salted = crypto::pbkdf2(is_long ? crypto::Hash::kSha512 : crypto::Hash::kSha256,
                                  proof.password, proof.salt, security::kIterationsMin);
  }
  zone_.passwords.push_back(proof);
  const auto hash = is_long ? security::ScramHash::kSha512 : security::ScramHash::kSha256;
  protocol::AlterUserScramCredentialsRequest request;
  request.upsertions.push_back({user, std::to_underlying(hash), security::kIterationsMin,
                                Slice(proof.salt), Slice(proof.salted)});
  const auto response = root.ask(request, {});
  if (response && response->results.at(0).error_code == protocol::ErrorCode::kNone)
    expect(root, [&](const AccessState& state) {
      const auto keys = state.users.find(user);
      return keys != state.users.end() && keys->second.contains(hash) &&
             keys->second.at(hash) == proof.salt;
    });
}

// Kafka's protocol takes one change of a user in a request.
void AccessWorkload::delete_user(Prober& root, const std::string& user) {
  for (const auto hash : {security::ScramHash::kSha256, security::ScramHash::kSha512}) {
    const auto lacks_keys = [&](const AccessState& state) {
      return !state.users.contains(user) || !state.users.at(user).contains(hash);
    };
    if (lacks_keys(present())) continue;
    protocol::AlterUserScramCredentialsRequest request;
    request.deletions.push_back({user, std::to_underlying(hash)});
    const auto response = root.ask(request, {});
    if (response && response->results.at(0).error_code == protocol::ErrorCode::kNone)
      expect(root, lacks_keys);
  }
}

// The user then comes back with a token from just before the logout.
void AccessWorkload::log_out(Client& c, Prober& root) {
  const std::string user = root.one_of(kZoneUsers);
  const auto response = root.ask(protocol::AlterUserScramCredentialsRequest{.logout = user}, {});
  if (!response || response->results.at(0).error_code != protocol::ErrorCode::kNone) return;
  ++reached_["users logged out"];
  expect(root, [&](const AccessState& state) {
    return state.logout_of("User:" + user).ms == response->logout_ms;
  });
  Prober late(zone_, c.task, c.runtime, c.draws,
              {.kind = Proof::Kind::kBearer,
               .user = user,
               .mechanism = security::Mechanism::kOauthBearer,
               .expires = zone_.keyring.never(),
               .issued_s = response->logout_ms / 1000});
  late.broker = any_broker(c);
  late.ask(protocol::ApiVersionsRequest(), {});
  late.close();
}

void AccessWorkload::switch_strictness(Prober& root) {
  protocol::IncrementalAlterConfigsRequest request;
  request.resources.push_back({protocol::ConfigResourceType::kBroker, ""});
  request.resources[0].configs.push_back(
      {"taffrail.strict", protocol::AlterConfigOp::kSet, present().is_lenient ? "true" : "false"});
  root.ask(request, {});
}

// Half of the tokens and certificates expire within seconds by one broker's clock, or just have.
Proof AccessWorkload::drawn_proof(Client& c, bool may_be_certificate) {
  const auto recent = [&](const std::vector<Proof>& proofs) {
    return proofs[proofs.size() - 1 - c.draws.draw(std::min<size_t>(proofs.size(), 3), "which")];
  };
  const uint64_t kind = c.draws.draw(12, "which kind of login");
  if (kind < 5 && !zone_.passwords.empty()) return recent(zone_.passwords);
  if (kind < 7 && !zone_.tokens.empty() && c.draws.hits(2, 3, "a token"))
    return recent(zone_.tokens);
  const std::string user = kZoneUsers[c.draws.draw(std::size(kZoneUsers), "which user")];
  const WallTime now = log_.open(any_broker(c)).earliest;
  WallTime expires = zone_.keyring.never();
  if (now.ms > 0 && c.draws.hits(1, 2, "it expires"))
    expires.ms = (now.ms / 1000 + c.draws.draw_between(0, 2, "seconds")) * 1000;
  if (kind >= 10 && may_be_certificate && zone_.keyring.options().tls) {
    if (!certificate_)
      certificate_ = {.kind = Proof::Kind::kCertificate,
                      .user = user,
                      .expires = expires,
                      .tls = zone_.keyring.certified(user, expires)};
    return *certificate_;
  }
  if (kind >= 7)
    return {
        .kind = Proof::Kind::kBearer,
        .user = user,
        .mechanism = security::Mechanism::kOauthBearer,
        .expires = {expires.ms + kBearerSkew.ms()},
        .issued_s = std::max<int64_t>(now.ms / 1000, 4) + c.draws.draw_between(-3, 2, "issued")};
  return {.user = std::string(kFileUser), .password = Keyring::password_of(kFileUser)};
}

void AccessWorkload::use(Client& c) {
  while (rest(c, pause_)) {
    if (!has_topics_) continue;
    Prober user(zone_, c.task, c.runtime, c.draws, drawn_proof(c, true));
    // A login that is about to end tries to outlive itself.
    if (user.proof().expires < zone_.keyring.never()) probe_create_token(user);
    int64_t left = c.draws.draw_between(5, 60, "requests of this user");
    for (; left > 0 && !user.was_refused() && rest(c, pause_); --left) {
      if (user.one_in(4) || !cluster_.serving(user.broker)) user.broker = any_broker(c);
      probes_[c.draws.draw(probes_.size(), "which request")].run(user);
    }
    user.close();
  }
}

// The user learns the id of a topic as soon as it is committed, often before its broker does.
void AccessWorkload::race_for_new_topic(Prober& user) {
  if (!user.ask(protocol::ApiVersionsRequest(), {})) return;
  wants_new_topic_ = true;
  const TopicId old_id = log_.topic_id(kZoneTopics[2]);
  for (int polls = 0; polls < 500 && log_.topic_id(kZoneTopics[2]) == old_id; ++polls)
    user.pause(wants_new_topic_ ? 2_ms : 200_us);
  if (log_.topic_id(kZoneTopics[2]) != old_id) ++reached_["new topic ids tried"];
  probe_delete_topic(user, /*by_id=*/true);
}

void AccessWorkload::cheat(Client& c) {
  while (rest(c, pause_ * 10)) {
    if (!has_topics_) continue;
    Prober user(zone_, c.task, c.runtime, c.draws, drawn_proof(c, false));
    user.broker = any_broker(c);
    if (user.one_in(8))
      race_for_new_topic(user);
    else
      user.cheat();
    user.close();
  }
}

// A restart must not bring back a first password that was deleted or changed.
void AccessWorkload::check_first_user() {
  bool was_stored = false;
  bool was_withdrawn = false;
  for (const AccessState& state : log_.states(LogIndex(0), log_.newest_index())) {
    const auto user = state.users.find(kFirstUser);
    const bool is_stored =
        user != state.users.end() && user->second.begin()->second == kFirstUserSalt;
    if (is_stored && was_withdrawn)
      judge_.wrongly_served({{"a node", "a node"},
                             "the first users",
                             {.sent = state.since, .first = state.index, .last = state.index}},
                            "stores them again", "their password was withdrawn");
    was_withdrawn = was_withdrawn || (was_stored && !is_stored);
    was_stored = is_stored;
  }
}

std::vector<Violation> AccessWorkload::judge() {
  check_first_user();
  judge_.check_effects(applied_);
  return ClientActivity::judge();
}

void AccessWorkload::count(std::map<std::string, uint64_t>& reached) const {
  ClientActivity::count(reached);
  reached["requests allowed"] = judge_.allowed();
  reached["requests refused"] = judge_.refused();
}

}  // namespace

protocol::CreateAclsRequest::Creation creation_of(const security::Rule& rule) {
  return {std::to_underlying(rule.type),
          rule.name,
          std::to_underlying(rule.pattern),
          rule.principal,
          rule.host,
          std::to_underlying(rule.operation),
          std::to_underlying(rule.permission)};
}

std::unique_ptr<Activity> make_access_workload(SimCluster& cluster, Keyring& keyring,
                                               SecretWatch& secrets, const AppliedLogs& applied,
                                               AccessOptions options) {
  return std::make_unique<AccessWorkload>(cluster, keyring, secrets, applied, options);
}

}  // namespace taffrail::sim
