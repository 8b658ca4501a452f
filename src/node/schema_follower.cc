#include "node/schema_follower.h"

#include <algorithm>

#include "node/shard/shard.h"
#include "record/subject_ids.h"

namespace taffrail {
namespace {

const NoteKind kNoteFollowSchemas("node.follow_schemas");

constexpr Duration kSchemaAttemptMax = 3_s;
/// The pause after each attempt. It bounds the work that unknown ids can cause.
constexpr Duration kSchemaPause = 20_ms;
constexpr Duration kSchemaPauseAfterFailure = 250_ms;
/// Without requests the node catches up this often, to learn of deleted schemas.
constexpr Duration kSchemaRefresh = 1_s;

SchemaFollower& schema_follower_of(BrokerContext& shard) {
  return static_cast<BrokerShard&>(shard).schemas();
}

}  // namespace

SchemaFollower::SchemaFollower(BrokerContext& broker)
    : broker_(broker), cache_(broker.runtime(), [this](uint64_t n) { send_request(n); }) {}

void SchemaFollower::send_request(uint64_t number) {
  broker_.post(ShardId(0), [from = broker_.runtime().shard(), number](BrokerContext& first) {
    schema_follower_of(first).on_request(from, number);
  });
}

void SchemaFollower::on_request(ShardId from, uint64_t number) {
  requests_.resize(broker_.runtime().shard_count());
  requests_[from.value] = number;
  requested_ = true;
  wake_.notify_all();
  if (!std::exchange(running_, true)) broker_.run("node/schemas", [this](Task& t) { run(t); });
}

bool SchemaFollower::is_needed() {
  return requested_ ||
         std::ranges::any_of(broker_.controller().image().topics(), [](const auto& topic) {
           return validates_schema_ids(topic.second.configs);
         });
}

void SchemaFollower::run(Task& task) {
  Runtime& runtime = broker_.runtime();
  (void)accepting_.wait(task);
  // A request may come while the reader is being closed.
  while (requested_ && !task.cancelled()) {
    runtime.note(kNoteFollowSchemas,
                 [](Note& note) { note.says("begins to follow the schema registry's topic"); });
    const std::unique_ptr<SubjectIdsReader> reader = open_ ? open_() : nullptr;
    while (!task.cancelled() && is_needed()) {
      const bool is_current = catch_up(task, reader.get());
      (void)runtime.sleep_for(task, is_current ? kSchemaPause : kSchemaPauseAfterFailure);
      if (is_current && !requested_) (void)wake_.wait(task, runtime.now() + kSchemaRefresh);
    }
    runtime.note(kNoteFollowSchemas,
                 [](Note& note) { note.says("stops following the schema registry's topic"); });
    failure_.clear();
    send_updates(nullptr, std::vector<uint64_t>(requests_.size()));
    if (reader != nullptr) reader->close(task);
  }
  running_ = false;
}

bool SchemaFollower::catch_up(Task& task, SubjectIdsReader* reader) {
  Runtime& runtime = broker_.runtime();
  requested_ = false;
  // A request that comes during the attempt may be about a schema that is newer than its target.
  const std::vector<uint64_t> requests = requests_;
  const Result<> read = reader == nullptr
                            ? fail(Errc::kUnsupported, "this broker has no client to read it with")
                            : reader->catch_up(task, runtime.now() + kSchemaAttemptMax);
  if (task.cancelled()) return false;
  if (!read && failure_.empty())
    runtime.log().warn("schemas",
                       "cannot read the schema registry's topic: {}. Until it can be read, records "
                       "with an unknown schema id are refused with a retriable error",
                       read.error().text());
  if (read && !failure_.empty())
    runtime.log().info("schemas", "the schema registry's topic can be read again");
  failure_ = read ? std::string() : read.error().text();
  send_updates(reader == nullptr ? nullptr : reader->ids(), requests);
  return read.has_value();
}

void SchemaFollower::send_updates(const std::shared_ptr<const SubjectIds>& ids,
                                  const std::vector<uint64_t>& requests) {
  for (uint32_t shard = 0; shard < requests.size(); ++shard)
    broker_.post(ShardId(shard), [update = SchemaIdCache::Update{ids, failure_, requests[shard]}](
                                     BrokerContext& to) mutable {
      schema_follower_of(to).cache().update(std::move(update));
    });
}

}  // namespace taffrail
