// What becomes of each variable and file that the start scripts of Kafka's container images treat
// specially: those of Apache, Confluent and Bitnami, and of Wurstmeister. Pure.
//
// Any other variable KAFKA_NAME or KAFKA_CFG_NAME is a property (api/broker_properties.h), and
// volumes.cc has the data directories.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace taffrail::cli {

struct ImageVariable {
  enum Kind : uint8_t {
    kProperty,  ///< It is a property, and has a row only for its file.
    kLiteral,   ///< It acts, and no script pastes it into a file, so Java's escapes do not apply.
    kPasted,    ///< It acts by way of several properties.
    kSynonym,   ///< In Bitnami's image it overrides the property `detail`.
    kJava,      ///< It has options of Java. Only the JAAS file and its system properties act.
    kHarmless,  ///< It configures the script, a logger or JMX, and is passed over in silence.
    kRefused,   ///< Its effect must be had as `detail` says.
  };
  std::string_view name;  ///< A '*' at its end stands for any text.
  Kind kind;
  std::string_view detail = {};
  bool has_file = false;  ///< NAME_FILE may name a file with the value, as in Bitnami's image.
};
/// Later rows of kind kJava take precedence.
std::span<const ImageVariable> image_variables();
/// The first row that matches; null if none does.
const ImageVariable* find_image_variable(std::string_view name);

struct ImagePath {
  enum Kind : uint8_t {
    kReplacesVariables,  ///< Properties with which the variables are ignored.
    kBitnamiDefaults,    ///< Properties that the variables override.
    kApacheDefaults,     ///< The same.
    kLastResort,         ///< Properties that apply if nothing else defines the broker.
    kJaas,
    kCertificates,  ///< A directory with kafka.keystore.* and kafka.truststore.*.
    kScript,        ///< It is refused, unless it is Taffrail's own.
    kScripts,       ///< A directory whose scripts are refused.
  };
  std::string_view path;
  Kind kind;
};
std::span<const ImagePath> image_paths();

/// The default of KAFKA_MOUNTED_CONF_DIR, and the directory to which Bitnami's image copies it.
inline constexpr std::string_view kBitnamiMounted = "/bitnami/kafka/config";
inline constexpr std::string_view kBitnamiConfig = "/opt/bitnami/kafka/config";
/// The paths of one kind by precedence, with `mounted` in place of kBitnamiMounted.
std::vector<std::string> paths_of_images(ImagePath::Kind kind, const std::string& mounted);

}  // namespace taffrail::cli
