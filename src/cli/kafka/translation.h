// The state that the parts of settings_of_kafka() share.
#pragma once

#include <set>

#include "cli/kafka/settings.h"

namespace taffrail::cli {

class KafkaTranslation {
 public:
  explicit KafkaTranslation(const KafkaProperties& properties) : properties_(properties) {}

  const KafkaProperties& properties() const { return properties_; }
  std::string get(std::string_view property, std::string otherwise = {}) const {
    return text_of_property(properties_, property, std::move(otherwise));
  }
  /// As get(), and adds the property to `used`.
  std::string use(std::string_view property, std::string otherwise = {}) {
    used.emplace(property);
    return get(property, std::move(otherwise));
  }
  /// The setting that has `property` as its name in Kafka; null if there is none.
  const NodeSetting* setting_for(std::string_view property) const;
  /// Gives the node's setting `key` a value that comes from `property`. Errors: kInvalid, in terms
  /// of the property.
  Result<> set(std::string key, SettingValue value, std::string_view property);

  /// "server.properties:3: PROPERTY: WHAT".
  std::string about(std::string_view property, std::string_view what) const;
  std::unexpected<Error> refuse(std::string_view property, std::string_view why) const {
    return fail(Errc::kInvalid, about(property, why));
  }
  void object(std::string_view property, std::string_view why) {
    out.objections.push_back(about(property, why));
  }
  void note(std::string_view property, std::string_view what) {
    out.notes.push_back(about(property, what));
  }

  KafkaSettings out;
  /// What place_broker() has found, for secure_broker().
  struct {
    std::map<std::string, security::Protocol> of_clients;
    std::map<std::string, security::Protocol> of_controllers;
    std::string between;               ///< The name of the listener between brokers.
    bool some_are_protected = false;   ///< The listener for controllers counts too.
    bool links_are_protected = false;  ///< The listener for controllers, or that between brokers.
  } listeners;
  /// The properties that secure_broker() has read.
  std::set<std::string, std::less<>> used;

 private:
  const KafkaProperties& properties_;
  const std::vector<NodeSetting>& settings_ = node_settings();
};

/// Translates the properties of class kPlaces (placement.cc). Errors: as settings_of_kafka.
Result<> place_broker(KafkaTranslation& translation, const std::function<std::string()>& host_name);
/// Translates the properties of class kSecures. Call it after place_broker(). Errors: the same.
Result<> secure_broker(KafkaTranslation& translation, const KafkaMachine& machine);

}  // namespace taffrail::cli
