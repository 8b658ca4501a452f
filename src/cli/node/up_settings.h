// The settings and topics that `taffrail up` takes on its command line.
#pragma once

#include <string>
#include <vector>

#include "cli/base/session.h"
#include "cli/kafka/first_topics.h"

namespace taffrail::cli {

/// Checks the KEY=VALUE pairs of --set, and returns them with our keys in place of Kafka's. The
/// settings of listeners can be checked only together with a node's file. Errors: kInvalid, also
/// for a setting that `up` chooses itself.
Result<std::vector<std::string>> read_up_settings(std::vector<std::string> pairs, bool has_gateway);

/// Reads the values of --topic. Errors: kInvalid.
Result<std::vector<FirstTopic>> read_up_topics(const std::vector<std::string>& texts);

/// Creates the topics that are missing in the cluster of `session`, and waits for their leaders.
/// Errors: as client::Admin::create_topic.
Result<ExitCode> create_up_topics(Task& task, Session& session,
                                  const std::vector<FirstTopic>& topics);

}  // namespace taffrail::cli
