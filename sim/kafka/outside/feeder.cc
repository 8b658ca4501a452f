#include "sim/kafka/outside/feeder.h"

#include "controller/controller.h"
#include "sim/kafka/outside/errands.h"

namespace taffrail::sim::outside {
namespace {

constexpr Duration kCommitPeriodMax = 12_s;
/// How long before a commit the input of each ambush arrives. The last one comes first.
constexpr Duration kAmbushLeads[] = {100_ms, 30_ms};

}  // namespace

void Feeder::start() {
  feeding_ = stage_.spec.inputs.size() + (stage_.spec.has_feed ? 1 : 0);
  for (const InputTopic& input : stage_.spec.inputs)
    stage_.spawn("feeder", [this, &input](Task& task) {
      if (const Result<> fed = feed_topic(task, input); !fed)
        stage_.end({stage_.spec.calm ? Status::kNoVerdict : Status::kUnusable,
                    fmt::format("--input {} could not be written: {}", input.topic,
                                shown(fed.error().message, 300)),
                    "Give --input-schema if the topic checks schemas."});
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
  stage_.await(task, kForever,
               [&] { return traffic_.fetched.contains(input.topic) || conduct().reads_queue; });
  await_all_partitions(task, input.topic);
  Rest rest{input, partitions_of(input.topic)};
  if (faults_.has_armed(Effect::kAmbush)) TRY(lay_ambushes(task, rest));
  // Java's producer splits and retries a batch that is too large, unless it has only one record.
  if (rest.next == 0 && faults_.has_armed(Effect::kRefuse)) TRY(feed_portion(task, rest, 1));
  while (rest.size() > 0) TRY(feed_portion(task, rest, rest.portion_at(rest.next).end - rest.next));
  return {};
}

Feeder::Portion Feeder::Rest::portion_at(size_t line) const {
  const size_t count = std::min<size_t>(10, input.lines.size());
  for (size_t i = 0, end = 0;; ++i) {
    end += (input.lines.size() - end - 1) / (count - i) + 1;
    if (line < end) return {end, static_cast<int32_t>(i % std::max<size_t>(partitions, 1))};
  }
}

Result<OffsetMap> Feeder::write_next(Task& task, Rest& rest, size_t count) {
  const size_t begin = std::exchange(rest.next, rest.next + count);
  const auto partition_of = [&rest](size_t line) { return rest.portion_at(line).partition; };
  OffsetMap ends = TRY(write_lines(task, stage_, rest.input, begin, rest.next, partition_of));
  fed_records_ += count;
  return ends;
}

// Feeds one line, and returns when the commit after it has arrived.
Result<std::optional<Instant>> Feeder::provoke_commit(Task& task, Rest& rest) {
  if (rest.size() == 0) return std::nullopt;
  const uint64_t commits = traffic_.stored_commits;
  TRY(write_next(task, rest, 1));
  if (!stage_.await(task, kCommitPeriodMax, [&] { return traffic_.stored_commits != commits; }))
    return std::nullopt;
  return traffic_.last_commit_sent;
}

// Two commits show the period of a timer. Much input then arrives just before the next one is due.
Result<> Feeder::lay_ambushes(Task& task, Rest& rest) {
  const std::optional<Instant> first = TRY(provoke_commit(task, rest));
  std::optional<Instant> last = first ? TRY(provoke_commit(task, rest)) : std::nullopt;
  const Duration period = last ? *last - *first : Duration{};
  for (size_t left = std::size(kAmbushLeads); left > 0 && last && rest.size() > 1; --left) {
    const uint64_t victim = processes_.application().id;
    stage_.sleep(task,
                 std::max(*last + period - kAmbushLeads[left - 1] - stage_.now(), Duration{}));
    faults_.spring_ambush(true);
    TRY(write_next(task, rest, rest.size() / left));
    const bool has_struck =
        stage_.await(task, period + 1_s, [&] { return processes_.child(victim).is_killed; });
    faults_.spring_ambush(false);
    if (!has_struck || left == 1) break;
    stage_.await(task, kForever,
                 [&] { return processes_.application().id != victim && conduct().fetches(); });
    last = TRY(provoke_commit(task, rest));
  }
  faults_.end_ambush();
  return {};
}

Result<> Feeder::feed_portion(Task& task, Rest& rest, size_t count) {
  // A refused record is lost only if later input is committed, so some input has to remain.
  stage_.await(task, kForever, [&] { return !faults_.is_refusing() && conduct().fetches(); });
  const uint64_t commits = traffic_.stored_commits;
  const uint64_t records = traffic_.acknowledged_records;
  const bool is_first = fed_records_ == 0;
  const OffsetMap ends = TRY(write_next(task, rest, count));
  stage_.await(task, 5_s, [&] {
    return conduct().reads_queue || std::ranges::all_of(ends, [&](const auto& end) {
             return conduct().reached[end.first] >= end.second;
           });
  });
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
  // A feed that fails tells its sender that they may be lost.
  if (command_->status != 0 && spec.is_planned && spec.calm->read.empty() &&
      !stage_.story.strikes.empty()) {
    stage_.remarks.emplace_back(
        "A run was not judged, because --feed has failed. Make it repeat each request that fails.");
    stage_.end({Status::kNotStruck, "not judged, because --feed has failed"});
  } else if (command_->status != 0)
    stage_.end({spec.calm ? Status::kNoVerdict : Status::kUnusable,
                fmt::format("--feed has failed with status {}", *command_->status), "",
                command_->id});
  --feeding_;
}

}  // namespace taffrail::sim::outside
