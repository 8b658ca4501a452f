// One set of credentials at the brokers: whether they are still valid, and which rights they have.
//
// A broker keeps a connection open when its user's password changes, so the login is repeated on a
// new connection. While no broker responds, a login and the rights that were confirmed lately still
// allow reading schemas, and nothing else.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "gateway/caller.h"
#include "runtime/sync.h"

namespace taffrail::gateway {

inline constexpr Duration kLoginTime = 15_s;  ///< For so long a login is not repeated.
inline constexpr Duration kRightsTime = 5_s;  ///< For so long a right is not asked for again.
inline constexpr Duration kOutageTime = 5_min;

/// Whether the operation changes nothing, so that it may go on while no broker responds.
bool only_reads(security::Operation operation);
/// The topic whose rights apply to a subject.
std::string_view topic_of_subject(std::string_view subject);

/// What all logins of a gateway know.
struct KnownBrokers {
  /// Returns a broker that is in contact with a majority, if one is known. It is tried first, since
  /// a broker that is cut off still confirms the passwords and rights that have been revoked.
  std::function<std::optional<Endpoint>()> in_contact = nullptr;
  std::vector<Endpoint> addresses;  ///< In the order in which they are tried.
  bool have_rules = false;          ///< A broker was found to check rights, or may check them.
  size_t rights_bytes = 0;          ///< The memory of the rights that the logins remember.
  std::optional<Instant> warned_at = {};
};

class CallerLogin {
 public:
  using Security = std::shared_ptr<const client::ClientSecurity>;

  /// The credentials are tried in each of `forms`, until a broker accepts one. With no form, the
  /// caller is anonymous. `principal` stands until a broker reports one. `runtime` and `brokers`
  /// outlive it.
  CallerLogin(Runtime& runtime, KnownBrokers& brokers, client::ClusterOptions options,
              std::vector<Security> forms, std::string principal);
  ~CallerLogin();
  /// Before it is destroyed, when nothing else uses it.
  void close(Task& task);

  /// Returns at once if the login is recent and its connection is open. Errors: 401, 50003.
  Outcome<> confirm(Task& task, bool is_reading);
  /// Repeats a login that ceases to be recent `within` that time. It does not wait.
  void confirm_soon(Duration within);

  /// "User:ann", as the brokers report it. Kafka's brokers and those of earlier releases do not,
  /// and each token is then a principal of its own, which begins with "Token:".
  const std::string& principal() const { return principal_; }
  /// The principal without "User:"; empty without a login, or if the user of a token is not known.
  const std::string& name() const { return name_; }
  bool is_anonymous() const { return forms_.empty(); }
  bool is_token() const;
  /// Whether an administrator has ended the principal's logins since `time`.
  bool is_logged_out_since(Instant time) const { return logged_out_at_ >= time; }
  /// Whether the brokers have neither logins nor rules.
  bool is_unchecked() const { return without_rules_at_.has_value(); }
  /// Whether a right that was just granted rests only on `security.acls = "warn"`.
  bool is_only_warned(const security::Right& right) const;

  // These are as in Caller, and audit nothing.
  bool has_ended() const { return ended_.has_value(); }
  client::Cluster& cluster();
  client::Cluster& producer_cluster();
  client::Producer& producer();
  Outcome<bool> may(Task& task, security::Operation operation, std::string_view subject);
  Outcome<bool> may_on_cluster(Task& task, security::Operation operation);
  Outcome<std::vector<std::string>> allowed(Task& task, security::Operation operation,
                                            std::vector<std::string> subjects);

 private:
  using Link = std::shared_ptr<client::KafkaConnection>;
  /// Times are those at which the broker was asked, so an answer is never taken for newer.
  struct Rights {
    security::Operations operations = 0;
    std::optional<Instant> at = {};
    security::Operations warned = 0;
  };
  using TopicRights = std::map<std::string, Rights, std::less<>>;

  bool is_within(std::optional<Instant> since, Duration time) const {
    return since && runtime_.now() - *since < time;
  }
  bool grants(const Rights& rights, security::Operation operation, Duration time) const {
    return (rights.operations & security::bit_of(operation)) != 0 && is_within(rights.at, time);
  }
  client::Cluster& made_cluster(std::unique_ptr<client::Cluster>& cluster);
  Duration rights_time() const;
  void forget_rights();
  Rights known_rights(std::string_view topic) const;
  Outcome<> await_connection(Task& task, bool has_fallback);
  void start_attempt();
  void attempt(Task& task);
  Result<> log_in_at(Task& task, const Endpoint& at, Instant deadline);
  Result<> greet(Task& task, client::KafkaConnection& connection, Instant deadline);
  template <class Request>
  Outcome<typename Request::Response> ask(Task& task, const Request& request, bool has_fallback);
  Outcome<> ask_for_topics(Task& task, TopicRights& topics, bool has_fallback);
  void set_principal(std::string principal);

  Runtime& runtime_;
  KnownBrokers& brokers_;
  client::ClusterOptions options_;
  std::vector<Security> forms_;
  std::string principal_;
  std::string name_;

  /// For logins and rights alone, so that they never wait behind a fetch.
  Link connection_;
  Link replaced_;  ///< A member while it closes, since its fibers are older than the closing fiber.
  std::optional<Instant> confirmed_at_;
  Instant logged_out_at_{INT64_MIN};
  std::optional<Refusal> ended_;
  bool is_attempting_ = false;
  Instant attempt_began_{INT64_MIN};
  bool has_failed_ = false;  ///< No broker responded to the last attempt.
  WaitQueue attempt_ended_;

  std::optional<Instant> without_rules_at_;  ///< When a broker last said that it checks no rights.
  Rights on_cluster_;
  TopicRights on_topics_;
  size_t rights_bytes_ = 0;

  std::unique_ptr<client::Cluster> cluster_;
  std::unique_ptr<client::Cluster> producer_cluster_;
  std::unique_ptr<client::Producer> producer_;
  Scope scope_;
};

}  // namespace taffrail::gateway
