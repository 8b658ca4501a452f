#include "security/config.h"

#include <algorithm>
#include <array>

namespace taffrail::security {
namespace {

constexpr std::array<std::string_view, 4> kProtocolNames = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT",
                                                            "SASL_SSL"};
constexpr std::array<std::string_view, 4> kMechanismNames = {"PLAIN", "SCRAM-SHA-256",
                                                             "SCRAM-SHA-512", "OAUTHBEARER"};

template <class Enum>
std::optional<Enum> find_named(const std::array<std::string_view, 4>& names,
                               std::string_view name) {
  const auto found = std::ranges::find(names, name);
  if (found == names.end()) return std::nullopt;
  return static_cast<Enum>(found - names.begin());
}

}  // namespace

std::string_view name_of(Protocol protocol) {
  return kProtocolNames[static_cast<size_t>(protocol)];
}

std::string_view name_of(Mechanism mechanism) {
  return kMechanismNames[static_cast<size_t>(mechanism)];
}

std::optional<Protocol> parse_protocol(std::string_view name) {
  return find_named<Protocol>(kProtocolNames, name);
}

std::optional<Mechanism> parse_mechanism(std::string_view name) {
  return find_named<Mechanism>(kMechanismNames, name);
}

}  // namespace taffrail::security
