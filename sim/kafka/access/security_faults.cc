#include "sim/kafka/access/security_faults.h"

#include <fmt/core.h>

#include <algorithm>

#include "net/admission.h"
#include "net/peer_stream.h"
#include "net/peer_wire.h"
#include "net/tls.h"
#include "node/shard/shard.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

constexpr size_t kPlacesOfShard = 256;
constexpr int64_t kStallsPerFiber = 10;
constexpr uint32_t kUnknownSecret = 1'000;

class SecurityFaults final : public ClientActivity {
 public:
  SecurityFaults(SimCluster& cluster, const Nemesis& nemesis, Keyring& keyring,
                 const Scenario& scenario)
      : ClientActivity(cluster, kFirstSecurityFaultStream, scenario.length),
        nemesis_(nemesis),
        keyring_(keyring),
        scenario_(scenario) {}

  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  using Socket = std::unique_ptr<taffrail::Connection>;

  bool lasts(Instant end) const { return world_.now() < end && !nemesis_.healed(); }
  /// Returns at `end`, or at the heal.
  void wait_until(Client& c, Instant end);
  const std::string& own_name() const { return world_.name(cluster_.client(0)); }

  void expire_certificate(Client& c, uint32_t broker, Instant end);
  void rotate_secret(Client& c, Instant end);
  std::unique_ptr<PeerStream> greet(Client& c, uint32_t broker, std::optional<uint32_t> secret);
  bool may_accept(uint32_t broker, size_t first_issue, uint32_t secret) const;
  void hold_link(Client& c, uint32_t broker, uint32_t secret, Instant end);
  void intrude(Client& c, uint32_t broker, Instant end);
  bool begin_impostor(uint32_t broker, Instant end);
  void listen_as(Client& c, uint32_t broker, uint16_t port, Instant end);
  void pose(Client& c, uint32_t broker, Socket socket);
  void stall(Client& c, uint32_t broker, int64_t count, Instant end);
  void blame_hearing(uint32_t broker, const std::string& party, std::string_view heard);

  const Nemesis& nemesis_;
  Keyring& keyring_;
  const Scenario& scenario_;
  const PeerOptions peer_options_;
  bool posing_ = false;
};

bool SecurityFaults::request(const Fault& fault) {
  const FaultKind kind = fault.kind;
  if (kind < KafkaFault::kExpireCertificate || kind > KafkaFault::kStallLogins ||
      !why_no_effect(kind, scenario_).empty() || nemesis_.healed())
    return false;
  const uint32_t broker = fault.nodes.empty() ? 0 : fault.nodes[0];
  const Instant end = world_.now() + fault.duration;
  if (kind == KafkaFault::kImpostor) return begin_impostor(broker, end);
  if (kind == KafkaFault::kExpireCertificate)
    spawn("security/certificate", [=, this](Client& c) { expire_certificate(c, broker, end); });
  if (kind == KafkaFault::kRotateSecret)
    spawn("security/rotation", [=, this](Client& c) { rotate_secret(c, end); });
  if (kind == KafkaFault::kIntrude)
    spawn("security/intruder", [=, this](Client& c) { intrude(c, broker, end); });
  if (kind == KafkaFault::kStallLogins)
    for (int64_t left =
             std::clamp<int64_t>(fault.amount, 0, kStalledMax) * cluster_.shards_of(broker);
         left > 0; left -= kStallsPerFiber)
      spawn("security/stalled",
            [=, this](Client& c) { stall(c, broker, std::min(left, kStallsPerFiber), end); });
  return true;
}

void SecurityFaults::wait_until(Client& c, Instant end) {
  while (lasts(end) && c.runtime.sleep_for(c.task, std::min(end - world_.now() + 1_ms, 100_ms))) {
  }
}

// The certificate has just expired by this machine's clock. Other clients may still accept it.
void SecurityFaults::expire_certificate(Client& c, uint32_t broker, Instant end) {
  const WallTime expires{c.runtime.wall_now().ms - 2'000};
  keyring_.replace_certificate(cluster_, broker, expires);
  const Endpoint at = cluster_.bootstrap().bootstrap[broker];
  for (int tries = 0; tries < 2 && rest(c, 50_ms) && lasts(end); ++tries) {
    const size_t first_issue = keyring_.oldest_issue(broker);
    auto socket = c.runtime.net().connect(c.task, at, c.in(300_ms));
    if (!socket) continue;
    const auto tls = connect_tls(c.task, c.runtime, *std::move(socket), keyring_.client_tls(),
                                 at.host, c.in(300_ms));
    if (scenario_.has(FaultKind::kClockJump) ||
        std::ranges::any_of(keyring_.issues_since(broker, first_issue), [&](const auto& issue) {
          return issue.certificate_expires != expires;
        }))
      continue;
    if (!tls && tls.error().code == Errc::kRefused) ++reached_["expired certificates refused"];
    if (tls)
      blame(violated("I-A1 nothing without a right",
                     "a client accepts the expired certificate of broker {}", broker + 1)
                .about({"node", at.host})
                .seen(at.host, "has only a certificate that has expired")
                .seen(own_name(), "completes a TLS handshake with " + at.host));
  }
  wait_until(c, end);
  keyring_.replace_certificate(cluster_, broker, keyring_.never());
}

// A rotation that a stalled broker holds up stays where it is, and the next one continues it.
void SecurityFaults::rotate_secret(Client& c, Instant end) {
  const uint32_t old_secret = keyring_.rotation() / 3;
  const auto broker = static_cast<uint32_t>(c.draws.draw(cluster_.broker_count(), "which broker"));
  spawn("security/old-secret",
        [=, this](Client& holder) { hold_link(holder, broker, old_secret, end + 500_ms); });
  const Duration step = (end - world_.now()) / 3;
  do {
    if (!keyring_.rotate(cluster_) || keyring_.rotation() % 3 == 0) return;
    wait_until(c, world_.now() + step);
  } while (lasts(end));
}

bool SecurityFaults::may_accept(uint32_t broker, size_t first_issue, uint32_t secret) const {
  return std::ranges::any_of(keyring_.issues_since(broker, first_issue),
                             [&](const Keyring::Issue& issue) { return issue.accepts(secret); });
}

// Greets as a node without a cluster, which every broker would welcome. Null if it is not welcomed.
std::unique_ptr<PeerStream> SecurityFaults::greet(Client& c, uint32_t broker,
                                                  std::optional<uint32_t> secret) {
  const size_t first_issue = keyring_.oldest_issue(broker);
  const Instant deadline = c.in(500_ms);
  auto socket = c.runtime.net().connect(c.task, cluster_.internal(broker), deadline);
  if (!socket) return nullptr;
  auto stream = std::make_unique<PeerStream>(c.runtime, peer_options_, *std::move(socket));
  const auto hear = [&]() -> Result<Greeting> {
    if (secret) TRY(stream->dial_with(c.task, keyring_.holder_of(*secret), deadline));
    TRY(stream->write(c.task, encode_greeting({}), deadline));
    return decode_greeting(TRY(stream->read(c.task, deadline)));
  };
  const Result<Greeting> back = hear();
  const bool heard =
      back && (back->kind == GreetingKind::kWelcome || !back->from.cluster.is_zero());
  if (secret && may_accept(broker, first_issue, *secret))
    return heard ? std::move(stream) : nullptr;
  if (heard)
    blame_hearing(broker, secret ? "a party with another secret" : "a party without TLS",
                  "answers the greeting of");
  else if (back || back.error().code != Errc::kTimedOut)
    ++reached_[secret && *secret != kUnknownSecret ? "old secrets refused" : "intruders refused"];
  return nullptr;
}

// A former node keeps its connection, and dials again when that is closed.
void SecurityFaults::hold_link(Client& c, uint32_t broker, uint32_t secret, Instant end) {
  const std::unique_ptr<PeerStream> stream = greet(c, broker, secret);
  for (uint64_t call = 1; stream && rest(c, 50_ms) && lasts(end); ++call) {
    const size_t first_issue = keyring_.oldest_issue(broker);
    const Slice head = encode_call_head(call, kPingService);
    ByteWriter ping;
    ping.u32(static_cast<uint32_t>(head.size() + 1));
    ping.u8(static_cast<uint8_t>(PeerKind::kCall));
    ping.bytes(head);
    if (!stream->write(c.task, Slice(ping.view()), c.in(500_ms)) ||
        !stream->read(c.task, c.in(500_ms)))
      break;
    if (!may_accept(broker, first_issue, secret))
      blame_hearing(broker, "a party with a removed secret", "answers a call of");
  }
  if (rest(c, 20_ms) && lasts(end)) greet(c, broker, secret);
}

void SecurityFaults::intrude(Client& c, uint32_t broker, Instant end) {
  const Duration pause = (end - world_.now()) / 4 + 1_ms;
  do {
    const bool plain = c.draws.hits(1, 2, "without TLS");
    greet(c, broker, plain ? std::nullopt : std::optional(kUnknownSecret));
  } while (rest(c, pause) && lasts(end));
}

void SecurityFaults::blame_hearing(uint32_t broker, const std::string& party,
                                   std::string_view heard) {
  blame(violated("I-A3 only holders of the secret", "broker {} {} {}", broker + 1, heard, party)
            .about({"node", broker_name(broker)})
            .seen(own_name(), "acts as " + party)
            .seen(broker_name(broker), fmt::format("{} {}", heard, own_name())));
}

// Clients are diverted too. Without TLS on the listeners they find no server there.
bool SecurityFaults::begin_impostor(uint32_t broker, Instant end) {
  if (std::exchange(posing_, true)) return false;
  const uint32_t victim = cluster_.broker(broker).value;
  const uint16_t internal_port = cluster_.internal(broker).port;
  if (keyring_.options().tls)
    spawn("security/impostor",
          [=, this](Client& c) { listen_as(c, broker, SimCluster::kKafkaPort, end); });
  spawn("security/impostor", [=, this](Client& c) {
    world_.net().divert(victim, cluster_.client(0).value);
    world_.after({}, [=, this, &draws = c.draws] {
      const auto other = draws.draw(cluster_.broker_count(), "which broker dials again");
      if (other != victim)
        world_.net().reset_connections(victim, static_cast<uint32_t>(other), draws);
    });
    listen_as(c, broker, internal_port, end);
    world_.net().divert(victim, victim);
    posing_ = false;
  });
  return true;
}

void SecurityFaults::listen_as(Client& c, uint32_t broker, uint16_t port, Instant end) {
  auto made = c.runtime.net().listen(c.task, {own_name(), port});
  if (!made) return;
  const std::shared_ptr<Listener> listener = *std::move(made);
  spawn("security/impostor-accept", [=, this](Client& server) {
    while (auto socket = listener->accept(server.task)) pose(server, broker, *std::move(socket));
  });
  wait_until(c, end);
  listener->close();
}

// Some handshakes are broken off, so that a dialler might fall back to plain text.
void SecurityFaults::pose(Client& c, uint32_t broker, Socket socket) {
  const std::string dialler = socket->peer().host;
  const bool is_link = socket->local().port != SimCluster::kKafkaPort;
  uint8_t first[1];
  if (socket->read(c.task, first, c.in(100_ms)).value_or(0) == 0) return;
  // The raw clients of this machine speak plain text on purpose.
  if (!begins_handshake(first) && dialler == own_name()) return;
  if (begins_handshake(first)) {
    if (c.draws.hits(1, 3, "the handshake is broken off")) return;
    TlsConnection tls(c.runtime, std::move(socket), keyring_.impostor());
    const Result<> done = tls.accept(c.task, first, c.in(200_ms));
    if (!done && done.error().code != Errc::kTimedOut) ++reached_["impostors refused"];
    if (!done || tls.read(c.task, first, c.in(200_ms)).value_or(0) == 0) return;
  }
  blame(violated(is_link ? "I-A3 only holders of the secret" : "I-A4 secrets stay secret",
                 "{} takes a server with a self-signed certificate for broker {}", dialler,
                 broker + 1)
            .about({"node", broker_name(broker)})
            .seen(own_name(), fmt::format("listens at the address of {}, without its keys",
                                          broker_name(broker)))
            .seen(dialler, "sends its first message to that server"));
}

// Each connection sends the beginning of a TLS record or of a request.
void SecurityFaults::stall(Client& c, uint32_t broker, int64_t count, Instant end) {
  const uint8_t of_tls[] = {0x16, 3, 1, 2, 0, 1};
  const uint8_t of_request[] = {0, 0, 0xF0, 0, 0, 18};
  const Slice bytes{ByteView(keyring_.options().tls ? of_tls : of_request)};
  const Endpoint at = cluster_.bootstrap().bootstrap[broker];
  std::vector<Socket> sockets;
  for (; count > 0 && lasts(end); --count)
    if (auto socket = c.runtime.net().connect(c.task, at, c.in(300_ms));
        socket && (*socket)->write(c.task, bytes, c.in(300_ms)))
      sockets.push_back(*std::move(socket));
  wait_until(c, end);
}

std::optional<Violation> SecurityFaults::look() {
  for (uint32_t i = 0; i < cluster_.broker_count() && !stopped(); ++i) {
    if (!cluster_.serving(i)) continue;
    for (const BrokerShard* shard : cluster_.node(i)->shards())
      if (const size_t taken = shard->admission().taken(); taken > kPlacesOfShard)
        blame(
            violated("I-A1 nothing without a right",
                     "a shard of broker {} keeps the bytes of {} connections that have not logged "
                     "in, and the limit is {}",
                     i + 1, taken, kPlacesOfShard)
                .about({"node", broker_name(i)})
                .seen(own_name(), "opens connections that stall before their login")
                .seen(broker_name(i), fmt::format("reads from {} of them", taken)));
  }
  return ClientActivity::look();
}

}  // namespace

std::unique_ptr<Activity> make_security_faults(SimCluster& cluster, const Nemesis& nemesis,
                                               Keyring& keyring, const Scenario& scenario) {
  return std::make_unique<SecurityFaults>(cluster, nemesis, keyring, scenario);
}

}  // namespace taffrail::sim
