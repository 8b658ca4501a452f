// The requests that a run sends itself, with Taffrail's own client. Faults of requests spare them.
// Each call retries through faults of brokers, and has the errors of client::Admin.
#pragma once

#include "sim/kafka/outside/traffic.h"

namespace taffrail::sim::outside {

/// Creates the coordinators' topics, for which a client would otherwise wait in real time.
Result<> prepare_coordinators(Task& task, Stage& stage);
/// Creates the topics that the run names and that do not exist, and waits for their leaders.
Result<> create_named_topics(Task& task, Stage& stage);
/// Fills in Stage::schema_ids for an input that has a schema.
Result<> register_schema(Task& task, Stage& stage, const InputTopic& input);
/// Without a value, the topic has the default again.
Result<> set_message_limit(Task& task, Stage& stage, const std::string& topic,
                           const std::optional<std::string>& value);
/// Writes the lines from `begin` up to `end`, each to the partition of its key if it has one.
/// Returns the offsets that follow them.
Result<OffsetMap> write_lines(Task& task, Stage& stage, const InputTopic& input, size_t begin,
                              size_t end, const std::function<int32_t(size_t line)>& partition_of);

/// Leaves `group`, or all groups if it is empty, in the name of the application's members. Static
/// members that `are_dead` keep their places. Returns the groups that have lost a member.
std::set<std::string> evict_members(Task& task, Stage& stage, Traffic& traffic,
                                    const std::string& group, bool are_dead);

}  // namespace taffrail::sim::outside
