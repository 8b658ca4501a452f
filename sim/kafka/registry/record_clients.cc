// The clients that write records: with schema ids to a topic that validates them, and over HTTP.
#include <algorithm>
#include <set>

#include "protocol/messages/init_producer_id.h"
#include "record/builder.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/registry/registry_clients.h"

namespace taffrail::sim::schemas {
namespace {

Slice typed_batch(Runtime& runtime, int32_t id, const BatchOptions& options = {}) {
  ByteWriter value;
  value.u8(0);
  value.i32(id);
  BatchBuilder batch(options);
  batch.add(runtime.wall_now().ms, std::nullopt, value.view());
  return batch.finish();
}

std::set<int32_t> typed_ids_in(const RegistryModel& state) {
  std::set<int32_t> ids;
  for (const auto& [number, version] : state.versions_of(kTypedSubject)) ids.insert(version.id);
  return ids;
}

std::set<int32_t> typed_ids_ever(const RegistryLog& log) {
  std::set<int32_t> ids;
  for (const RegistryLog::Step& step : log.steps()) ids.merge(typed_ids_in(step.state));
  return ids;
}

}  // namespace

Result<Offset> RegistryClients::produce(Client& c, const Slice& batch, std::string* broker) {
  const client::TopicPartition to{kTypedTopic, 0};
  const Result<client::LeaderView> found = c.view.leader(c.task, to, c.in(1_s));
  if (!found) return fail(Errc::kUnavailable);
  const client::LeaderView& leader = *found;
  if (broker != nullptr) *broker = fmt::format("n{}", leader.broker.value);
  const auto connection = c.view.connect(c.task, leader.broker, c.in(1_s));
  const auto response = connection
                            ? (*connection)->call(c.task, produce_request(to, batch), c.in(4_s), 12)
                            : std::unexpected(connection.error());
  if (response) {
    const auto& partition = response->responses.at(0).partition_responses.at(0);
    if (partition.error_code == protocol::ErrorCode::kNone) return partition.base_offset;
    if (partition.error_code == protocol::ErrorCode::kInvalidRecord)
      return fail(Errc::kCorrupt, partition.error_message.value_or(""));
  }
  c.view.forget_leader(to, leader.epoch);
  return fail(Errc::kUnavailable);
}

void RegistryClients::produce_with(Client& c, int32_t id) {
  const size_t index = begin_attempt({Query::kProduce, kTypedSubject, {}, id}, {});
  std::string broker;
  const Result<Offset> offset = produce(c, typed_batch(c.runtime, id), &broker);
  if (!offset && offset.error().code != Errc::kCorrupt) return;
  attempts_[index].server = broker;
  attempts_[index].may_be_stale = true;
  end_attempt(c, index, Answer{offset ? 200 : 404});
  ++reached_[offset ? "schema ids accepted" : "schema ids refused"];
}

// Unknown ids keep the broker's catch-ups under way while new ids arrive.
void RegistryClients::produce_typed(User& u) {
  Client& c = u.c;
  while (await_tick(c)) {
    const auto any = static_cast<int32_t>(c.draws.draw_between(1, highest_id_ + 2, "which id"));
    const bool is_known = !typed_ids_.empty() && c.draws.hits(1, 2, "the newest id");
    produce_with(c, is_known ? typed_ids_.back() : any);
  }
}

// A broker learns of a permanent deletion without being asked.
void RegistryClients::await_refusal(Client& c, int32_t id) {
  const Instant since = world_.now();
  std::string broker;
  const auto is_refused = [&] {
    const Result<Offset> offset = produce(c, typed_batch(c.runtime, id), &broker);
    return !offset && offset.error().code == Errc::kCorrupt;
  };
  if (look() || persist(c, 30_s, is_refused)) return;
  // A registration that got no answer may have added the id again.
  if (typed_ids_in(RegistryLog(log_of(kTopic), adopted_end_).steps().back().state).contains(id))
    return;
  blame(violated("not-refused", "{} does not refuse id {}, which {} no longer has", broker, id,
                 kTypedSubject)
            .about(subject::topic(kTopic))
            .seen(kPartition, fmt::format("has no version of {} with id {}", kTypedSubject, id),
                  since)
            .seen(broker, "has refused no record with that id since"));
}

// The retry of a batch that is in the log has to succeed, even if its schema is gone by then.
void RegistryClients::outlive_schema(User& u) {
  Client& c = u.c;
  insist(u, {.kind = Query::kSetLevel, .subject = kTypedSubject, .level = "NONE"});
  const std::optional<Answer> added = register_new(u, kTypedSubject);
  if (!added || added->code != 200) return;
  BatchOptions producer{.base_sequence = Sequence(0)};
  const bool has_id = persist(c, 10_s, [&] {
    const auto broker = connect(c, {kTypedTopic, 0});
    if (!broker) return false;
    const auto response = (*broker)->call(c.task, protocol::InitProducerIdRequest(), c.in(2_s));
    if (!response || response->error_code != protocol::ErrorCode::kNone) return false;
    producer.producer_id = response->producer_id;
    producer.producer_epoch = response->producer_epoch;
    return true;
  });
  if (!has_id) return;
  const Slice batch = typed_batch(c.runtime, added->number, producer);
  const Result<Offset> first = produce(c, batch);
  const Instant acknowledged = world_.now();
  erase_subject(u, kTypedSubject);
  for (const int32_t id : typed_ids_ever(RegistryLog(log_of(kTopic), adopted_end_)))
    await_refusal(c, id);
  std::string broker;
  const Result<Offset> again = produce(c, batch, &broker);
  if (first && !again && again.error().code == Errc::kCorrupt)
    blame(in_partition(
        violated("wrongly-refused", "the retry of the batch at offset {} is refused as invalid: {}",
                 first->value, again.error().message)
            .about(record_at(first->value))
            .seen(world_.name(cluster_.client(0)), "has the batch acknowledged", acknowledged)
            .seen(broker, "refuses the same batch"),
        fmt::format("{}-0", kTypedTopic)));
}

std::optional<Violation> RegistryClients::check_typed(const RegistryLog& log) const {
  const std::set<int32_t> known = typed_ids_ever(log);
  for (const auto& [index, entry] : log_of(kTypedTopic))
    for (const client::ConsumedRecord& record : records_of(entry)) {
      const std::string value = record.value.value_or("");
      ByteReader reader(as_bytes(value));
      (void)reader.u8();
      const int32_t id = reader.i32();
      if (known.contains(id)) continue;
      const std::string partition = fmt::format("{}-0", kTypedTopic);
      return in_partition(
          violated("not-refused", "{} has a record with id {}, which {} never had", partition, id,
                   kTypedSubject)
              .about(record_at(record.offset.value))
              .seen(kPartition, fmt::format("never gives {} the id {}", kTypedSubject, id))
              .seen(partition, fmt::format("has that id at offset {}", record.offset.value)),
          partition);
    }
  return std::nullopt;
}

// The value of a record is its index in posts_.
void RegistryClients::post_records(User& u) {
  Client& c = u.c;
  while (await_tick(c)) {
    const auto gateway = static_cast<uint32_t>(c.draws.draw(gateways_.size(), "which gateway"));
    const size_t first = posts_.size();
    json::Array records;
    for (int64_t left = c.draws.draw_between(1, 3, "records"); left > 0; --left) {
      records.emplace_back(json::Object{{"value", posts_.size()}});
      posts_.push_back({world_.name(gateways_.machine(gateway)), world_.now()});
    }
    const http::Request request{.method = "POST",
                                .path = fmt::format("/topics/{}", kPostedTopic),
                                .headers = {{"Content-Type", "application/vnd.kafka.json.v2+json"}},
                                .body = json::Value(json::Object{{"records", records}}).text()};
    const Duration timeout = c.draws.hits(1, 4, "it waits long") ? 40_s : 700_ms;
    const auto response = u.connections[gateway]->send(c.task, request, c.in(timeout));
    const Result<json::Value> body = json::parse(response ? response->body : "");
    const json::Value* reports = body ? body->find("offsets") : nullptr;
    if (reports == nullptr || reports->array() == nullptr) continue;
    for (size_t i = 0; i < std::min(records.size(), reports->array()->size()); ++i) {
      const json::Value& report = (*reports->array())[i];
      Post& post = posts_[first + i];
      post.at = world_.now();
      post.is_denied = string_in(report, "outcome") == "not_written";
      if (const json::Value* offset = report.find("offset"); offset && offset->integer()) {
        post.offset = Offset(*offset->integer());
        ++reached_["records produced over HTTP"];
      }
    }
  }
}

std::optional<Violation> RegistryClients::check_posted() const {
  std::multimap<std::string, Offset> stored;
  for (const auto& [index, entry] : log_of(kPostedTopic))
    for (const client::ConsumedRecord& record : records_of(entry))
      stored.emplace(record.value.value_or(""), record.offset);
  const std::string partition = fmt::format("{}-0", kPostedTopic);
  for (size_t i = 0; i < posts_.size(); ++i) {
    const Post& post = posts_[i];
    const size_t copies = stored.count(std::to_string(i));
    const Offset at = copies == 0 ? kNoOffset : stored.find(std::to_string(i))->second;
    const bool is_settled = post.is_denied || post.offset != kNoOffset;
    if (copies <= 1 && (!is_settled || post.offset == at)) continue;
    const std::string told = post.is_denied ? "reports it as not written"
                             : is_settled   ? fmt::format("reports offset {}", post.offset.value)
                                            : "reports no outcome";
    const std::string held = copies == 0   ? "lacks it"
                             : copies == 1 ? fmt::format("has it at offset {}", at.value)
                                           : fmt::format("has it {} times", copies);
    const std::string_view name = copies > 1       ? "duplicate"
                                  : post.is_denied ? "G1a"
                                  : copies == 0    ? "lost-write"
                                                   : "wrong-ack";
    return in_partition(violated(name, "record {} was sent over HTTP: {} {}, and {} {}", i,
                                 post.server, told, partition, held)
                            .about(record_at(std::max(at, post.offset).value))
                            .seen(post.server, told, post.at)
                            .seen(partition, held),
                        partition);
  }
  return std::nullopt;
}

}  // namespace taffrail::sim::schemas
