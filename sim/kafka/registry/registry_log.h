// The whole history of the registry's topic, as no broker keeps it: the state after each committed
// batch. The records are read by the oracle's own rules.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/registry/registry_model.h"

namespace taffrail::sim::schemas {

inline constexpr const char* kTopic = "_schemas";
inline constexpr const char* kPartition = "_schemas-0";

/// The records of one entry; none if it is no batch.
std::vector<client::ConsumedRecord> records_of(const Entry& entry);

class RegistryLog {
 public:
  struct Step {
    Offset start{0};  ///< The batch that leads to this state.
    Offset end{0};
    RegistryModel state = {};
    int32_t id = 0;           ///< The id of the version that the batch has added.
    bool has_erased = false;  ///< The batch has deleted a version permanently.
    std::string keys = {};    ///< The keys of the batch, for messages.
  };

  /// Another registry wrote the records before `adopted_end`, so they are not judged.
  RegistryLog(const AppliedLog& applied, Offset adopted_end);

  /// The first step is the empty registry.
  const std::vector<Step>& steps() const { return steps_; }
  /// The index of the last step that ends at or before `end`.
  size_t step_at(Offset end) const;
  /// The first record that violates I-H1 or I-H3.
  const std::optional<Violation>& violation() const { return violation_; }

 private:
  struct Meaning {
    Offset offset;
    std::string name;  ///< The name of its shape.
  };

  void apply(const client::ConsumedRecord& record);
  void apply_version(const std::string& subject, int32_t number, const json::Value& value,
                     Offset offset);
  std::optional<Violation> check_version(const std::string& subject, int32_t number,
                                         const Version& version, Offset offset) const;

  const Offset adopted_end_;
  std::vector<Step> steps_{1};
  std::map<int32_t, Meaning> ids_;  ///< Every id that was ever given out.
  std::map<std::pair<std::string, int32_t>, Offset> written_at_;
  std::optional<Violation> violation_;
};

}  // namespace taffrail::sim::schemas
