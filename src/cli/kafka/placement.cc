// Translates Kafka's properties for a broker's id, listeners, seeds and data directories.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/translation.h"
#include "controller/roles.h"
#include "runtime/net.h"

namespace taffrail::cli {
namespace {

/// Nodes speak to each other this far above the port for clients, where Kafka's configuration has
/// no listener for controllers.
constexpr int kInternalPortsAbove = 10'000;
constexpr const char* kAnyHost = "0.0.0.0";
constexpr const char* kDefaultLogDir = "/tmp/kafka-logs";

/// In the order of the text, names in capitals as Kafka has them.
using KafkaListeners = std::vector<std::pair<std::string, Endpoint>>;

const Endpoint* find_listener(const KafkaListeners& listeners, std::string_view name) {
  for (const auto& [each, at] : listeners)
    if (each == name) return &at;
  return nullptr;
}

bool is_everywhere(const Endpoint& at) { return at.host == kAnyHost || at.host == "::"; }

/// A controller has no data but the metadata.
const char* property_of_data(const KafkaProperties& properties) {
  const auto is_set = [&](const char* name) { return !text_of_property(properties, name).empty(); };
  if (is_set("metadata.log.dir") && text_of_property(properties, "process.roles") == "controller")
    return "metadata.log.dir";
  return is_set("log.dirs") ? "log.dirs" : "log.dir";
}

class Placement {
 public:
  Placement(KafkaTranslation& translation, const std::function<std::string()>& host_name)
      : t_(translation), host_name_(host_name) {}

  Result<> run() {
    TRY(read_roles());
    TRY(read_id());
    TRY(read_listeners());
    TRY(read_protocols());
    TRY(place_listeners());
    TRY(place_in_quorum());
    if (const std::string id = t_.get("cluster.id"); !id.empty())
      if (const Result<> set = t_.set("cluster.id", id, "cluster.id"); !set)
        t_.out.objections.push_back(set.error().message);
    const char* property = property_of_data(t_.properties());
    if (controller_only_) t_.used.insert("metadata.log.dir");
    if (t_.get(property).empty()) t_.out.notes.emplace_back(kDataInTmp);
    return t_.set("node.data", data_directories_of(t_.properties()), property);
  }

 private:
  Result<> read_roles() {
    const std::vector<std::string> roles = kafka_list(t_.get("process.roles", "broker"));
    if (kafka_list(t_.get("process.roles")).size() == 1 && !t_.get(kStatedFactorConfig).empty())
      t_.out.static_configs[kStatedFactorConfig] = t_.get(kStatedFactorConfig);
    controller_only_ = std::ranges::count(roles, "broker") == 0;
    if (controller_only_ && roles != std::vector<std::string>{"controller"})
      return t_.refuse("process.roles", "the only valid roles are broker and controller");
    if (controller_only_) return t_.set("node.controller_only", true, "process.roles");
    if (std::ranges::count(roles, "broker") + std::ranges::count(roles, "controller") <
        std::ssize(roles))
      t_.object("process.roles", "the only valid roles are broker and controller");
    return {};
  }

  Result<> read_id() {
    for (const char* property : {"node.id", "broker.id"}) {
      const std::string text = t_.get(property, "-1");
      const std::optional<int64_t> id = parse_java_number(text);
      if (id == -1) continue;  // It asked ZooKeeper to choose one.
      if (id_ && id != id_) t_.object(property, "it differs from node.id");
      if (id_) continue;
      TRY(t_.set("node.id", id ? SettingValue(*id) : SettingValue(text), property));
      id_ = id;
    }
    return {};
  }

  /// "NAME://HOST:PORT,...". `empty_host` gives what stands for an empty host.
  Result<KafkaListeners> parse(std::string_view property, const std::string& list,
                               const std::function<std::string()>& empty_host) const {
    KafkaListeners out;
    for (const std::string& one : kafka_list(list)) {
      const size_t scheme = one.find("://");
      if (scheme == std::string::npos)
        return t_.refuse(property, fmt::format("\"{}\" is not NAME://HOST:PORT", one));
      const std::string name = upper_case(one.substr(0, scheme));
      if (name.empty() || name.contains('.'))
        return t_.refuse(property, fmt::format("\"{}\" needs a name without dots", one));
      const std::string address = one.substr(scheme + 3);
      auto at = Endpoint::parse(address.starts_with(':') ? empty_host() + address : address);
      if (!at) return t_.refuse(property, at.error().message);
      out.emplace_back(name, *std::move(at));
    }
    return out;
  }

  /// Kafka before version 3 built both lists from hosts and ports if they were not set.
  Result<> read_listeners() {
    const auto first_set = [&](std::initializer_list<const char*> properties) {
      for (const char* property : properties)
        if (!t_.get(property).empty()) return property;
      return *properties.begin();
    };
    const auto plaintext = [](const std::string& host, const std::string& port) {
      const bool is_bare_ipv6 = host.contains(':') && !host.starts_with('[');
      return fmt::format("PLAINTEXT://{}:{}", is_bare_ipv6 ? "[" + host + "]" : host, port);
    };
    bound_by_ = first_set({"listeners", "port", "host.name"});
    // Earlier versions ignored the old properties, so a useless one stops only a new node.
    const auto any_host = [] { return kAnyHost; };
    auto bound = parse(bound_by_,
                       t_.get("listeners", plaintext(t_.get("host.name"), t_.get("port", "9092"))),
                       any_host);
    if (!bound && t_.get("listeners").empty()) {
      t_.out.objections.push_back(bound.error().message);
      bound = parse(bound_by_, "PLAINTEXT://:9092", any_host);
    }
    bound_ = TRY(std::move(bound));
    advertised_by_ = first_set({"advertised.listeners", "advertised.host.name", "advertised.port"});
    const Endpoint* plain = find_listener(bound_, "PLAINTEXT");
    std::string told = t_.get("advertised.listeners");
    if (told.empty() && !t_.get(advertised_by_).empty())
      told = plaintext(t_.get("advertised.host.name", t_.get("host.name")),
                       t_.get("advertised.port", std::to_string(plain ? plain->port : 9092)));
    auto parsed = parse(advertised_by_, told, host_name_);
    if (!told.empty() && t_.get("advertised.listeners").empty() &&
        (!parsed || is_everywhere(parsed->front().second))) {
      t_.object(advertised_by_, fmt::format("clients cannot connect to {}", told));
      parsed = KafkaListeners{};
    }
    advertised_ = TRY(std::move(parsed));
    for (const auto& [list, replaced] : {std::pair{"listeners", "port"},
                                         {"listeners", "host.name"},
                                         {"advertised.listeners", "advertised.host.name"},
                                         {"advertised.listeners", "advertised.port"}})
      if (!t_.get(list).empty() && !t_.get(replaced).empty())
        t_.note(replaced, fmt::format("it is overridden by {}", list));
    return {};
  }

  Result<> read_protocols() {
    constexpr const char* kMap = "listener.security.protocol.map";
    constexpr auto kPlain = security::Protocol::kPlaintext;
    std::map<std::string, std::string> mapped;
    for (const std::string& pair : kafka_list(upper_case(t_.get(kMap)))) {
      const size_t colon = std::min(pair.find(':'), pair.size());
      mapped[std::string(trimmed(pair.substr(0, colon)))] =
          trimmed(pair.substr(std::min(colon + 1, pair.size())));
    }
    const std::vector<std::string> controllers =
        kafka_list(upper_case(t_.get("controller.listener.names")));
    const std::string between = upper_case(t_.get(
        "inter.broker.listener.name", t_.get("security.inter.broker.protocol", "PLAINTEXT")));
    auto& found = t_.listeners;
    std::string doubtful;
    for (const auto& [name, at] : bound_) {
      const auto protocol = security::parse_protocol(mapped.contains(name) ? mapped[name] : name);
      const bool is_controller = std::ranges::count(controllers, name) > 0;
      if (!protocol && (mapped.contains(name) || !is_controller)) doubtful = name;
      found.some_are_protected |= protocol.value_or(kPlain) != kPlain;
      if (!is_controller) found.of_clients[name] = protocol.value_or(kPlain);
    }
    // A mistyped name must not open a listener to everyone.
    const std::string mistake =
        fmt::format("it must give {} one of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL", doubtful);
    if (!doubtful.empty() && found.some_are_protected) return t_.refuse(kMap, mistake);
    if (!doubtful.empty() && mapped.contains(doubtful)) t_.object(kMap, mistake);
    // The internal port carries what Kafka sends on both listeners. A broker that is no controller
    // has the controllers' protocol only in the map.
    found.links_are_protected = !controller_only_ && (!found.of_clients.contains(between) ||
                                                      found.of_clients[between] != kPlain);
    for (const std::string& name : controllers) {
      found.of_controllers[name] =
          security::parse_protocol(mapped.contains(name) ? mapped[name] : name).value_or(kPlain);
      found.links_are_protected |= found.of_controllers[name] != kPlain;
    }
    found.between = between;
    found.links_are_protected &= found.some_are_protected;
    for (const auto& [name, protocol] : found.of_clients)
      TRY(t_.set(fmt::format("listen.{}.protocol", name), std::string(name_of(protocol)), kMap));
    return {};
  }

  Result<> place_listeners() {
    const std::vector<std::string> controllers =
        kafka_list(upper_case(t_.get("controller.listener.names")));
    for (const auto& [name, at] : advertised_) {
      if (is_everywhere(at))
        return t_.refuse(
            advertised_by_,
            fmt::format(
                "clients cannot connect to {}; use the name by which clients reach this machine",
                at.text()));
      if (!find_listener(bound_, name) && std::ranges::count(controllers, name) == 0)
        t_.object(advertised_by_, fmt::format("{} is not among the listeners", name));
    }
    const std::string between = upper_case(t_.get("inter.broker.listener.name"));
    for (const auto& [name, at] : bound_) {
      const Endpoint* told = find_listener(advertised_, name);
      if (std::ranges::count(controllers, name) > 0) {
        if (internal_) {
          t_.note(bound_by_,
                  fmt::format("{} is not opened, because nodes use only one listener between them",
                              name));
          continue;
        }
        internal_ = at;
        if (told != nullptr) internal_advertised_ = *told;
        continue;
      }
      if (controller_only_)
        return t_.refuse(bound_by_,
                         fmt::format("{} is not in controller.listener.names, and a node with "
                                     "process.roles=controller serves no clients",
                                     name));
      if (find_listener(bound_, name) != &at)
        return t_.refuse(bound_by_, fmt::format("{} is named twice", name));
      const Endpoint outside = told != nullptr     ? *told
                               : is_everywhere(at) ? Endpoint{host_name_(), at.port}
                                                   : at;
      TRY(t_.set(fmt::format("listen.{}.bind", name), at.text(), bound_by_));
      if (outside != at)
        TRY(t_.set(fmt::format("listen.{}.advertise", name), outside.text(), advertised_by_));
      if (!inside_ || name == between) inside_ = outside;
    }
    if (inside_ || (controller_only_ && internal_)) return {};
    return t_.refuse(bound_by_, "there is only a controller listener; add a listener for clients");
  }

  Result<std::vector<Endpoint>> read_seeds() {
    constexpr const char* kVoters = "controller.quorum.voters";
    constexpr const char* kServers = "controller.quorum.bootstrap.servers";
    std::vector<Endpoint> seeds;
    std::vector<std::string> voters = kafka_list(t_.get(kVoters));
    // An only voter need not have an address, because nobody dials it.
    for (const std::string_view nowhere : {"@:", "@0.0.0.0:"})
      if (voters.size() == 1 && voters[0].contains(nowhere))
        voters[0].replace(voters[0].find(nowhere), nowhere.size(), "@127.0.0.1:");
    for (const std::string& voter : voters) {
      const size_t at = voter.find('@');
      auto address = Endpoint::parse(voter.substr(at == std::string::npos ? 0 : at + 1));
      if (at == std::string::npos || !address)
        return t_.refuse(kVoters, fmt::format("\"{}\" is not ID@HOST:PORT", voter));
      if (id_ && parse_java_number(voter.substr(0, at)) == id_) internal_advertised_ = *address;
      seeds.push_back(*std::move(address));
    }
    if (!seeds.empty()) return seeds;
    for (const std::string& server : kafka_list(t_.get(kServers))) {
      auto address = Endpoint::parse(server);
      if (!address) return t_.refuse(kServers, address.error().message);
      seeds.push_back(*std::move(address));
    }
    return seeds;
  }

  /// A port for other nodes that no listener has.
  uint16_t choose_internal_port() const {
    int port = inside_->port + kInternalPortsAbove;
    const int step = port + std::ssize(bound_) > UINT16_MAX ? -1 : 1;
    if (port > UINT16_MAX) port = inside_->port - kInternalPortsAbove;
    while (std::ranges::any_of(bound_, [&](const auto& one) { return one.second.port == port; }))
      port += step;
    return static_cast<uint16_t>(port);
  }

  /// Says which nodes found the cluster, and where the others find this one.
  Result<> place_in_quorum() {
    std::vector<Endpoint> seeds = TRY(read_seeds());
    const bool alone = seeds.empty();
    std::optional<Endpoint>& told = internal_advertised_;
    if (!internal_ && told) internal_ = Endpoint{kAnyHost, told->port};
    // A single node needs no externally reachable peer address.
    if (!internal_) internal_ = Endpoint{alone ? "127.0.0.1" : kAnyHost, choose_internal_port()};
    // "localhost:9093" as the only one is this node itself.
    if (!told && seeds.size() == 1 && seeds.front().port == internal_->port &&
        (seeds.front().host == "localhost" || seeds.front().host == "127.0.0.1"))
      told = seeds.front();
    if (!told)
      told = is_everywhere(*internal_)
                 ? Endpoint{inside_ ? inside_->host : host_name_(), internal_->port}
                 : *internal_;
    if (alone) seeds = {*told};
    TRY(t_.set("internal.bind", internal_->text(), bound_by_));
    if (*told != *internal_) TRY(t_.set("internal.advertise", told->text(), advertised_by_));
    std::vector<std::string> texts;
    for (const Endpoint& seed : seeds) texts.push_back(seed.text());
    TRY(t_.set("cluster.seeds", std::move(texts), "controller.quorum.voters"));
    if (!id_ && alone) TRY(t_.set("node.id", int64_t{1}, "node.id"));
    if (!t_.get("zookeeper.connect").empty()) judge_zookeeper(alone);
    return {};
  }

  /// What shows that the configuration was written for several brokers; empty if nothing does.
  std::string sign_of_other_brokers() const {
    // People count from 0 or 1, and ZooKeeper from 1001.
    if (id_ && *id_ > 1 && *id_ != 1001) return fmt::format("the broker id {}", *id_);
    for (const char* property :
         {"default.replication.factor", "min.insync.replicas", "offsets.topic.replication.factor",
          "transaction.state.log.replication.factor"})
      if (parse_java_number(t_.get(property)) > 1)
        return fmt::format("{}={}", property, t_.get(property));
    return t_.get("zookeeper.connect").contains(',') ? "the list of ZooKeeper servers" : "";
  }

  void judge_zookeeper(bool alone) {
    constexpr const char* kProperty = "zookeeper.connect";
    if (!alone) return t_.note(kProperty, "Taffrail does not use ZooKeeper");
    const std::string sign = sign_of_other_brokers();
    if (sign.empty())
      return t_.note(kProperty,
                     "Taffrail does not use ZooKeeper, so this node is a cluster of its own; to "
                     "form a larger cluster, name its nodes in controller.quorum.voters");
    t_.object(
        kProperty,
        fmt::format("{} suggests several brokers, but Taffrail does not use ZooKeeper, so each is "
                    "a cluster of its own. For one cluster, start new nodes, all with empty data "
                    "directories, and name them in controller.quorum.voters, with a free port: "
                    "give each the same "
                    "KAFKA_CONTROLLER_QUORUM_VOTERS=1@HOST1:9099,2@HOST2:9099,...{}. For a single "
                    "broker, remove this property",
                    sign, t_.listeners.links_are_protected ? " and KAFKA_INTERNAL_SECRET" : ""));
  }

  KafkaTranslation& t_;
  const std::function<std::string()>& host_name_;
  bool controller_only_ = false;
  std::optional<int64_t> id_;
  KafkaListeners bound_;
  KafkaListeners advertised_;
  const char* bound_by_ = "";  ///< The property that `bound_` comes from.
  const char* advertised_by_ = "";
  std::optional<Endpoint> internal_;
  std::optional<Endpoint> internal_advertised_;
  std::optional<Endpoint> inside_;  ///< Where other brokers of Kafka would find this one.
};

}  // namespace

Result<> place_broker(KafkaTranslation& translation,
                      const std::function<std::string()>& host_name) {
  return Placement(translation, host_name).run();
}

std::vector<std::string> data_directories_of(const KafkaProperties& properties) {
  return kafka_list(text_of_property(properties, property_of_data(properties), kDefaultLogDir));
}

}  // namespace taffrail::cli
