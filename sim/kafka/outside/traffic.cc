#include "sim/kafka/outside/traffic.h"

#include "base/text/strings.h"
#include "controller/controller.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/messages/streams_group_heartbeat.h"
#include "record/records.h"

namespace taffrail::sim::outside {

using protocol::ApiKey;
using protocol::ErrorCode;

namespace {

constexpr size_t kMembersMax = 1000;
constexpr size_t kLookedUpMax = 100;

Piece* set_result(Request& request, const TopicPartition& at, ErrorCode error) {
  for (Piece& piece : request.pieces) {
    if (piece.at != at) continue;
    if (request.error == ErrorCode::kNone) request.error = error;
    piece.error = error;
    return &piece;
  }
  return nullptr;
}

void move_position(Conduct& conduct, const TopicPartition& at, Offset to) {
  conduct.positions[at] = to;
  conduct.reached[at] = std::max(conduct.reached[at], to);
}

}  // namespace

std::string Traffic::name_of(const std::string& topic, const TopicId& id) const {
  const TopicRecord* known = stage_.find_topic(topic, id);
  return known != nullptr ? known->name : "";
}

void Traffic::read_produce(Request& request, const Slice& body) {
  const auto produce = protocol::decode<protocol::ProduceRequest>(body, request.version);
  if (!produce) return;
  request.acks = produce->acks;
  request.transactional_id = produce->transactional_id.value_or("");
  for (const auto& topic : produce->topic_data) {
    const std::string name = name_of(topic.name, topic.topic_id);
    for (const auto& partition : topic.partition_data) {
      const Slice bytes = partition.records.flat();
      const std::optional<BatchView> batch = BatchView::of(bytes);
      if (!batch || name.empty()) continue;
      request.pieces.push_back({.at = {name, partition.index}, .batch = bytes});
      if (stage_.spent(Stage::Cost::kDecompressed) > 64_MiB) continue;
      const Result<RecordWalk> walk = RecordWalk::open(*batch);
      if (!walk) continue;
      stage_.spend(Stage::Cost::kRecords, static_cast<uint64_t>(batch->record_count()));
      stage_.spend(Stage::Cost::kDecompressed,
                   walk->is_in_pieces() ? 1_GiB : walk->payload().size());
    }
  }
}

void Traffic::read_fetch(Request& request, const Slice& body) {
  const auto fetch = protocol::decode<protocol::FetchRequest>(body, request.version);
  if (!fetch) return;
  request.reads_uncommitted = fetch->isolation_level == protocol::IsolationLevel::kReadUncommitted;
  Conduct& own = conduct[request.process];
  for (const auto& topic : fetch->topics) {
    const TopicRecord* known = stage_.find_topic(topic.topic, topic.topic_id);
    if (known == nullptr) continue;
    fetched.insert(known->name);
    for (const auto& partition : topic.partitions) {
      if (static_cast<size_t>(partition.partition) >= known->partitions.size()) continue;
      const Seek seek{request.sent,
                      request.process,
                      {known->name, partition.partition},
                      partition.fetch_offset};
      request.pieces.push_back({seek.at, seek.to});
      if (own.positions.contains(seek.at) && own.positions[seek.at] == seek.to) continue;
      if (!own.positions.contains(seek.at)) ++steps;
      move_position(own, seek.at, seek.to);
      if (stage_.oracles.is_checking()) stage_.story.seeks.push_back(seek);
      if (stage_.is_observed()) stage_.note(step_of_seek(seek));
    }
  }
}

template <class Commit>
void Traffic::read_commit(Request& request, const Slice& body) {
  const auto commit = protocol::decode<Commit>(body, request.version);
  if (!commit) return;
  request.group = commit->group_id;
  if constexpr (requires { commit->transactional_id; })
    request.transactional_id = commit->transactional_id;
  for (const auto& topic : commit->topics)
    for (const auto& partition : topic.partitions) {
      const TopicPartition at{name_of(topic.name, topic.topic_id), partition.partition_index};
      if (at.topic.empty() || partition.committed_offset <= offsets_[request.group][at]) continue;
      request.aim = Aim::kCommit;
      request.pieces.push_back({.at = at, .end = partition.committed_offset});
      committed.insert(at.topic);
    }
}

template <class Heartbeat>
void Traffic::read_heartbeat(Request& request, const Slice& body) {
  const auto beat = protocol::decode<Heartbeat>(body, request.version);
  if (!beat || beat->member_epoch != Heartbeat::kJoin) return;
  request.aim = Aim::kJoin;
  request.group = beat->group_id;
  if constexpr (requires { beat->instance_id; }) request.instance = beat->instance_id;
  add_member(request, beat->member_id);
}

void Traffic::read_body(Request& request, const Slice& body) {
  switch (request.key) {
    case ApiKey::kProduce:
      for (const Piece& piece : request.pieces) {
        request.aim = Aim::kProduce;
        written.insert(piece.at.topic);
        behaviour.has_weak_acks |= request.acks >= 0;
        behaviour.lacks_idempotence |= !BatchView::of(piece.batch)->has_producer();
      }
      return;
    case ApiKey::kFetch:
      return read_fetch(request, body);
    case ApiKey::kMetadata:
      if (const auto asked = protocol::decode<protocol::MetadataRequest>(body, request.version);
          asked && asked->topics)
        for (const auto& topic : *asked->topics)
          if (topic.name && looked_up.size() < kLookedUpMax) looked_up.insert(shown(*topic.name));
      return;
    case ApiKey::kShareFetch:
      conduct[request.process].reads_queue = true;
      return;
    case ApiKey::kOffsetCommit:
      return read_commit<protocol::OffsetCommitRequest>(request, body);
    case ApiKey::kTxnOffsetCommit:
      return read_commit<protocol::TxnOffsetCommitRequest>(request, body);
    case ApiKey::kEndTxn:
      if (const auto end = protocol::decode<protocol::EndTxnRequest>(body, request.version)) {
        request.aim = Aim::kEndTxn;
        request.transactional_id = end->transactional_id;
        request.aborts = !end->committed;
      }
      return;
    case ApiKey::kJoinGroup:
      if (const auto join = protocol::decode<protocol::JoinGroupRequest>(body, request.version)) {
        request.aim = Aim::kJoin;
        request.group = join->group_id;
        request.instance = join->group_instance_id;
      }
      return;
    case ApiKey::kConsumerGroupHeartbeat:
      return read_heartbeat<protocol::ConsumerGroupHeartbeatRequest>(request, body);
    case ApiKey::kStreamsGroupHeartbeat:
      return read_heartbeat<protocol::StreamsGroupHeartbeatRequest>(request, body);
    case ApiKey::kShareGroupHeartbeat:
      return read_heartbeat<protocol::ShareGroupHeartbeatRequest>(request, body);
    default:
      return;
  }
}

void Traffic::read_request(const RequestPtr& request, const Slice& frame, bool is_spared) {
  stage_.spend(Stage::Cost::kRequests, 1);
  const auto decoded = protocol::decode_request_header(frame);
  if (!decoded) return;
  request->key = decoded->api->key;
  request->version = decoded->header.request_api_version;
  request->correlation = decoded->header.correlation_id;
  stage_.oracles.see_request(request->key);
  if (request->key == ApiKey::kProduce) read_produce(*request, decoded->body);
  if (is_spared) {
    for (const Piece& piece : request->pieces) spared_written.insert(piece.at.topic);
    return;
  }
  Conduct& own = conduct[request->process];
  if (!std::exchange(own.heard, request->sent)) ++steps;
  read_body(*request, decoded->body);
  if (!request->group.empty()) own.groups.insert(request->group);
  if (request->aim != Aim::kNone) record(request, step_of_sending);
}

void Traffic::read_produced(Request& request, const Slice& body) {
  const auto response = protocol::decode<protocol::ProduceResponse>(body, request.version);
  if (!response) return;
  for (const auto& topic : response->responses)
    for (const auto& partition : topic.partition_responses) {
      const TopicPartition at{name_of(topic.name, topic.topic_id), partition.index};
      if (Piece* piece = set_result(request, at, partition.error_code))
        piece->first = partition.base_offset;
    }
}

void Traffic::read_fetched(Request& request, const Slice& body) {
  OffsetMap asked;
  for (const Piece& piece : std::exchange(request.pieces, {})) asked[piece.at] = piece.first;
  const auto response = protocol::decode<protocol::FetchResponse>(body, request.version);
  if (!response) return;
  for (const auto& topic : response->responses)
    for (const auto& partition : topic.partitions) {
      Piece piece{{name_of(topic.topic, topic.topic_id), partition.partition_index}};
      const Slice bytes = partition.records.flat();
      BatchWalk walk(bytes);
      while (const std::optional<BatchView> batch = walk.next().value_or(std::nullopt)) {
        move_position(conduct[request.process], piece.at, batch->next_offset());
        if (batch->is_control()) continue;
        if (piece.first == kNoOffset) piece.first = std::max(batch->base_offset(), asked[piece.at]);
        piece.end = batch->next_offset();
      }
      if (piece.first >= piece.end) continue;
      request.aim = Aim::kFetch;
      request.pieces.push_back(std::move(piece));
      has_uncommitted_fetch = true;
    }
}

template <class Response>
void Traffic::read_committed(Request& request, const Slice& body) {
  const auto response = protocol::decode<Response>(body, request.version);
  if (!response) return;
  for (const auto& topic : response->topics)
    for (const auto& partition : topic.partitions)
      set_result(request, {name_of(topic.name, topic.topic_id), partition.partition_index},
                 partition.error_code);
}

// A member that was only told its id delays a rebalance too, so errors do not matter.
template <class Response>
void Traffic::read_joined(Request& request, const Slice& body) {
  const auto response = protocol::decode<Response>(body, request.version);
  if (!response) return;
  request.error = response->error_code;
  add_member(request, std::optional<std::string>(response->member_id).value_or(""));
}

void Traffic::read_answer(Request& request, const Slice& body) {
  switch (request.key) {
    case ApiKey::kProduce:
      return read_produced(request, body);
    case ApiKey::kFetch:
      return read_fetched(request, body);
    case ApiKey::kOffsetCommit:
      return read_committed<protocol::OffsetCommitResponse>(request, body);
    case ApiKey::kTxnOffsetCommit:
      return read_committed<protocol::TxnOffsetCommitResponse>(request, body);
    case ApiKey::kEndTxn:
      if (const auto end = protocol::decode<protocol::EndTxnResponse>(body, request.version))
        request.error = end->error_code;
      return;
    case ApiKey::kJoinGroup:
      return read_joined<protocol::JoinGroupResponse>(request, body);
    case ApiKey::kConsumerGroupHeartbeat:
      return read_joined<protocol::ConsumerGroupHeartbeatResponse>(request, body);
    case ApiKey::kStreamsGroupHeartbeat:
      return read_joined<protocol::StreamsGroupHeartbeatResponse>(request, body);
    case ApiKey::kShareGroupHeartbeat:
      return read_joined<protocol::ShareGroupHeartbeatResponse>(request, body);
    default:
      return;
  }
}

void Traffic::read_response(const RequestPtr& request, const Slice& frame) {
  request->answered = stage_.now();
  if (request->aim == Aim::kNone && request->key != ApiKey::kFetch) return;
  if (const auto decoded = protocol::decode_response_header(frame, request->key, request->version))
    read_answer(*request, decoded->body);
  if (request->aim == Aim::kNone) return;
  if (request->acks != 0) record(request, step_of_answer);
  if (!request->succeeded()) return;
  follow_commits(request);
  const std::string aim(aim_name(request->aim));
  ++behaviour.requests[aim];
  // The plan writes these names into lines of faults, and users copy those into shells.
  for (const std::string& name : request->names())
    if (!name.empty() && name.size() < 256 && is_alphanumeric(name, "._-"))
      ++behaviour.requests[aim + ":" + name];
  if (request->aim != Aim::kProduce) return;
  for (const Piece& piece : request->pieces)
    acknowledged_records += static_cast<uint64_t>(BatchView::of(piece.batch)->record_count());
}

void Traffic::follow_commits(const RequestPtr& request) {
  RequestPtr stored;
  if (request->aim == Aim::kCommit)
    (request->transactional_id.empty() ? stored : staged_[request->transactional_id]) = request;
  if (request->aim == Aim::kEndTxn) stored = std::exchange(staged_[request->transactional_id], {});
  if (!stored || request->aborts) return;
  for (const Piece& piece : stored->pieces) offsets_[stored->group][piece.at] = piece.end;
  ++stored_commits;
  last_commit_sent = stored->sent;
  ++steps;
  has_uncommitted_fetch = false;
}

void Traffic::add_member(const Request& request, const std::string& id) {
  const Member member{request.group, id, request.instance, request.key};
  if (id.empty() || std::ranges::count(members, member) > 0) return;
  if (members.size() == kMembersMax) members.erase(members.begin());
  members.push_back(member);
}

// Some applications commit empty transactions, or write heartbeats, for as long as they run. Only
// --check might read a topic that no promise names.
bool Traffic::is_progress(const Request& request) const {
  const RunSpec& spec = stage_.spec;
  if (request.aim != Aim::kProduce || spec.has_check) return request.aim != Aim::kEndTxn;
  return std::ranges::any_of(request.pieces, [&](const Piece& piece) {
    const std::string& topic = piece.at.topic;
    return fetched.contains(topic) || topic == spec.dead_letters ||
           std::ranges::count(spec.expectations, topic, &Expectation::topic) > 0;
  });
}

void Traffic::record(const RequestPtr& request, Step (*describe)(const Request&, const Piece*)) {
  if (is_progress(*request)) ++steps;
  const bool is_new = request->aim == Aim::kFetch || request->answered == Instant::never();
  if (is_new && stage_.oracles.is_checking()) stage_.story.requests.push_back(request);
  if (!stage_.is_observed()) return;
  if (request->pieces.empty()) stage_.note(describe(*request, nullptr));
  for (const Piece& piece : request->pieces) stage_.note(describe(*request, &piece));
}

}  // namespace taffrail::sim::outside
