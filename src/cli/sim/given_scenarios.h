// The scenarios that `run` varies instead of drawing its own.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/base/session.h"
#include "sim/explore/variation.h"

namespace taffrail::cli {

/// `names` are as for load_scenario(), and so are the errors.
Result<std::unique_ptr<sim::VariedModel>> load_varied_model(Task& task, Session& session,
                                                            const sim::Model& model,
                                                            const std::vector<std::string>& names,
                                                            sim::Variation how,
                                                            const std::string& plant);

/// Writes the scenarios into `directory`, and returns their paths. Worker processes read these
/// copies, because an original may be a pipe, or may be edited during the campaign.
Result<std::vector<std::string>> copy_scenarios(Task& task, Session& session,
                                                const sim::VariedModel& model,
                                                const std::string& directory);

}  // namespace taffrail::cli
