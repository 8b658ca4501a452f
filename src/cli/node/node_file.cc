#include "cli/node/node_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <variant>

#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/base/quantity.h"
#include "cli/security/node_security.h"
#include "cli/words.h"
#include "settings/node_settings.h"
#include "tier/bucket/options.h"

namespace taffrail::cli {
namespace {

/// The name that stands for <NAME> in `key`, or nothing if `key` is not of that shape.
std::optional<std::string> match(std::string_view pattern, std::string_view key) {
  const size_t at = pattern.find("<NAME>");
  if (at == std::string_view::npos)
    return pattern == key ? std::optional<std::string>("") : std::nullopt;
  const std::string_view head = pattern.substr(0, at);
  const std::string_view tail = pattern.substr(at + 6);
  if (key.size() <= head.size() + tail.size() || !key.starts_with(head) || !key.ends_with(tail))
    return std::nullopt;
  const std::string_view name = key.substr(head.size(), key.size() - head.size() - tail.size());
  if (name.find('.') != std::string_view::npos) return std::nullopt;
  return std::string(name);
}

/// The key for a property of Kafka: "node.id" for "broker.id". Empty if there is none such.
std::string key_of_kafka(std::string_view property, const std::vector<NodeSetting>& all) {
  // Older names, and those that stand for several keys here.
  constexpr std::array<std::pair<std::string_view, std::string_view>, 6> kOthers{{
      {"process.roles", "node.controller_only"},
      {"broker.id", "node.id"},
      {"log.dir", "node.data"},
      {"listeners", "listen.PLAINTEXT.bind"},
      {"advertised.listeners", "listen.PLAINTEXT.advertise"},
      {"controller.quorum.voters", "cluster.seeds"},
  }};
  for (const auto& [kafka, ours] : kOthers)
    if (kafka == property) return std::string(ours);
  for (const NodeSetting& s : all)
    if (s.kafka == property) return s.key;
  return "";
}

/// The suggestion that follows "unknown key", if there is one.
std::string key_meant(std::string_view key, const std::vector<NodeSetting>& all) {
  const std::string ours = key_of_kafka(key, all);
  if (!ours.empty()) return fmt::format("; Kafka's {} is {} here", key, ours);
  std::vector<std::string> known;
  for (const NodeSetting& s : all) {
    std::string candidate = s.key;
    // Compared under the name that the reader gave the listener.
    const size_t at = candidate.find("<NAME>");
    if (at != std::string::npos && key.starts_with("listen.")) {
      const size_t end = key.find('.', 7);
      candidate.replace(at, 6, key.substr(7, end == std::string_view::npos ? end : end - 7));
    }
    known.push_back(std::move(candidate));
  }
  return did_you_mean(key, known, "\"");
}

Result<> collect(const toml::table& table, const std::string& prefix, std::string_view file,
                 std::vector<GivenSetting>& out) {
  for (const auto& [toml_key, node] : table) {
    const std::string key = prefix + std::string(toml_key.str());
    const toml::source_position at = toml_key.source().begin;
    GivenSetting given{key, {}, fmt::format("{}:{}:{}", file, at.line, at.column)};
    if (const auto* inner = node.as_table()) {
      TRY(collect(*inner, key + ".", file, out));
      continue;
    }
    if (const auto* n = node.as_integer())
      given.value = n->get();
    else if (const auto* b = node.as_boolean())
      given.value = b->get();
    else if (const auto* s = node.as_string())
      given.value = s->get();
    else if (const auto* a = node.as_array()) {
      std::vector<std::string> list;
      for (const auto& element : *a) {
        const auto* text = element.as_string();
        if (text == nullptr) return refuse_setting(given, "a list of strings");
        list.push_back(text->get());
      }
      given.value = std::move(list);
    } else {
      return refuse_setting(given, "an integer, a boolean, a string or a list");
    }
    out.push_back(std::move(given));
  }
  return {};
}

Result<std::vector<GivenSetting>> given_in_file(std::string_view text, std::string_view name) {
  const toml::parse_result parsed = toml::parse(text);
  if (!parsed) {
    const auto& error = parsed.error();
    return fail(Errc::kInvalid, fmt::format("{}:{}:{}: {}", name, error.source().begin.line,
                                            error.source().begin.column, error.description()));
  }
  std::vector<GivenSetting> given;
  TRY(collect(parsed.table(), "", name, given));
  return given;
}

std::optional<BaseUnit> unit_of(const NodeSetting& setting) {
  if (setting.kind == "ms") return BaseUnit::kMilliseconds;
  if (setting.kind == "seconds") return BaseUnit::kSeconds;
  if (setting.kind == "bytes") return BaseUnit::kBytes;
  return std::nullopt;
}

/// Converts a duration or size with a unit to the plain number that the setting `key` counts.
Result<std::string> plain_value(const std::string& key, const std::string& text,
                                const std::vector<NodeSetting>& all) {
  const auto setting = std::ranges::find_if(
      all, [&](const NodeSetting& one) { return match(one.key, key).has_value(); });
  const std::optional<BaseUnit> unit = setting == all.end() ? std::nullopt : unit_of(*setting);
  if (!unit) return text;
  const Result<std::string> plain = without_unit(text, *unit);
  if (!plain) return fail(plain.error(), "--set " + key);
  return plain;
}

GivenSetting given_on_command_line(const std::string& key, const std::string& text) {
  GivenSetting given{key, text, "--set " + key, text};
  if (const std::optional<int64_t> whole = parse_number(text))
    given.value = *whole;
  else if (text == "true" || text == "false")
    given.value = text == "true";
  else if (text.find(',') != std::string::npos) {
    const std::vector<std::string_view> list = split_at(text, ",");
    given.value = std::vector<std::string>(list.begin(), list.end());
  }
  return given;
}

Result<> apply(NodeConfig& config, const GivenSetting& given, const std::vector<NodeSetting>& all) {
  for (const NodeSetting& s : all) {
    const auto name = match(s.key, given.key);
    if (name) return s.read(config, given, *name);
  }
  return fail(Errc::kInvalid, fmt::format("{}: unknown key \"{}\"{}", given.where, given.key,
                                          key_meant(given.key, all)));
}

Result<> check_tier_table(const TierConfig& table, std::string_view file) {
  const Result<s3::Location> found = s3::locate(tier::s3_options(table));
  if (found) return {};
  return fail(Errc::kInvalid, fmt::format("{}: tier.{}", file, found.error().message));
}

Result<> check_complete(const NodeConfig& c, std::string_view file) {
  std::string missing;
  if (c.id == kNoBroker)
    missing = "node.id";
  else if (c.data_dirs.empty())
    missing = "node.data";
  else if (c.seeds.empty())
    missing = "cluster.seeds";
  else if (c.internal.bind.host.empty())
    missing = "internal.bind";
  else if (c.listeners.empty() && !c.controller_only)
    missing = "listen.PLAINTEXT.bind";
  for (const auto& [name, listener] : c.listeners)
    if (listener.bind.host.empty()) missing = fmt::format("listen.{}.bind", name);
  if (!missing.empty())
    return fail(Errc::kInvalid, fmt::format("{}: {} is missing", file, missing));
  if (c.controller_only && (!c.listeners.empty() || !c.gateway.bind.host.empty()))
    return fail(
        Errc::kInvalid,
        fmt::format("{}: a node that is a controller only serves no clients: remove {}", file,
                    c.listeners.empty() ? "gateway.bind" : "listen." + c.listeners.begin()->first));
  if (c.raft.election_min > c.raft.election_max)
    return fail(Errc::kInvalid,
                fmt::format("{}: raft.election_min_ms is above raft.election_max_ms", file));
  if (c.groups.session_timeout_min > c.groups.session_timeout_max)
    return fail(Errc::kInvalid,
                fmt::format("{}: groups.session_min_ms is above groups.session_max_ms", file));
  if (c.raft.heartbeat * 2 > c.raft.election_min)
    return fail(Errc::kInvalid,
                fmt::format("{}: raft.heartbeat_ms is more than half of raft.election_min_ms: "
                            "one lost message would start an election",
                            file));
  // A node without a bucket uses the memory for restores.
  if (c.tier != TierConfig{.memory = c.tier.memory}) TRY(check_tier_table(c.tier, file));
  return {};
}

constexpr std::string_view kExample =
    R"(# One node of a Taffrail cluster: taffrail serve --config node.toml
#
# For three machines, give each its own node.id and addresses, and all of them the same
# cluster.seeds. "taffrail serve --keys" prints every setting, and "--check" validates this file.
# "taffrail secure init HOST..." writes such files for a cluster with TLS, logins and access rules.

[node]
id = 1
data = "/var/lib/taffrail"

[cluster]
seeds = ["127.0.0.1:19092"]        # internal.bind, or internal.advertise, of the first nodes

[internal]
bind = "127.0.0.1:19092"           # for other nodes: keep it private

[listen.PLAINTEXT]
bind = "127.0.0.1:9092"            # for clients
# advertise = "kafka-1.example.org:9092"   # the address that clients use, if it differs

# [gateway]
# bind = "127.0.0.1:8081"          # the console, the schema registry and records
)";

}  // namespace

std::string in_quotes(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\')
      out += {'\\', c};
    else if (byte < 0x20 || byte == 0x7f)
      out += fmt::format("\\u{:04x}", byte);
    else
      out.push_back(c);
  }
  return out + "\"";
}

std::string_view example_node_file() { return kExample; }

/// A value as a file has it.
std::string in_file(const SettingValue& value) {
  if (const auto* text = std::get_if<std::string>(&value)) return in_quotes(*text);
  const auto* texts = std::get_if<std::vector<std::string>>(&value);
  if (texts == nullptr) return text_of(value);
  return "[" + joined(*texts, ", ", in_quotes) + "]";
}

Result<NodeConfig> parse_node_file(std::string_view text, std::string_view name,
                                   std::span<const std::string> overrides,
                                   std::set<std::string>* given_keys,
                                   std::span<const GivenSetting> from_kafka) {
  std::vector<GivenSetting> given = TRY(given_in_file(text, name));
  given.insert(given.end(), from_kafka.begin(), from_kafka.end());
  const std::vector<NodeSetting>& all = node_settings();
  NodeConfig config;

  for (const std::string& pair : overrides) {
    const size_t at = pair.find('=');
    if (at == std::string::npos)
      return fail(Errc::kInvalid, fmt::format("--set takes KEY=VALUE, not \"{}\"", pair));
    if (pair.starts_with("node.data=[") && pair.ends_with(']'))
      return fail(Errc::kInvalid,
                  "--set takes a list without brackets and quotes: node.data=/a,/b");
    const std::string key = pair.substr(0, at);
    const std::string value = TRY(plain_value(key, pair.substr(at + 1), all));
    given.push_back(given_on_command_line(key, value));
  }
  std::set<std::string> keys;
  for (const GivenSetting& g : given) {
    TRY(apply(config, g, all));
    keys.insert(g.key);
  }
  resolve_security_defaults(config, keys);
  if (given_keys != nullptr) given_keys->merge(keys);
  TRY(check_complete(config, name));
  config.shards = std::max(config.shards, static_cast<uint32_t>(config.data_dirs.size()));
  return config;
}

Result<TierConfig> parse_tier_file(std::string_view text, std::string_view name) {
  const std::vector<GivenSetting> given = TRY(given_in_file(text, name));
  const std::vector<NodeSetting>& all = node_settings();
  NodeConfig config;
  for (const GivenSetting& g : given) {
    if (!g.key.starts_with("tier.") || g.key == "tier.memory_bytes")
      return refuse_setting(g, "removed, because this file only names a bucket, under [tier]");
    TRY(apply(config, g, all));
  }
  TRY(check_tier_table(config.tier, name));
  return config.tier;
}

std::string write_node_file(const NodeConfig& config) {
  // TOML allows a section only once, and the rows of a section need not be adjacent.
  std::vector<std::pair<std::string, std::string>> sections;
  const auto put = [&](const NodeSetting& setting, const std::string& key,
                       const std::string& name) {
    const SettingValue value = setting.value(config, name);
    // At its default, or absent.
    if (text_of(value).empty() || text_of(value) == setting.standard) return;
    if (key == "node.shards" && config.shards == 0) return;
    if (key == "storage.memory_bytes" && config.storage.memory == StorageConfig().memory) return;
    const size_t dot = key.rfind('.');
    const std::string title = key.substr(0, dot);
    auto section = std::ranges::find_if(sections, [&](const auto& s) { return s.first == title; });
    if (section == sections.end()) section = sections.insert(section, {title, ""});
    section->second += fmt::format("{} = {}\n", key.substr(dot + 1), in_file(value));
  };
  std::vector<const NodeSetting*> of_listeners;
  const std::vector<NodeSetting>& all = node_settings();
  for (const NodeSetting& s : all) {
    if (s.key.find("<NAME>") != std::string::npos)
      of_listeners.push_back(&s);
    else
      put(s, s.key, "");
  }
  for (const auto& [name, listener] : config.listeners) {
    for (const NodeSetting* s : of_listeners) {
      std::string key = s->key;
      key.replace(key.find("<NAME>"), 6, name);
      put(*s, key, name);
    }
  }
  std::string out;
  for (const auto& [title, lines] : sections)
    append_item(out, fmt::format("[{}]\n{}", title, lines), "\n");
  return out;
}

}  // namespace taffrail::cli
