// One user of the access workload: it logs in to each broker by hand, sends requests, and has the
// judge compare every response with the rights that the request needs.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "client/connection.h"
#include "sim/kafka/access/access_judge.h"
#include "sim/kafka/access/keyring.h"

namespace taffrail::sim {

class SecretWatch;

/// What a user presents at a login.
struct Proof {
  enum class Kind : uint8_t { kFile, kStored, kToken, kBearer, kCertificate };
  Kind kind = Kind::kFile;
  std::string user;
  security::Mechanism mechanism = security::Mechanism::kPlain;
  std::string password = {};  ///< For PLAIN. For kToken it is the token's HMAC.
  std::string salt = {};      ///< For kStored. It identifies the password.
  std::string salted = {};    ///< For kStored with SCRAM.
  std::string token_id = {};
  std::string renewer = {};             ///< For kToken.
  WallTime expires{INT64_MAX};          ///< For kBearer and kCertificate.
  crypto::TlsContextPtr tls = nullptr;  ///< For kCertificate.
  std::vector<std::string> teams = {};  ///< For kBearer. Each login draws them anew.
  int64_t issued_s = 0;                 ///< For kBearer.
};

/// What all users of a run share. They pass on what they learn, as accomplices would.
struct Zone {
  struct Producer {
    ProducerId id{0};
    ProducerEpoch epoch{0};
    std::map<std::string, int32_t> sequences = {};  ///< By topic.
  };
  struct FetchSession {
    std::string principal;
    uint32_t broker = 0;
    int16_t version = 0;
    int32_t id = 0;
    int32_t epoch = 0;
  };
  struct ScramExchange {
    Proof proof;
    std::string first;
    std::string last;
  };

  SimCluster& cluster;
  Keyring& keyring;
  SecretWatch& secrets;
  AccessLog& log;
  AccessJudge& judge;
  std::map<std::string, uint64_t>& reached;
  int16_t replicas = 3;
  /// How many more topics may be created on first use.
  int auto_creations = 0;
  std::vector<Proof> passwords = {};  ///< All that the administrator has asked for, in order.
  std::vector<Proof> tokens = {};
  std::map<std::string, Producer> producers = {};  ///< By transactional id.
  std::optional<FetchSession> fetch_session = {};
  std::optional<ScramExchange> overheard = {};
  std::map<std::string, std::string> salted_tokens = {};  ///< By token id and salt.
};

/// The names that rules and requests use. The third topic comes and goes.
inline constexpr std::string_view kZonePrefix = "zone-";
inline constexpr const char* kZoneTopics[] = {"zone-a", "zone-b", "zone-c"};
inline constexpr const char* kZoneGroups[] = {"zone-g", "zone-h"};
inline constexpr const char* kZoneTransactions[] = {"zone-x", "zone-y"};
inline constexpr const char* kZoneUsers[] = {"ann", "bob", "cid"};
/// Groups of users. One has the name of a user.
inline constexpr const char* kZoneTeams[] = {"red", "ann", "blue"};

class Prober {
 public:
  Prober(Zone& shared, Task& task, Runtime& runtime, Stream& stream, Proof proof);
  /// Call it before the destructor.
  void close();

  const Proof& proof() const { return proof_; }
  std::string principal() const { return "User:" + proof_.user; }
  const std::string& host() const { return zone.cluster.world().name(zone.cluster.client(0)); }
  /// Whether a broker has refused a login of this user.
  bool was_refused() const { return was_refused_; }
  /// Whether an entry up to `last` has deleted the user of the session at `broker`, or logged it
  /// out.
  bool is_revoked_by(LogIndex last) const;
  /// Whether any entry may have done so.
  bool may_be_revoked() const;
  template <class T, size_t kCount>
  const T& one_of(const T (&choices)[kCount]) {
    return choices[draws.draw(kCount, "which of them")];
  }
  bool one_in(uint64_t cases) { return draws.hits(1, cases, "a variant of the request"); }
  /// One name, or two different names.
  template <size_t kCount>
  std::vector<std::string> some_of(const char* const (&names)[kCount]) {
    const uint64_t first = draws.draw(kCount, "which name");
    if (one_in(2)) return {names[first]};
    return {names[first], names[(first + 1) % kCount]};
  }
  /// A served version of the request, from `least` on.
  template <class Request>
  int16_t version(int16_t least = 0) {
    const protocol::ApiInfo& api = protocol::api_of(Request::kApi.key);
    return static_cast<int16_t>(
        draws.draw_between(std::max(least, api.defined.min), api.advertised.max, "version"));
  }
  /// In three cases of four, the next requests go to the leader of the topic's first partition.
  void aim_at(std::string_view topic);
  void pause(Duration time) { (void)runtime_.sleep_for(task_, time); }
  WallTime wall_now() const { return runtime_.wall_now(); }

  /// Sends the request to `broker`. Returns nothing if no response arrives, or none is due.
  template <class Request>
  std::optional<typename Request::Response> send(const Request& request, int16_t version,
                                                 const std::vector<AccessItem>& items,
                                                 bool answered = true) {
    client::KafkaConnection* connection = begin(Request::kApi.key, version, items);
    if (connection == nullptr) return std::nullopt;
    const auto pending = connection->submit(request, version, answered);
    CHECK(pending || !connection->is_open(), Request::kApi.name);
    if (!pending || !answered) return std::nullopt;
    auto response = connection->receive<typename Request::Response>(task_, **pending, deadline());
    end(response ? std::nullopt : std::optional(response.error().code));
    if (!response) return std::nullopt;
    return *std::move(response);
  }
  template <class Response>
  void judge(const Response& response, const std::vector<AccessItem>& items) {
    ReplyPart reply;
    reply("", response);
    zone.judge.answered(call, items, reply);
  }
  /// Both.
  template <class Request>
  std::optional<typename Request::Response> ask(const Request& request, int16_t version,
                                                const std::vector<AccessItem>& items) {
    auto response = send(request, version, items);
    if (response) judge(*response, items);
    return response;
  }
  /// For a request of one item, in a drawn version.
  template <class Request>
  std::optional<typename Request::Response> ask(const Request& request, std::vector<Need> needs,
                                                int16_t least_version = 0) {
    return ask(request, version<Request>(least_version), {{"", std::move(needs)}});
  }

  // logins.cc

  /// Re-authenticates, as this user or as another.
  void renew_session();
  /// Opens a connection to `broker` and attempts something that must fail.
  void cheat();

  Zone& zone;
  Stream& draws;
  uint32_t broker = 0;
  AccessCall call;  ///< The last request.

 private:
  using ConnectionPtr = std::shared_ptr<client::KafkaConnection>;
  struct Session {
    ConnectionPtr connection;
    LogIndex since_entry;  ///< The login has ended by this entry, and by this time.
    Instant since;
    bool renewable = false;
    LogIndex from_entry = {};  ///< The broker had applied this entry before the login.
    std::vector<std::string> teams = {};
  };
  /// The ways in which an exchange can be dishonest.
  enum class Trick : uint8_t { kNone, kPassword, kOtherName, kNonce, kReplay, kRequest };
  /// Errors: kRefused if the broker refuses the login; others if it gives no verdict.
  using Verdict = Result<Duration>;

  Instant deadline() const { return runtime_.now() + 1_s; }
  AccessCall new_call(std::string request) const;
  client::KafkaConnection* begin(protocol::ApiKey key, int16_t version,
                                 const std::vector<AccessItem>& items);
  void end(std::optional<Errc> failure);
  bool is_revoked_between(LogIndex first, LogIndex last) const;
  std::string why_ended(const Session& session) const;

  // logins.cc
  ConnectionPtr dial(crypto::TlsContextPtr certified);
  Session* session();
  bool log_in(Session& session);
  bool is_valid(const Proof& proof, const AccessState& state, WallTime now) const;
  bool has_reserved_name() const;
  Verdict exchange(client::KafkaConnection& connection, const Proof& proof, Trick trick = {},
                   Forgery forgery = {});
  Result<std::string> say(client::KafkaConnection& connection, std::string_view message,
                          Duration& lifetime);
  Verdict scram(client::KafkaConnection& connection, const Proof& proof, Trick trick);
  std::string salted_of(const Proof& proof, std::string_view challenge);
  void expect_no_answer(client::KafkaConnection& connection, std::string_view when);
  void log_in_with_weak_keys();
  void cheat_with_certificate();
  void cheat_with_frame(client::KafkaConnection& connection);

  Task& task_;
  Runtime& runtime_;
  const Proof proof_;
  std::map<uint32_t, Session> sessions_;  ///< By broker.
  bool was_refused_ = false;
};

}  // namespace taffrail::sim
