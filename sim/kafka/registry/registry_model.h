// The oracle's own schema registry: one process, no log and no faults. It shares no code with
// src/registry.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "sim/kafka/registry/shape.h"

namespace taffrail::sim::schemas {

struct Version {
  int32_t id = 0;
  Shape shape;
  bool deleted = false;
  bool operator==(const Version&) const = default;
};
using Versions = std::map<int32_t, Version>;

struct Query {
  enum Kind : uint8_t {
    kRegister,
    kDeleteVersion,
    kDeleteSubject,
    kSetLevel,
    kDeleteLevel,  ///< The kinds after this one change nothing.
    kLookUp,
    kGetVersion,
    kGetId,
    kGetLevel,
    kList,     ///< All versions of all subjects.
    kProduce,  ///< A broker gets a record with the id `number`, for the topic of `subject`.
  };
  Kind kind = kList;
  std::string subject = {};  ///< Empty: the global level.
  Shape shape = {};
  int32_t number = 0;  ///< An id, or a version; the version 0 is the latest.
  /// A deletion is permanent, and a list includes the softly deleted versions.
  bool is_thorough = false;
  std::string level = {};

  bool may_change() const { return kind <= kDeleteLevel; }
};

/// The meaning of a response, in a form that can be compared.
struct Answer {
  /// 200, or Confluent's error code. 404 stands for a missing subject, version or schema.
  int code = 0;
  int32_t number = 0;  ///< An id, or the number of a deleted version.
  std::string details = {};

  std::string text() const;
  bool operator==(const Answer&) const = default;
};

/// "orders-value/2=7 avro(a:int);"
std::string describe_version(const std::string& subject, int32_t number, const Version& version);

struct RegistryModel {
  std::map<std::string, Versions> subjects;  ///< None is empty.
  std::map<std::string, std::string> levels;

  /// Carries out the query. A schema that no subject has gets `new_id`.
  Answer answer(const Query& query, int32_t new_id);
  const Versions& versions_of(const std::string& subject) const;
  std::string level_of(const std::string& subject) const;
  /// The number of a version that forbids `shape` as the subject's next version.
  std::optional<int32_t> find_obstacle(const std::string& subject, const Shape& shape) const;
  void erase(const std::string& subject, int32_t number);

  bool operator==(const RegistryModel&) const = default;
};

}  // namespace taffrail::sim::schemas
