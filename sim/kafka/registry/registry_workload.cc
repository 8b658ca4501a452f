// The phases of the activity, its operator, and its evidence.
#include "sim/kafka/registry/registry_workload.h"

#include <algorithm>

#include "base/conditional_append.h"
#include "registry/adopt.h"
#include "sim/kafka/registry/foreign_records.h"
#include "sim/kafka/registry/registry_clients.h"
#include "sim/kafka/registry/registry_http.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim::schemas {
namespace {

const NoteKind kNoteRegistryAnswer("client.registry");

constexpr uint32_t kRegistryUsers = 4;
/// After the heal, the operator has this long to prepare the topics.
constexpr Duration kPreparationTime = 60_s;

}  // namespace

RegistryClients::RegistryClients(SimCluster& cluster, const AppliedLogs& applied,
                                 RegistryOptions options)
    : ClientActivity(cluster, kFirstRegistryStream, options.length + 500_ms),
      applied_(applied),
      options_(std::move(options)),
      gateways_(cluster, options_.machines, options_.keyring) {
  gateways_.on_start = [this] { forgotten_at_starts_.push_back(forgotten_below()); };
  if (options_.pipes) gateways_.beside = std::bind_front(&RegistryClients::run_pipe, this);
}

void RegistryClients::start() {
  gateways_.start();
  spawn("registry/operator", [this](Client& c) { operate(c); });
  const bool feeds = options_.pipes || options_.consumers;
  for (uint32_t i = 0; i < (feeds ? 1 : kRegistryUsers); ++i)
    spawn_user("registry/user", &RegistryClients::use_registry);
  if (options_.validates) spawn_user("registry/producer", &RegistryClients::produce_typed);
  if (options_.posts) spawn_user("registry/poster", &RegistryClients::post_records);
  if (feeds) spawn("registry/feeder", [this](Client& c) { write_feed(c); });
  if (!options_.consumers) return;
  spawn_user("registry/reader", &RegistryClients::read_pages);
  for (int32_t p = 0; p < kFeedPartitions; ++p)
    spawn_user("registry/consumer", &RegistryClients::consume);
}

void RegistryClients::spawn_user(std::string name, void (RegistryClients::*body)(User&)) {
  ++users_;
  spawn(std::move(name), [this, body](Client& c) {
    User user{c};
    for (uint32_t i = 0; i < gateways_.size(); ++i)
      user.connections.push_back(gateways_.connect(c.runtime, i));
    if (await_topics(c)) (this->*body)(user);
    --users_;
  });
}

bool RegistryClients::await_topics(Client& c) const {
  while (!is_ready_)
    if (!rest(c, 50_ms)) return false;
  return true;
}

bool RegistryClients::persist(Client& c, Duration limit,
                              const std::function<bool()>& attempt) const {
  for (const Instant end = world_.now() + limit; !is_over_ && world_.now() < end;) {
    if (attempt()) return true;
    (void)c.runtime.sleep_for(c.task, 100_ms);
  }
  return false;
}

bool RegistryClients::create_topic(Client& c, const char* name,
                                   std::map<std::string, std::string> configs) {
  configs[kTimestampLimit] = std::to_string(INT64_MAX);
  return persist(c, options_.length + kPreparationTime, [&] {
    const auto made = client::Admin(c.view).create_topic(
        c.task, {name, 1, options_.replicas, configs}, c.in(2_s));
    return made || made.error().code == Errc::kExists;
  });
}

// No compaction may run before the adoption, which stores the highest id.
bool RegistryClients::adopt(Client& c) {
  const Duration limit = options_.length + kPreparationTime;
  const Slice batch = foreign_batch(c.draws, subjects_, c.runtime.wall_now().ms);
  const auto write = [&] {
    const auto leader = connect(c, {kTopic, 0});
    if (!leader) return false;
    const auto response =
        (*leader)->call(c.task, produce_request({kTopic, 0}, batch), c.in(2_s), 12);
    return response && response->responses.at(0).partition_responses.at(0).error_code ==
                           protocol::ErrorCode::kNone;
  };
  const auto take_over = [&] {
    return registry::adopt(c.task, c.view, kTopic, c.in(3_s)).has_value();
  };
  if (!create_topic(
          c, kTopic,
          {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", std::to_string(INT64_MAX)}}) ||
      !persist(c, limit, write) || !persist(c, limit, take_over))
    return false;
  // The topic is found only while a broker runs.
  if (!persist(c, limit, [this] { return moment().log_end > Offset(0); })) return false;
  adopted_end_ = moment().log_end;
  ++reached_["registries adopted"];
  return true;
}

void RegistryClients::operate(Client& c) {
  if (options_.origin == SchemasOrigin::kAdopted && !adopt(c)) return;
  if (options_.origin == SchemasOrigin::kCreated &&
      !create_topic(c, kTopic,
                    {{"cleanup.policy", "compact"}, {std::string(kCheckOffsetsConfig), "true"}}))
    return;
  if (options_.validates &&
      !create_topic(c, kTypedTopic, {{"confluent.value.schema.validation", "true"}}))
    return;
  if (options_.posts && !create_topic(c, kPostedTopic, {})) return;
  is_ready_ = true;
  const std::map<std::string, std::optional<std::string>> eager{
      {"segment.ms", std::to_string(options_.segment_time.ms())},
      {"max.compaction.lag.ms", std::to_string(options_.segment_time.ms())},
      {"delete.retention.ms", std::to_string(options_.tombstone_time.ms())},
      {"min.cleanable.dirty.ratio", "0"},
      {kTimestampLimit, std::to_string(INT64_MAX)}};
  persist(c, options_.length + kPreparationTime * 2, [&] {
    return !id_of_topic(kTopic).is_zero() &&
           client::Admin(c.view).alter_topic(c.task, kTopic, eager, c.in(2_s));
  });
}

std::optional<Violation> RegistryClients::finish() {
  finish_feed();
  const auto await_users = [this](const std::string& otherwise) {
    return Wait(world_, "registry", 600_s).until([this] { return users_ == 0; }, otherwise);
  };
  if (auto stuck = await_users("the registry's clients did not end")) return stuck;
  if (options_.may_lack_brokers && !is_ready_) return std::nullopt;
  if (auto stuck =
          Wait(world_, "registry", kPreparationTime)
              .until([this] { return is_ready_; }, "the registry's topics could not be prepared"))
    return stuck;
  spawn_user("registry/final-user", &RegistryClients::compare_gateways);
  if (auto stuck = await_users("the registry's last client did not end")) return stuck;
  // A wrong answer or record explains more than the failures that follow from it.
  const std::vector<Violation> found = judge();
  return found.empty() ? std::nullopt : std::optional(found.front());
}

void RegistryClients::stop() {
  ClientActivity::stop();
  if (!std::exchange(is_over_, true)) gateways_.stop();
}

const AppliedLog& RegistryClients::log_of(std::string_view topic, int32_t index) const {
  static const AppliedLog kEmpty;
  // The id is kept, because at times no broker serves. A replica applies nothing before its broker
  // has the topic's metadata.
  TopicId& id = topic_ids_[std::string(topic)];
  for (uint32_t i = 0; id.is_zero() && i < cluster_.broker_count(); ++i)
    if (taffrail::Node* node = cluster_.node(i))
      for (const Partition* partition : node->partitions())
        if (partition->topic_name() == topic) id = partition->key().topic;
  const auto found = applied_.find({id, index});
  return id.is_zero() || found == applied_.end() ? kEmpty : found->second;
}

Attempt::Moment RegistryClients::moment() const {
  const AppliedLog& log = log_of(kTopic);
  return {world_.now(), log.empty() ? Offset(0) : log.rbegin()->second.meta.next_offset()};
}

Offset RegistryClients::forgotten_below() const {
  const PartitionKey key{id_of_topic(kTopic), 0};
  const std::optional<uint32_t> leader =
      key.topic.is_zero() ? std::nullopt : cluster_.leader_of(key);
  if (!leader) return Offset(0);
  const auto& file = cluster_.replica(*leader, key)->log().compacted();
  return file ? file->state().forgotten_below : Offset(0);
}

size_t RegistryClients::begin_attempt(const Query& query, std::string server) {
  attempts_.push_back({query, std::move(server), moment()});
  return attempts_.size() - 1;
}

void RegistryClients::end_attempt(Client& c, size_t index, std::optional<Answer> answer) {
  Attempt& attempt = attempts_[index];
  attempt.ended = moment();
  attempt.answer = std::move(answer);
  c.runtime.note(kNoteRegistryAnswer, [&](Note& note) {
    note.says("sent {} to {}, and is told {}", describe(attempt.query), attempt.server,
              attempt.answer ? attempt.answer->text() : "that nothing was changed")
        .about(subject::offsets(kPartition, attempt.sent.log_end.value,
                                std::max(attempt.sent.log_end, attempt.ended.log_end - 1).value));
  });
  if (!attempt.answer) return;
  // A leader acknowledges a committed batch before it applies it, and may die in between. The end
  // of the committed log is then unknown until the next leader has committed.
  const PartitionKey key{topic_ids_[kTopic], 0};
  const std::optional<uint32_t> broker =
      key.topic.is_zero() ? std::nullopt : cluster_.leader_of(key);
  const RaftGroup* leader = broker ? cluster_.replica(*broker, key) : nullptr;
  for (uint32_t i = 0; leader != nullptr && i < cluster_.broker_count(); ++i)
    if (const RaftGroup* other = cluster_.replica(i, key); other && other->term() > leader->term())
      leader = nullptr;
  if (leader != nullptr && leader->commit_is_current()) {
    attempt.ended.log_end = std::max(attempt.ended.log_end, leader->log().committed_offset());
    for (Attempt& earlier : attempts_)
      if (earlier.answer && earlier.ended.log_end == Offset(INT64_MAX))
        earlier.ended.log_end = attempt.ended.log_end;
  } else if (attempt.answer->code == 200) {
    if (attempt.query.may_change() && attempt.ended.log_end == attempt.sent.log_end)
      ++unapplied_confirmations_;
    attempt.ended.log_end = Offset(INT64_MAX);
  }
}

std::vector<Violation> RegistryClients::judge() {
  if (options_.pipes) check_piped();
  for (int32_t p = 0; options_.consumers && p < kFeedPartitions; ++p) check_commits(p);
  const Offset first = is_ready_ ? adopted_end_ : Offset(INT64_MAX);
  const RegistryLog log(log_of(kTopic), first);
  std::vector<Violation> found;
  for (const std::optional<Violation>& wrong :
       {log.violation(), check_answers(log, attempts_, first), check_changes(log, attempts_, first),
        check_typed(log), check_posted(), look()})
    if (wrong) found.push_back(*wrong);
  return found;
}

void RegistryClients::count(std::map<std::string, uint64_t>& reached) const {
  ClientActivity::count(reached);
  const auto noted = [this](std::string_view name) { return world_.noted(*NoteKind::find(name)); };
  reached["schemas registered"] = noted("registry.register");
  reached["schemas confirmed without a leader"] = unapplied_confirmations_;
  reached["appends in conflict"] = noted("registry.conflict");
  reached["schemas checked again"] = noted("registry.recheck");
  reached["unanswered appends recognised"] = noted("registry.recognize");
  reached["gateways overtaken by compaction"] = noted("registry.reload");
  const RegistryLog log(log_of(kTopic), adopted_end_);
  const auto erased = std::ranges::find(log.steps(), true, &RegistryLog::Step::has_erased);
  if (erased == log.steps().end()) return;
  for (const Offset below : forgotten_at_starts_)
    if (below >= erased->end) ++reached["gateways started after a compacted deletion"];
}

}  // namespace taffrail::sim::schemas

namespace taffrail::sim {

std::unique_ptr<Activity> make_registry_workload(SimCluster& cluster, const AppliedLogs& applied,
                                                 RegistryOptions options) {
  return std::make_unique<schemas::RegistryClients>(cluster, applied, std::move(options));
}

}  // namespace taffrail::sim
