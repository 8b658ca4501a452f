// The client of a request. The gateway logs in to the brokers with the caller's own password or
// token, so it can do nothing for a caller that the caller could not do by the Kafka protocol.
// Where the gateway itself decides on a right, the caller writes the audit line.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "gateway/route.h"
#include "registry/access.h"

namespace taffrail::client {
struct ClientSecurity;
class Cluster;
struct ClusterOptions;
class Producer;
}  // namespace taffrail::client
namespace taffrail::security {
class AuditLog;
}

namespace taffrail::gateway {

class CallerLogin;

/// Requests with the same credentials share their connections, which stay open while it exists.
class Caller {
 public:
  /// `audit` and `route` outlive it. `address` is the client's host.
  Caller(std::shared_ptr<CallerLogin> login, security::AuditLog& audit, std::string address,
         const Route& route)
      : login_(std::move(login)), audit_(audit), address_(std::move(address)), route_(route) {}

  /// The owner of all that the caller creates, as CallerLogin::principal().
  const std::string& principal() const;
  /// As CallerLogin::name().
  const std::string& name() const;
  /// Whose shares and turns the request uses: the principal, or an anonymous caller's address.
  const std::string& user() const;
  /// Whether the brokers have refused the credentials since. Old connections may still work.
  bool has_ended() const;
  /// Connections in the caller's name.
  client::Cluster& cluster();
  /// Other connections, for writing records. A broker answers a connection's requests in order, so
  /// a slow write would delay the reads, and a read that timed out would break off the write.
  client::Cluster& producer_cluster();
  /// An idempotent producer with acks=all on producer_cluster().
  client::Producer& producer();

  // These serve the objects that keep a caller between requests, and so outlive a token.

  bool has_credentials_of(const Caller& other) const { return login_ == other.login_; }
  /// Takes over the credentials and the address of a later request of the same principal.
  /// References to the connections above are then no longer valid.
  void continue_as(const Caller& later);
  /// For connections whose logins follow continue_as().
  client::ClusterOptions lasting_options();
  /// Whether the object must end, because a password has ended. The brokers themselves stop serving
  /// a token that has ended, and its user may come back with the next.
  bool is_gone() const;

  // The topic of a subject need not exist. The subjects "orders-key" and "orders-value" count as
  // the topic "orders". Errors: 401 if the login has ended; 50003 if no broker responds.

  /// Those of `subjects` on whose topics the brokers allow `operation`. No refusal is audited.
  Outcome<std::vector<std::string>> allowed(Task& task, security::Operation operation,
                                            std::vector<std::string> subjects,
                                            registry::Asking asking = registry::Asking::kToFilter);
  /// A missing right is audited, and is a refusal with code 40301 that names the right.
  Outcome<> require(Task& task, security::Operation operation, std::string_view subject);
  Outcome<> require_on_cluster(Task& task, security::Operation operation);

  /// Audits a refusal by a decision that was made outside this class.
  void audit_refusal(security::Operation operation, std::string_view subject) const;
  /// As AuditLog::refusal().
  void audit_refusal(std::string_view needs, std::string_view reason, bool enforced = true) const;
  /// As AuditLog::change(). Like a broker, it leaves out anonymous callers while rules are off.
  void audit_change(std::string_view what) const;

 private:
  Outcome<> decide(const security::Right& right, bool is_allowed) const;
  std::string request_name() const;

  std::shared_ptr<CallerLogin> login_;
  security::AuditLog& audit_;
  std::string address_;
  const Route& route_;
  /// It is null before lasting_options().
  std::shared_ptr<std::shared_ptr<const client::ClientSecurity>> latest_security_;
};
using CallerPtr = std::shared_ptr<Caller>;

}  // namespace taffrail::gateway
