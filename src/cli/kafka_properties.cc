#include "cli/kafka_properties.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "base/plant.h"
#include "cli/node_file.h"
#include "cli/words.h"
#include "controller/config_layers.h"
#include "controller/setting_keys.h"
#include "runtime/net.h"
#include "settings/node_settings.h"

namespace taffrail::cli {
namespace {

/// Nodes speak to each other this far above the port for clients, where Kafka's configuration has
/// no listener for controllers.
constexpr uint16_t kInternalPortsAbove = 10'000;

/// Translation reads these by name.
constexpr std::array<std::string_view, 14> kElsewhere{"process.roles",
                                                      "listeners",
                                                      "advertised.listeners",
                                                      "controller.listener.names",
                                                      "listener.security.protocol.map",
                                                      "inter.broker.listener.name",
                                                      "security.inter.broker.protocol",
                                                      "controller.quorum.voters",
                                                      "controller.quorum.bootstrap.servers",
                                                      "zookeeper.connect",
                                                      "node.id",
                                                      "broker.id",
                                                      "log.dir",
                                                      "log.dirs"};

std::vector<std::string> elements(std::string_view list) {
  std::vector<std::string> out;
  for (const std::string_view one : config_list(list))
    if (!one.empty()) out.emplace_back(one);
  return out;
}

/// Reads a number as Kafka does, which allows blanks around it and a plus sign.
std::optional<int64_t> as_number(std::string_view text) {
  const std::vector<std::string_view> parts = config_list(text);
  if (parts.size() != 1) return std::nullopt;
  text = parts.front();
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

std::string upper_case(std::string text) {
  for (char& c : text)
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  return text;
}

/// In the order of the text, names in capitals as Kafka has them.
using Listeners = std::vector<std::pair<std::string, Endpoint>>;

/// "NAME://HOST:PORT,...". `everywhere` stands for an empty host.
Result<Listeners> read_listeners(const std::string& list, std::string_view property,
                                 const std::string& everywhere) {
  Listeners out;
  for (const std::string& one : elements(list)) {
    const size_t scheme = one.find("://");
    if (scheme == std::string::npos)
      return fail(Errc::kInvalid, fmt::format("{}: \"{}\" is not NAME://HOST:PORT", property, one));
    const std::string address = one.substr(scheme + 3);
    auto at = Endpoint::parse(address.starts_with(':') ? everywhere + address : address);
    if (!at) return fail(at.error(), property);
    out.emplace_back(upper_case(one.substr(0, scheme)), *std::move(at));
  }
  return out;
}

const Endpoint* find_listener(const Listeners& listeners, std::string_view name) {
  for (const auto& [each, at] : listeners)
    if (each == name) return &at;
  return nullptr;
}

constexpr std::string_view kAnyHost = "0.0.0.0";
bool is_everywhere(const Endpoint& at) { return at.host == kAnyHost || at.host == "::"; }

class Translation {
 public:
  Translation(const KafkaProperties& properties, const std::string& host_name)
      : properties_(properties), host_name_(host_name) {}

  Result<KafkaSettings> run() {
    id_ = get("node.id", get("broker.id"));
    if (id_ == "-1") id_.clear();  // "Choose one", of old.
    TRY(translate_listeners());
    set_list("node.data", elements(get("log.dirs", get("log.dir", "/tmp/kafka-logs"))));
    return run_tuning();
  }

  Result<KafkaSettings> run_tuning() {
    for (const auto& [key, value] : properties_) TRY(translate(key, value));
    if (!without_.empty())
      out_.notes.insert(out_.notes.begin(),
                        fmt::format("these have no counterpart here and do nothing: {}", without_));
    return std::move(out_);
  }

 private:
  std::string get(const std::string& key, std::string otherwise = {}) const {
    const auto set = properties_.find(key);
    return set == properties_.end() || set->second.empty() ? otherwise : set->second;
  }
  /// Numbers and flags as they are, texts in quotes. A rack is a text, whatever it looks like.
  void set(std::string_view key, const std::string& value) {
    const std::string flag = lower_case(value);
    const bool is_flag = flag == "true" || flag == "false";
    const bool bare = key != "node.rack" && (as_number(value) || is_flag);
    out_.node_file +=
        fmt::format("{} = {}\n", key, bare ? (is_flag ? flag : value) : in_quotes(value));
    out_.assignments.push_back(fmt::format("{}={}", key, bare && is_flag ? flag : value));
  }
  void set_list(std::string_view key, const std::vector<std::string>& values) {
    std::string list;
    for (const std::string& value : values) list += (list.empty() ? "" : ", ") + in_quotes(value);
    out_.node_file += fmt::format("{} = [{}]\n", key, list);
  }

  Result<> check_protocols(const Listeners& bound) const {
    std::map<std::string, std::string> protocols;
    for (const std::string& pair : elements(get("listener.security.protocol.map"))) {
      const size_t colon = std::min(pair.find(':'), pair.size());
      protocols[upper_case(pair.substr(0, colon))] =
          upper_case(pair.substr(std::min(colon + 1, pair.size())));
    }
    for (const auto& [name, at] : bound) {
      const std::string protocol = protocols.contains(name) ? protocols[name] : name;
      if (protocol == "SSL" || protocol == "SASL_SSL" || protocol == "SASL_PLAINTEXT")
        return fail(Errc::kInvalid,
                    fmt::format("listeners: {} is {}, which is not served here: clients speak "
                                "PLAINTEXT",
                                name, protocol));
    }
    return {};
  }

  Result<> translate_listeners() {
    const std::vector<std::string> roles = elements(get("process.roles", "broker"));
    if (std::find(roles.begin(), roles.end(), "broker") == roles.end())
      return fail(Errc::kInvalid,
                  "process.roles=controller: here every node is a broker, and some of them are "
                  "controllers, too; leave this node out, and name brokers in "
                  "controller.quorum.voters");
    const Listeners bound = TRY(
        read_listeners(get("listeners", "PLAINTEXT://:9092"), "listeners", std::string(kAnyHost)));
    const Listeners advertised =
        TRY(read_listeners(get("advertised.listeners"), "advertised.listeners", host_name_));
    TRY(check_protocols(bound));
    for (const auto& [name, at] : advertised)
      if (is_everywhere(at))
        return fail(Errc::kInvalid,
                    fmt::format("advertised.listeners: nobody can dial {}; name this machine as "
                                "clients know it",
                                at.text()));
    const std::vector<std::string> controllers =
        elements(upper_case(get("controller.listener.names")));
    const std::string between = upper_case(get("inter.broker.listener.name"));
    std::optional<Endpoint> internal;
    std::optional<Endpoint> internal_told;
    std::optional<Endpoint> inside;  // Where other brokers would find this one.
    for (const auto& [name, at] : bound) {
      const Endpoint* told = find_listener(advertised, name);
      if (std::find(controllers.begin(), controllers.end(), name) != controllers.end()) {
        if (internal) continue;
        internal = at;
        if (told != nullptr) internal_told = *told;
        continue;
      }
      const Endpoint outside = told != nullptr     ? *told
                               : is_everywhere(at) ? Endpoint{host_name_, at.port}
                                                   : at;
      set(fmt::format("listen.{}.bind", name), at.text());
      if (outside != at) set(fmt::format("listen.{}.advertise", name), outside.text());
      if (!inside || name == between) inside = outside;
    }
    if (!inside)
      return fail(Errc::kInvalid,
                  "listeners: there is none for clients beside that of controllers");
    return translate_quorum(internal, internal_told, *inside);
  }

  /// Says which nodes found the cluster, and where the others find this one.
  Result<> translate_quorum(std::optional<Endpoint> internal, std::optional<Endpoint> told,
                            const Endpoint& inside) {
    std::vector<Endpoint> seeds;
    for (const std::string& voter : elements(get("controller.quorum.voters"))) {
      const size_t at = voter.find('@');
      auto address = Endpoint::parse(voter.substr(at == std::string::npos ? 0 : at + 1));
      if (at == std::string::npos || !address)
        return fail(Errc::kInvalid,
                    fmt::format("controller.quorum.voters: \"{}\" is not ID@HOST:PORT", voter));
      if (voter.substr(0, at) == id_) told = *address;
      seeds.push_back(*std::move(address));
    }
    if (seeds.empty())
      for (const std::string& server : elements(get("controller.quorum.bootstrap.servers"))) {
        auto address = Endpoint::parse(server);
        if (!address) return fail(address.error(), "controller.quorum.bootstrap.servers");
        seeds.push_back(*std::move(address));
      }
    const bool alone = seeds.empty();
    if (!internal && told) internal = Endpoint{std::string(kAnyHost), told->port};
    if (!internal) {
      const int port = inside.port + (inside.port > UINT16_MAX - kInternalPortsAbove ? -1 : 1) *
                                         int{kInternalPortsAbove};
      // A single node needs no externally reachable peer address.
      internal = Endpoint{alone ? "127.0.0.1" : std::string(kAnyHost), static_cast<uint16_t>(port)};
    }
    // "localhost:9093" as the only one is this node itself.
    if (!told && seeds.size() == 1 && seeds.front().port == internal->port &&
        (seeds.front().host == "localhost" || seeds.front().host == "127.0.0.1"))
      told = seeds.front();
    if (!told) told = is_everywhere(*internal) ? Endpoint{inside.host, internal->port} : *internal;
    if (alone) seeds = {*told};
    set("internal.bind", internal->text());
    if (*told != *internal) set("internal.advertise", told->text());
    std::vector<std::string> texts;
    for (const Endpoint& seed : seeds) texts.push_back(seed.text());
    set_list("cluster.seeds", texts);
    if (!id_.empty() || alone) set("node.id", id_.empty() ? "1" : id_);
    if (alone && properties_.contains("zookeeper.connect"))
      out_.notes.emplace_back(
          "zookeeper.connect: there is no ZooKeeper here, and this node is a cluster of its own; "
          "controller.quorum.voters names the nodes of a larger one");
    return {};
  }

  Result<> translate(const std::string& key, const std::string& value) {
    // A compose file passes an unset variable on as an empty one. An empty policy keeps everything.
    if (places_broker(key) || (value.empty() && key != "log.cleanup.policy")) return {};
    for (const NodeSetting& same : node_settings()) {
      if (same.kafka != key) continue;
      const auto number = as_number(value);
      if (same.kind == "ms" && number) return translate_time(same, *number);
      // "No limit", which is the default here or as good as that.
      if (!number || (*number >= 0 && *number != INT32_MAX)) set(same.key, value);
      return {};
    }
    return translate_broker_config(key, value);
  }

  /// A negative time means "never", which is the longest time that the setting holds.
  Result<> translate_time(const NodeSetting& setting, int64_t count) {
    const bool bug_v03 = PLANT("V03 offsets are kept for 24 days at most");
    const bool expires = setting.decides_expiry && !bug_v03;
    if (expires && count == 0)
      return fail(Errc::kInvalid, fmt::format("{}=0: the value must be at least 1", setting.kafka));
    const int64_t unit_ms = setting.kafka.ends_with(".minutes") ? 60'000 : 1;
    const int64_t most = (expires ? kExpiryMaxMs : INT32_MAX) / unit_ms;
    if (count > most)
      out_.notes.push_back(fmt::format("{}={} is taken as {}, the largest value ({} days)",
                                       setting.kafka, count, most, most * unit_ms / 86'400'000));
    if (count < 0 || count > most) count = most;
    set(setting.key, std::to_string(std::max<int64_t>(count * unit_ms, 1)));
    return {};
  }

  Result<> translate_broker_config(const std::string& given, std::string value) {
    // In Kafka's order of precedence: the finer unit wins.
    constexpr std::array<std::pair<std::string_view, int64_t>, 3> kUnits{
        {{".ms", 1}, {".minutes", 60'000}, {".hours", 3'600'000}}};
    std::string key = given;
    const std::string stem = given.substr(0, given.rfind('.'));
    if (stem == "log.retention" || stem == "log.roll" || stem == "log.roll.jitter") {
      bool is_overridden = false;
      for (const auto& [unit, times] : kUnits) {
        if (!given.ends_with(unit)) {
          is_overridden = is_overridden || !get(stem + std::string(unit)).empty();
          continue;
        }
        if (is_overridden) return {};
        key = stem + ".ms";
        int64_t in_ms = 0;
        if (const auto number = as_number(value))
          value = *number < 0                                      ? "-1"
                  : __builtin_mul_overflow(*number, times, &in_ms) ? std::to_string(INT64_MAX)
                                                                   : std::to_string(in_ms);
      }
    }
    if (given == "log.cleaner.enable") {
      if (lower_case(value) == "false")
        out_.static_configs["log.cleaner.threads"] = "0";
      else if (lower_case(value) != "true")
        return fail(Errc::kInvalid, fmt::format("{}={} is neither true nor false", given, value));
      return {};
    }
    const TopicConfigKey* known = find_topic_config_by_synonym(key);
    if (const TopicConfigKey* own = find_setting(broker_config_keys(), key);
        own != nullptr && own->acts && key != kRetireConfig)
      known = own;
    if (known == nullptr) {
      without_ += (without_.empty() ? "" : ", ") + given;
      return {};
    }
    const Result<> fits = check_config(*known, value);
    // The default in its place could delete what the operator meant to keep.
    if (!fits && decides_deletion(key))
      return fail(Errc::kInvalid, fmt::format("{}: {}", given, fits.error().message));
    if (fits)
      out_.static_configs.emplace(key, value);
    else
      out_.notes.push_back(fmt::format("{}={} is left out: {}", key, value, fits.error().message));
    return {};
  }

  const KafkaProperties& properties_;
  const std::string& host_name_;
  std::string id_;  ///< Empty: not given.
  KafkaSettings out_;
  std::string without_;
};

/// Decodes Java backslash escapes. Malformed ones are kept.
std::string java_unescaped(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\' || i + 1 == text.size()) {
      out.push_back(text[i]);
      continue;
    }
    const char next = text[++i];
    out.push_back(next == 't'   ? '\t'
                  : next == 'n' ? '\n'
                  : next == 'r' ? '\r'
                  : next == 'f' ? '\f'
                                : next);
  }
  return out;
}

/// Where the key of a line ends: at the first '=', ':' or blank without a backslash before it.
size_t end_of_key(std::string_view line) {
  size_t at = 0;
  while (at < line.size() && std::string_view("=: \t\f").find(line[at]) == std::string_view::npos)
    at += line[at] == '\\' ? 2 : 1;
  return std::min(at, line.size());
}

}  // namespace

Result<KafkaProperties> parse_kafka_properties(std::string_view text, std::string_view name) {
  constexpr std::string_view kBlanks = " \t\f\r";
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  KafkaProperties out;
  size_t number = 0;
  while (!text.empty()) {
    std::string line;
    bool goes_on = true;
    while (goes_on && !text.empty()) {
      ++number;
      const size_t end = std::min(text.find('\n'), text.size());
      std::string_view piece = text.substr(0, end);
      text.remove_prefix(std::min(end + 1, text.size()));
      piece.remove_prefix(std::min(piece.find_first_not_of(kBlanks), piece.size()));
      piece = piece.substr(0, piece.find_last_not_of(kBlanks) + 1);
      const bool comment = line.empty() && (piece.starts_with('#') || piece.starts_with('!'));
      // Two of them are one that is meant.
      const size_t backslashes = piece.size() - (piece.find_last_not_of('\\') + 1);
      goes_on = !comment && backslashes % 2 == 1;
      if (goes_on) piece.remove_suffix(1);
      if (!comment) line += piece;
    }
    if (line.empty()) continue;
    const size_t key_end = end_of_key(line);
    size_t at = std::min(line.find_first_not_of(kBlanks, key_end), line.size());
    if (key_end == 0 || at == line.size())
      return fail(Errc::kInvalid,
                  fmt::format("{}:{}: \"{}\" is not KEY=VALUE", name, number, line));
    if (line[at] == '=' || line[at] == ':')
      at = std::min(line.find_first_not_of(kBlanks, at + 1), line.size());
    out[java_unescaped(line.substr(0, key_end))] = java_unescaped(line.substr(at));
  }
  return out;
}

void listen_where_advertised(KafkaProperties& properties) {
  const auto told = properties.find("advertised.listeners");
  if (told == properties.end() || properties.contains("listeners")) return;
  std::string listeners;
  for (const std::string& one : elements(told->second)) {
    const size_t host = std::min(one.find("://"), one.size());
    const size_t port = std::min(one.rfind(':'), one.size());
    listeners += fmt::format("{}{}://{}", listeners.empty() ? "" : ",", one.substr(0, host),
                             one.substr(port));
  }
  properties["listeners"] = listeners;
}

KafkaProperties kafka_properties_of(
    const std::vector<std::pair<std::string, std::string>>& variables) {
  constexpr std::string_view kPrefix = "KAFKA_";
  constexpr std::string_view kLongPrefix = "KAFKA_CFG_";
  // Variables of Kafka's scripts and of images, and those that Kubernetes sets for a service
  // called "kafka".
  constexpr std::array<std::string_view, 17> kOthers{"KAFKA_HOME",         "KAFKA_VERSION",
                                                     "KAFKA_OPTS",         "KAFKA_HEAP_OPTS",
                                                     "KAFKA_JVM_",         "KAFKA_GC_",
                                                     "KAFKA_JMX_",         "KAFKA_LOG4J_",
                                                     "KAFKA_TOOLS_",       "KAFKA_KRAFT_CLUSTER_ID",
                                                     "KAFKA_PORT",         "KAFKA_SERVICE_",
                                                     "KAFKA_ENABLE_KRAFT", "KAFKA_DEBUG",
                                                     "KAFKA_USER",         "KAFKA_CERTIFICATE_",
                                                     "KAFKA_TLS_"};
  KafkaProperties out;
  for (const bool long_ones : {false, true})
    for (const auto& [variable, value] : variables) {
      if (variable.starts_with(kLongPrefix) != long_ones || !variable.starts_with(kPrefix))
        continue;
      if (std::any_of(kOthers.begin(), kOthers.end(),
                      [&](std::string_view other) { return variable.starts_with(other); }))
        continue;
      const std::string rest = variable.substr(long_ones ? kLongPrefix.size() : kPrefix.size());
      std::string key;
      for (size_t i = 0; i < rest.size();) {
        const size_t end = std::min(rest.find_first_not_of('_', i), rest.size());
        const size_t dashes = end - i;
        if (dashes > 0) {
          key += dashes == 1 ? "." : dashes == 2 ? "_" : "-";
          i = end;
          continue;
        }
        key.push_back(rest[i++]);
      }
      if (!key.empty()) out[lower_case(key)] = value;
    }
  return out;
}

Result<KafkaSettings> settings_of_kafka(const KafkaProperties& properties,
                                        const std::string& host_name) {
  return Translation(properties, host_name).run();
}

Result<KafkaSettings> tuning_of_kafka(const KafkaProperties& properties) {
  const std::string no_host;
  return Translation(properties, no_host).run_tuning();
}

bool places_broker(std::string_view key) { return std::ranges::count(kElsewhere, key) > 0; }

}  // namespace taffrail::cli
