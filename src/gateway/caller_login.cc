#include "gateway/caller_login.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/login.h"
#include "client/memory_account.h"
#include "client/producer/producer.h"
#include "client/security.h"
#include "protocol/messages/describe_acls.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/metadata.h"
#include "security/identity.h"

namespace taffrail::gateway {
namespace {

const NoteKind kNoteCallerLogin("gateway.login");
const NoteKind kNoteCallerRefused("gateway.login_refused");
const NoteKind kNoteCallerOutage("gateway.no_broker");

constexpr Duration kOneBrokerTime = 4_s;
constexpr Duration kAllBrokersTime = 10_s;
// A request that can be answered from memory waits only so long for a broker.
constexpr Duration kFallbackAfter = 2_s;
constexpr Duration kAttemptPause = 250_ms;
// A list may leave out a subject for so long after its right was granted.
constexpr Duration kDenialTime = 1_s;
constexpr size_t kTopicsInQuestion = 500;
constexpr size_t kAskedNameBytesMax = INT16_MAX;
// The login that exceeds the memory for all rights forgets its own, unless they are few.
constexpr size_t kRightsBytesMax = 32_MiB;
constexpr size_t kOwnRightsBytes = 16_KiB;
constexpr size_t kRightsEntryBytes = 96;

// A broker that reports nothing grants nothing.
security::Operations operations_in(int32_t reported) {
  return reported < 0 ? 0 : static_cast<security::Operations>(reported);
}

// A certificate that is rejected is kRefused too, but says nothing about the caller.
bool refuses_credentials(const Error& error) {
  return error.code == Errc::kRefused &&
         client::kafka_code(error) == protocol::ErrorCode::kSaslAuthenticationFailed;
}

}  // namespace

bool only_reads(security::Operation operation) {
  using enum security::Operation;
  return operation == kRead || operation == kDescribe || operation == kDescribeConfigs;
}

std::string_view topic_of_subject(std::string_view subject) {
  for (const std::string_view suffix : {"-key", "-value"})
    if (subject.size() > suffix.size() && subject.ends_with(suffix))
      return subject.substr(0, subject.size() - suffix.size());
  return subject;
}

CallerLogin::CallerLogin(Runtime& runtime, KnownBrokers& brokers, client::ClusterOptions options,
                         std::vector<Security> forms, std::string principal)
    : runtime_(runtime), brokers_(brokers), options_(std::move(options)), forms_(std::move(forms)) {
  set_principal(std::move(principal));
  options_.connection.relayed = true;  // Brokers must not take our address for the caller's.
  options_.connection.salted_password = std::make_shared<client::SaltedPassword>();
  for (const Endpoint& at : options_.bootstrap)
    if (std::ranges::count(brokers_.addresses, at) == 0) brokers_.addresses.push_back(at);
}

CallerLogin::~CallerLogin() = default;

void CallerLogin::set_principal(std::string principal) {
  principal_ = std::move(principal);
  const bool has_name = !is_anonymous() && principal_.starts_with(security::kUserPrefix);
  name_ = has_name ? principal_.substr(security::kUserPrefix.size()) : "";
}

bool CallerLogin::is_token() const {
  return !is_anonymous() && forms_.front()->mechanism == security::Mechanism::kOauthBearer;
}

void CallerLogin::close(Task& task) {
  scope_.cancel();
  scope_.join(task);
  if (producer_) producer_->close(task);
  if (producer_cluster_) producer_cluster_->close(task);
  if (cluster_) cluster_->close(task);
  if (connection_) connection_->close(task);
  forget_rights();
}

client::Cluster& CallerLogin::made_cluster(std::unique_ptr<client::Cluster>& cluster) {
  if (cluster == nullptr) {
    client::ClusterOptions options = options_;
    options.bootstrap = brokers_.addresses;
    if (auto& memory = options.connection.memory) memory = memory->share_of(principal_);
    cluster = std::make_unique<client::Cluster>(runtime_, std::move(options));
  }
  return *cluster;
}

client::Cluster& CallerLogin::cluster() { return made_cluster(cluster_); }
client::Cluster& CallerLogin::producer_cluster() { return made_cluster(producer_cluster_); }

client::Producer& CallerLogin::producer() {
  if (producer_ == nullptr)
    producer_ = std::make_unique<client::Producer>(producer_cluster(),
                                                   client::ProducerOptions{.idle_max = 60_s});
  return *producer_;
}

Outcome<> CallerLogin::confirm(Task& task, bool is_reading) {
  if (ended_) return std::unexpected(*ended_);
  if (is_anonymous()) return {};
  // A broker closes the connection of a login that it has ended, but also when it stops.
  const bool has_fallback = is_within(confirmed_at_, is_reading ? kOutageTime : kLoginTime);
  const Outcome<> connected = await_connection(task, has_fallback);
  return has_fallback && !ended_ ? Outcome<>() : connected;
}

void CallerLogin::confirm_soon(Duration within) {
  if (!ended_ && !is_attempting_ && !is_within(confirmed_at_, kLoginTime - within)) start_attempt();
}

// Until there is an open connection whose login is recent.
Outcome<> CallerLogin::await_connection(Task& task, bool has_fallback) {
  const Instant deadline = runtime_.now() + kAllBrokersTime;
  for (;;) {
    if (ended_) return std::unexpected(*ended_);
    if (is_within(confirmed_at_, kLoginTime) && connection_->is_open()) return {};
    if (task.cancelled() || runtime_.now() >= deadline) break;
    const Instant next_attempt = attempt_began_ + kAttemptPause;
    if (!is_attempting_ && runtime_.now() >= next_attempt) start_attempt();
    const Instant until = !is_attempting_ ? next_attempt
                          : has_fallback  ? attempt_began_ + kFallbackAfter
                                          : deadline;
    if (runtime_.now() >= until || (has_fallback && has_failed_ && !is_attempting_)) break;
    (void)attempt_ended_.wait(task, std::min(until, deadline));
    if (has_fallback && has_failed_ && !is_attempting_ && !ended_) break;
  }
  return refuse(rest::kRetriable,
                "The login and the rights cannot be checked, because no "
                "broker responds. The gateway's log has the reason.");
}

// The attempt has a fiber of its own, so that a request can stop waiting for it.
void CallerLogin::start_attempt() {
  is_attempting_ = true;
  attempt_began_ = runtime_.now();
  runtime_.spawn(scope_, "gateway/login", [this](Task& task) {
    attempt(task);
    is_attempting_ = false;
    attempt_ended_.notify_all();
  });
}

void CallerLogin::attempt(Task& task) {
  const Instant deadline = attempt_began_ + kAllBrokersTime;
  std::optional<Error> worst;
  std::vector<Endpoint> addresses = brokers_.addresses;
  if (const auto first = brokers_.in_contact ? brokers_.in_contact() : std::nullopt) {
    std::erase(addresses, *first);
    addresses.insert(addresses.begin(), *first);
  }
  for (const Endpoint& at : addresses) {
    if (worst && runtime_.now() >= deadline) break;
    const Result<> done = log_in_at(task, at, std::min(deadline, runtime_.now() + kOneBrokerTime));
    if (done) {
      has_failed_ = false;
      runtime_.note(kNoteCallerLogin, [&](Note& note) {
        note.says("confirms the login of the caller \"{}\" at {}", escaped(name_), at.text());
      });
      return;
    }
    if (task.cancelled()) return;
    if (refuses_credentials(done.error())) {
      runtime_.note(kNoteCallerRefused, [&](Note& note) {
        note.says("finds that {} refuses the caller \"{}\"", at.text(), escaped(name_));
      });
      ended_ = {401, "The brokers have refused the password or the token."};
      return;
    }
    if (!worst || done.error().code == Errc::kRefused) worst = done.error();
    if (std::erase(brokers_.addresses, at) > 0) brokers_.addresses.push_back(at);
  }
  has_failed_ = true;
  const std::string why = worst ? worst->message : "no address is known";
  runtime_.note(kNoteCallerOutage,
                [&](Note& note) { note.says("cannot confirm the login of a caller: {}", why); });
  if (!is_within(brokers_.warned_at, 60_s)) {
    brokers_.warned_at = runtime_.now();
    runtime_.log().warn("gateway", "cannot check logins and rights at any broker: {}", why);
  }
  // Waiting does not mend a rejected certificate, so the requests fail at once.
  if (worst && worst->code == Errc::kRefused)
    ended_ = {rest::kRetriable,
              "The gateway cannot connect to the brokers. Its log has the reason."};
}

Result<> CallerLogin::log_in_at(Task& task, const Endpoint& at, Instant deadline) {
  const Instant began = runtime_.now();
  Result<Link> made = fail(Errc::kRefused);
  // A user may have a password for only one of the mechanisms.
  for (size_t i = 0; i == 0 || (i < forms_.size() && !made && refuses_credentials(made.error()));
       ++i) {
    if (!forms_.empty()) options_.connection.security = forms_[i];
    made = client::KafkaConnection::dial(task, runtime_, at, options_.connection, deadline);
  }
  const Link connection = TRY(std::move(made));
  if (Result<> greeted = greet(task, *connection, deadline); !greeted) {
    connection->close(task);
    return greeted;
  }
  if (!forms_.empty()) forms_ = {options_.connection.security};
  confirmed_at_ = began;
  replaced_ = std::exchange(connection_, connection);
  if (replaced_) replaced_->close(task);
  replaced_.reset();
  return {};
}

// Learns the other brokers, for the time when this broker is down.
Result<> CallerLogin::greet(Task& task, client::KafkaConnection& connection, Instant deadline) {
  const Instant began = runtime_.now();
  protocol::DescribeClusterRequest request;
  request.include_cluster_authorized_operations = true;
  const auto cluster = TRY(connection.call(task, request, deadline));
  on_cluster_ = {operations_in(cluster.cluster_authorized_operations), began,
                 operations_in(cluster.warned_operations)};
  if (!cluster.principal.empty()) set_principal(cluster.principal);
  if (cluster.logout_age_ms > 0)
    logged_out_at_ = began - Duration::from_ms(std::min<int64_t>(cluster.logout_age_ms, INT32_MAX));
  std::vector<Endpoint> addresses{connection.peer()};
  const auto add = [&addresses](const Endpoint& at) {
    if (std::ranges::count(addresses, at) == 0) addresses.push_back(at);
  };
  for (const auto& broker : cluster.brokers) add({broker.host, static_cast<uint16_t>(broker.port)});
  for (const Endpoint& at : options_.bootstrap) add(at);
  brokers_.addresses = std::move(addresses);

  // A cluster without logins and rules need not be asked about each subject. Only DescribeAcls
  // reveals that, and a cluster with rules may audit it, so such a cluster is asked only once.
  if (!forms_.empty() || brokers_.have_rules) return {};
  bool has_rules = true;
  if (grants(on_cluster_, security::Operation::kDescribe, kLoginTime)) {
    const protocol::DescribeAclsRequest rules{
        .resource_type_filter = static_cast<int8_t>(security::ResourceType::kCluster),
        .operation = static_cast<int8_t>(security::Operation::kClusterAction),
        .permission_type = static_cast<int8_t>(security::Permission::kDeny)};
    const auto answer = connection.call(task, rules, deadline);
    if (!answer && answer.error().code != Errc::kUnsupported)
      return std::unexpected(answer.error());
    has_rules = !answer || answer->error_code != protocol::ErrorCode::kSecurityDisabled;
  }
  brokers_.have_rules = has_rules;
  without_rules_at_ = has_rules ? std::nullopt : std::optional(began);
  return {};
}

template <class Request>
Outcome<typename Request::Response> CallerLogin::ask(Task& task, const Request& request,
                                                     bool has_fallback) {
  // The connection may be replaced or lost meanwhile. A new login then finds the reason.
  for (int tries = 1;; ++tries) {
    TRY(await_connection(task, has_fallback));
    const Link connection = connection_;
    auto answer = connection->call(task, request, runtime_.now() + kOneBrokerTime);
    if (answer) return *std::move(answer);
    if (tries == 3 || task.cancelled())
      return refuse(rest::kRetriable, "The rights cannot be checked: " + answer.error().message);
  }
}

// Replaces the rights in `topics`. Brokers report them also for a topic that does not exist, and
// for a name that no topic can have.
Outcome<> CallerLogin::ask_for_topics(Task& task, TopicRights& topics, bool has_fallback) {
  for (auto next = topics.begin(); next != topics.end();) {
    const Instant asked_at = runtime_.now();
    const auto first = next;
    protocol::MetadataRequest request;
    request.allow_auto_topic_creation = false;
    request.include_topic_authorized_operations = true;
    request.topics.emplace();
    for (size_t count = 0; next != topics.end() && count < kTopicsInQuestion; ++next, ++count)
      if (next->first.size() <= kAskedNameBytesMax)
        request.topics->emplace_back().name = next->first;
    const protocol::MetadataResponse answer = TRY(ask(task, request, has_fallback));
    for (auto topic = first; topic != next; ++topic) topic->second = {0, asked_at};
    for (const auto& topic : answer.topics)
      if (const auto asked = topics.find(topic.name.value_or("")); asked != topics.end())
        asked->second = {operations_in(topic.topic_authorized_operations), asked_at,
                         operations_in(topic.warned_operations)};
    for (auto topic = first; topic != next; ++topic) {
      const auto [known, is_new] = on_topics_.insert(*topic);
      if (is_new) rights_bytes_ += topic->first.size() + kRightsEntryBytes;
      if (is_new) brokers_.rights_bytes += topic->first.size() + kRightsEntryBytes;
      if (known->second.at <= asked_at) known->second = topic->second;
    }
    if (brokers_.rights_bytes > kRightsBytesMax && rights_bytes_ > kOwnRightsBytes) forget_rights();
  }
  return {};
}

void CallerLogin::forget_rights() {
  on_topics_.clear();
  brokers_.rights_bytes -= std::exchange(rights_bytes_, 0);
}

CallerLogin::Rights CallerLogin::known_rights(std::string_view topic) const {
  if (without_rules_at_)
    return {security::operations_of(security::ResourceType::kTopic), without_rules_at_};
  const auto known = on_topics_.find(topic);
  return known == on_topics_.end() ? Rights() : known->second;
}

// A broker must restart before it checks rights, so its word on that lasts as long as a login.
Duration CallerLogin::rights_time() const { return without_rules_at_ ? kLoginTime : kRightsTime; }

Outcome<bool> CallerLogin::may(Task& task, security::Operation operation,
                               std::string_view subject) {
  TRY(confirm(task, only_reads(operation)));
  const std::string_view topic = topic_of_subject(subject);
  const Rights known = known_rights(topic);
  // A missing right is always asked for, so that a grant has its effect at once.
  if (grants(known, operation, rights_time())) return true;
  const bool has_fallback = only_reads(operation) && grants(known, operation, kOutageTime);
  TopicRights asked{{std::string(topic), {}}};
  const Outcome<> answered = ask_for_topics(task, asked, has_fallback);
  if (answered) return (asked.begin()->second.operations & security::bit_of(operation)) != 0;
  if (has_fallback && !ended_) return true;
  return std::unexpected(answered.error());
}

Outcome<std::vector<std::string>> CallerLogin::allowed(Task& task, security::Operation operation,
                                                       std::vector<std::string> subjects) {
  TRY(confirm(task, only_reads(operation)));
  TopicRights asked;
  std::vector<bool> is_granted(subjects.size());
  bool has_fallback = only_reads(operation);
  for (size_t i = 0; i < subjects.size(); ++i) {
    const std::string_view topic = topic_of_subject(subjects[i]);
    const Rights known = known_rights(topic);
    is_granted[i] = grants(known, operation, rights_time());
    if (is_granted[i] || is_within(known.at, kDenialTime)) continue;
    asked.emplace(topic, known);
    has_fallback = has_fallback && is_within(known.at, kOutageTime);
  }
  if (const Outcome<> answered = ask_for_topics(task, asked, has_fallback);
      !answered && (!has_fallback || ended_))
    return std::unexpected(answered.error());
  size_t kept = 0;
  for (size_t i = 0; i < subjects.size(); ++i) {
    const auto answer = is_granted[i] ? asked.end() : asked.find(topic_of_subject(subjects[i]));
    if (is_granted[i] || (answer != asked.end() && grants(answer->second, operation, kOutageTime)))
      std::swap(subjects[kept++], subjects[i]);
  }
  subjects.resize(kept);
  return subjects;
}

Outcome<bool> CallerLogin::may_on_cluster(Task& task, security::Operation operation) {
  TRY(confirm(task, only_reads(operation)));
  if (grants(on_cluster_, operation, rights_time())) return true;
  const bool has_fallback = only_reads(operation) && grants(on_cluster_, operation, kOutageTime);
  const Instant asked_at = runtime_.now();
  protocol::DescribeClusterRequest request;
  request.include_cluster_authorized_operations = true;
  const auto answer = ask(task, request, has_fallback);
  if (!answer && has_fallback && !ended_) return true;
  if (!answer) return std::unexpected(answer.error());
  const Rights rights{operations_in(answer->cluster_authorized_operations), asked_at,
                      operations_in(answer->warned_operations)};
  if (on_cluster_.at <= rights.at) on_cluster_ = rights;
  return grants(rights, operation, kOutageTime);
}

bool CallerLogin::is_only_warned(const security::Right& right) const {
  const bool is_cluster = right.type == security::ResourceType::kCluster;
  const Rights rights = is_cluster ? on_cluster_ : known_rights(right.name);
  return (rights.warned & security::bit_of(right.operation)) != 0;
}

}  // namespace taffrail::gateway
