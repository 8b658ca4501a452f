#include "cli/sim/given_scenarios.h"

#include <fmt/core.h>

#include "base/text/shell.h"
#include "cli/sim/commands.h"

namespace taffrail::cli {

Result<std::unique_ptr<sim::VariedModel>> load_varied_model(Task& task, Session& session,
                                                            const sim::Model& model,
                                                            const std::vector<std::string>& names,
                                                            sim::Variation how,
                                                            const std::string& plant) {
  std::vector<sim::VariedModel::Base> bases;
  for (const std::string& name : names) {
    if (name.contains('\n'))
      return fail(Errc::kInvalid, "`run` takes a scenario as a file or a token, not as text");
    sim::TrialPtr scenario = TRY(load_scenario(task, session, model, name));
    bases.push_back({std::move(scenario), model.command() + " replay " + shell_word(name)});
  }
  return std::make_unique<sim::VariedModel>(model, std::move(bases), how,
                                            plant.empty() ? "" : " --plant " + plant);
}

Result<std::vector<std::string>> copy_scenarios(Task& task, Session& session,
                                                const sim::VariedModel& model,
                                                const std::string& directory) {
  std::vector<std::string> paths;
  for (const sim::VariedModel::Base& base : model.bases()) {
    paths.push_back(fmt::format("{}/{}", directory, paths.size()));
    TRY(session.host.write_file_atomically(task, paths.back(), base.scenario->print()));
  }
  return paths;
}

}  // namespace taffrail::cli
