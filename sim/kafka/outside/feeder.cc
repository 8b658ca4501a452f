#include "sim/kafka/outside/feeder.h"

#include "controller/controller.h"
#include "sim/kafka/outside/errands.h"

namespace taffrail::sim::outside {

void Feeder::start() {
  feeding_ = stage_.spec.inputs.size() + (stage_.spec.has_feed ? 1 : 0);
  for (const InputTopic& input : stage_.spec.inputs)
    stage_.spawn("feeder", [this, &input](Task& task) {
      if (const Result<> fed = feed_topic(task, input); !fed)
        stage_.end({stage_.spec.calm ? Status::kNoVerdict : Status::kUnusable,
                    fmt::format("--input {} could not be written: {}", input.topic,
                                shown(fed.error().message, 300)),
                    "Use --feed for records that need keys or schemas."});
      --feeding_;
    });
  if (stage_.spec.has_feed) stage_.spawn("feeder", [this](Task& task) { run_command(task); });
}

size_t Feeder::partitions_of(const std::string& topic) const {
  const TopicRecord* record = stage_.find_topic(topic);
  return record != nullptr ? record->partitions.size() : 0;
}

// A consumer that begins at the end would miss what is written before it has looked that up.
void Feeder::await_all_partitions(Task& task, const std::string& topic) {
  stage_.await(task, conduct().reads_queue ? 2_s : 10_s, [&] {
    size_t count = 0;
    for (const auto& [at, offset] : conduct().positions) count += at.topic == topic ? 1 : 0;
    return count >= partitions_of(topic);
  });
}

Result<> Feeder::feed_topic(Task& task, const InputTopic& input) {
  const size_t partitions = std::max<size_t>(partitions_of(input.topic), 1);
  stage_.await(task, kForever,
               [&] { return traffic_.fetched.contains(input.topic) || conduct().reads_queue; });
  await_all_partitions(task, input.topic);
  const size_t portions = std::min<size_t>(10, input.lines.size());
  std::span<const std::string> rest = input.lines;
  for (size_t i = 0; i < portions; ++i) {
    const TopicPartition to{input.topic, static_cast<int32_t>(i % partitions)};
    std::span<const std::string> lines = rest.first((rest.size() - 1) / (portions - i) + 1);
    rest = rest.subspan(lines.size());
    // Java's producer splits and retries a batch that is too large, unless it has only one record.
    if (i == 0 && lines.size() > 1 && faults_.has_armed(Effect::kRefuse)) {
      TRY(feed_portion(task, to, lines.first(1)));
      lines = lines.subspan(1);
    }
    TRY(feed_portion(task, to, lines));
  }
  return {};
}

Result<> Feeder::feed_portion(Task& task, const TopicPartition& to,
                              std::span<const std::string> lines) {
  // A refused record is lost only if later input is committed, so some input has to remain.
  stage_.await(task, kForever, [&] { return !faults_.is_refusing() && conduct().fetches(); });
  const uint64_t commits = traffic_.stored_commits;
  const uint64_t records = traffic_.acknowledged_records;
  const bool is_first = fed_records_ == 0;
  const Offset end = TRY(write_lines(task, stage_, to, lines));
  fed_records_ += lines.size();
  stage_.await(task, 5_s, [&] { return conduct().reads_queue || conduct().reached[to] >= end; });
  // Libraries fetch ahead, so only a write or a commit shows that the application has got here.
  const Instant fetched = stage_.now();
  stage_.await(task, is_first ? 3_s : 600_ms, [&] {
    return traffic_.stored_commits != commits ||
           (traffic_.acknowledged_records != records && stage_.now() >= fetched + 300_ms);
  });
  return {};
}

void Feeder::run_command(Task& task) {
  // An application that takes its input in another way, such as by HTTP, never fetches.
  const auto fetches = [&] { return conduct().fetches(); };
  stage_.await(task, 10_s, fetches);
  const RunSpec& spec = stage_.spec;
  if (!spec.inputs.empty() || !conduct().groups.empty() || (spec.calm && !spec.calm->read.empty()))
    stage_.await(task, kForever, fetches);
  for (const std::string& topic : std::set(traffic_.fetched)) await_all_partitions(task, topic);
  command_ = &processes_.start(Program::kFeed);
  stage_.await(task, kForever, [&] { return !is_command_running(); });
  if (command_->status != 0)
    stage_.end({spec.calm ? Status::kNoVerdict : Status::kUnusable,
                fmt::format("--feed has failed with status {}", *command_->status), "",
                command_->id});
  --feeding_;
}

}  // namespace taffrail::sim::outside
