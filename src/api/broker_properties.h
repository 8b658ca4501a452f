// What becomes of each broker property of Kafka 4.4, and of those of earlier versions and container
// images that people still have. Pure.
//
// A property acts if a row of node_settings(), topic_config_keys() or broker_config_keys() says so.
// The tables here list only the rest, so a new row needs no entry here.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace taffrail {

enum class PropertyClass : uint8_t {
  kPlaces,   ///< It acts: it says who a broker is, where it listens, or where its data lies.
  kSecures,  ///< It acts if a listener or the authorizer uses it, and otherwise has no effect.
  kActs,     ///< It acts in another way.
  kRefused,  ///< It promises what is not done here. Only a value that turns it off is accepted.
  kTuning,   ///< It has no effect, and nothing that it could promise is broken by that.
  kUnknown,  ///< Kafka does not know it either, and ignores it.
};
PropertyClass classify_broker_property(std::string_view name);

/// Why a property of class kRefused cannot have `value`; empty if it can.
std::string_view why_refused(std::string_view name, std::string_view value);

/// The names that a mistyped one may have meant.
std::vector<std::string> broker_property_names();

}  // namespace taffrail
