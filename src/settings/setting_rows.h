// Builds the rows of node_settings(); only the sources of this folder include it. A field is named
// by FIELD(raft.heartbeat), and its default is the value with which a NodeConfig begins.
#pragma once

#include <fmt/core.h>

#include "settings/node_settings.h"

namespace taffrail::setting_rows {

inline Result<int64_t> number_of(const GivenSetting& given, int64_t min, int64_t max) {
  const auto* n = std::get_if<int64_t>(&given.value);
  if (n == nullptr || *n < min || *n > max)
    return refuse_setting(given, fmt::format("a number from {} to {}", min, max));
  return *n;
}

inline Result<std::string> text_of_given(const GivenSetting& given) {
  const auto* text = given.typed ? &*given.typed : std::get_if<std::string>(&given.value);
  if (text == nullptr || text->empty()) return refuse_setting(given, "a string in quotes");
  return *text;
}

struct SettingName {
  const char* key;
  const char* kafka = "";
  std::optional<ConfigType> type = {};
};
#define FIELD(member) [](auto& config) -> auto& { return config.member; }

inline SettingValue value_of(bool flag) { return flag; }
inline SettingValue value_of(Duration time) { return time.ms(); }
template <class Int>
SettingValue value_of(Int number) {
  return static_cast<int64_t>(number);
}

/// A setting that one field holds: `read(field, given)`.
template <class Field, class Read>
NodeSetting plain(SettingName name, std::string kind, std::string range, Field field,
                  const char* help, Read read) {
  const NodeConfig unset;
  return {name.key,
          name.kafka,
          std::move(kind),
          std::move(range),
          text_of(value_of(field(unset))),
          help,
          name.type,
          [=](NodeConfig& c, const GivenSetting& given, const std::string&) {
            return read(field(c), given);
          },
          [=](const NodeConfig& c, const std::string&) { return value_of(field(c)); }};
}

template <class Field>
NodeSetting number(SettingName name, int64_t min, int64_t max, Field field, const char* help,
                   const char* kind = "number") {
  return plain(name, kind, fmt::format("{} to {}", min, max), field, help,
               [=](auto& into, const GivenSetting& given) -> Result<> {
                 into = static_cast<std::decay_t<decltype(into)>>(TRY(number_of(given, min, max)));
                 return {};
               });
}

template <class Field>
NodeSetting size_bytes(SettingName name, int64_t min, int64_t max, Field field, const char* help) {
  return number(name, min, max, field, help, "bytes");
}

template <class Field>
NodeSetting time_ms(SettingName name, Field field, const char* help, int64_t max = INT32_MAX,
                    int64_t min = 1) {
  return plain(name, "ms", fmt::format("{} to {}", min, max), field, help,
               [=](Duration& into, const GivenSetting& given) -> Result<> {
                 into = Duration::from_ms(TRY(number_of(given, min, max)));
                 return {};
               });
}

template <class Field>
NodeSetting flag(SettingName name, Field field, const char* help) {
  return plain(name, "flag", "true or false", field, help,
               [](bool& into, const GivenSetting& given) -> Result<> {
                 const auto* value = std::get_if<bool>(&given.value);
                 if (value == nullptr) return refuse_setting(given, "true or false");
                 into = *value;
                 return {};
               });
}

/// The rows of TLS, logins, access rules, the gateway and the bucket.
std::vector<NodeSetting> security_settings();

}  // namespace taffrail::setting_rows
