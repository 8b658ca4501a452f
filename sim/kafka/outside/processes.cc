#include "sim/kafka/outside/processes.h"

#include "base/text/strings.h"

namespace taffrail::sim::outside {
namespace {

std::vector<std::string> lines_of_output(std::string_view output) {
  std::vector<std::string> lines;
  for (const std::string_view raw : split_at(output, "\n")) {
    std::string line(raw.substr(0, raw.find_last_not_of(" \t\r") + 1));
    std::ranges::replace(line, '\t', ' ');
    if (!line.empty()) lines.push_back(shown(line, 300));
  }
  return lines;
}

}  // namespace

const Child& Processes::start(Program program, std::string command) {
  const uint64_t id = children_.size();
  if (program == Program::kApplication) application_ = id;
  stage_.orders.push_back({Order::Kind::kStart, id, std::move(command), program});
  return children_.emplace_back(Child{.id = id, .is_sink = program == Program::kSink});
}

void Processes::signal(const Child& child, Order::Kind signal) {
  if (child.status) return;
  if (signal == Order::Kind::kKill) children_[child.id].is_killed = true;
  if (signal == Order::Kind::kTerminate) children_[child.id].terminated = stage_.now();
  stage_.orders.push_back({signal, child.id});
}

void Processes::stop(Task& task, const Child& child, Duration grace) {
  const auto has_ended = [&] { return child.status.has_value(); };
  signal(child, Order::Kind::kTerminate);
  if (stage_.await(task, grace, has_ended)) return;
  stage_.tell(' ', kApp, fmt::format("is killed {} after SIGTERM", print_time(grace)));
  signal(child, Order::Kind::kKill);
  if (!stage_.await(task, 60_s, has_ended))
    stage_.end({Status::kNoVerdict, "the application has not ended after SIGKILL"});
}

void Processes::printed(uint64_t id, std::string_view bytes) {
  if (id == 0 || id >= children_.size()) return;
  std::string& output = children_[id].output;
  output += bytes;
  if (children_[id].is_sink) return stage_.spend(Stage::Cost::kSent, bytes.size());
  output.erase(0, output.size() - std::min(output.size(), kOutputTailBytes));
  if (!stage_.is_observed()) return;
  for (const std::string& line : lines_of_output(bytes))
    stage_.note({stage_.now(), ' ', kApp, "prints: " + line});
}

void Processes::exited(uint64_t id, int32_t status) {
  if (id != 0 && id < children_.size()) children_[id].status = status;
}

std::vector<std::string> Processes::last_lines(uint64_t id) const {
  std::vector<std::string> lines = lines_of_output(children_[id].output);
  if (lines.size() > 10) lines.erase(lines.begin(), lines.end() - 10);
  return lines;
}

}  // namespace taffrail::sim::outside
